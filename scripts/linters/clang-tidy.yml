# Checks that find bugs, and none about style. Why some are off:
#   assignment-in-if-condition, easily-swappable-parameters, reserved-identifier   style
#   inc-dec-in-conditions, multi-level-implicit-pointer-conversion, enum-size   style
#   implicit-widening-of-multiplication-result   reports constants like 64 * 1024
#   narrowing-conversions       the build has -Wconversion
#   exception-escape            any allocation in main or a noexcept function counts, and it is slow
#   throwing-static-initialization   the same for every constant string
#   random-generator-seed       tests and the simulator must repeat
#   suspicious-stringview-data-usage   reports calls that get the size in another way, such as from_chars
#   suspicious-include          lint.py includes sources on purpose
#   unchecked-optional-access   may never finish
#   unnecessary-value-param     CAF's handlers, and Asio's, take their arguments by value
# The cert-* checks that find bugs are aliases of bugprone-* checks, and would run a second time.
Checks: >
  -*,
  bugprone-*,
  -bugprone-assignment-in-if-condition,
  -bugprone-easily-swappable-parameters,
  -bugprone-exception-escape,
  -bugprone-implicit-widening-of-multiplication-result,
  -bugprone-inc-dec-in-conditions,
  -bugprone-multi-level-implicit-pointer-conversion,
  -bugprone-narrowing-conversions,
  -bugprone-random-generator-seed,
  -bugprone-reserved-identifier,
  -bugprone-suspicious-include,
  -bugprone-suspicious-stringview-data-usage,
  -bugprone-throwing-static-initialization,
  -bugprone-unchecked-optional-access,
  clang-analyzer-core.*,
  clang-analyzer-cplusplus.*,
  clang-analyzer-deadcode.*,
  clang-analyzer-unix.*,
  clang-diagnostic-dangling*,
  clang-diagnostic-infinite-recursion,
  clang-diagnostic-return-stack-address,
  clang-diagnostic-self-*,
  clang-diagnostic-tautological-*,
  clang-diagnostic-*uninitialized,
  clang-diagnostic-unsequenced,
  concurrency-*,
  cppcoreguidelines-slicing,
  misc-redundant-expression,
  performance-*,
  -performance-enum-size,
  -performance-unnecessary-value-param
# lint.py drops the findings in exempt files.
HeaderFilterRegex: '.*'
CheckOptions:
  # Do not report std::move of a type that happens to be trivial.
  performance-move-const-arg.CheckTriviallyCopyableMove: false
  concurrency-mt-unsafe.FunctionSet: glibc
  bugprone-dangling-handle.HandleClasses: std::basic_string_view;std::span
# With the default of 225,000 steps, the analyzer spends seconds on each test case.
ExtraArgs: [-Wno-error, -Xclang, -analyzer-config, -Xclang, max-nodes=20000]
