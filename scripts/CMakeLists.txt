# The style checks run as tests. Each checker first proves that it detects a violation.
function(cairn_house_test name)
  cairn_add_test(house/${name} COMMAND ${ARGN} LABELS house TIMEOUT 300
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
endfunction()

foreach(checker check_docs check_layers check_tidy)
  cairn_house_test(${checker} ${Python3_EXECUTABLE} scripts/${checker}.py ${PROJECT_SOURCE_DIR})
  cairn_house_test(${checker}_self_test ${Python3_EXECUTABLE} scripts/${checker}.py --self-test)
endforeach()
cairn_house_test(reference ${Python3_EXECUTABLE} scripts/reference/generate.py --check)
cairn_house_test(build_scripts ${Python3_EXECUTABLE} scripts/lib/build_test.py)
cairn_house_test(known_bugs ${Python3_EXECUTABLE} scripts/check_known_bugs.py ${PROJECT_SOURCE_DIR})

# scripts/test runs these with the linters, by their label. Without its tool, such a test is skipped.
function(cairn_lint_test name tool)
  cairn_house_test(${name} sh -c [[command -v "$0" || exit 77 && exec "$@"]] ${tool} ${ARGN} LABELS lint)
endfunction()

cairn_lint_test(lint_self_test git ${Python3_EXECUTABLE} scripts/linters/lint_test.py)
cairn_lint_test(format clang-format-14 scripts/format.sh --check)
# The scripts that scripts/lint leaves out.
cairn_lint_test(shellcheck shellcheck
  shellcheck -x scripts/setup scripts/build scripts/up scripts/test scripts/format.sh
    .ci/run .githooks/pre-commit deploy/helm/cairn/files/start.sh
    scripts/package deploy/debian/postinst deploy/debian/postrm deploy/debian/prerm)
