// One program with all fuzz targets. Its first argument selects the target. CMakeLists.txt lists
// the targets in CAIRN_FUZZERS.
#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>

#define F(name) extern "C" int name##_fuzz(const std::uint8_t* data, std::size_t size);
CAIRN_FUZZERS
#undef F

namespace {

struct fuzz_target {
  std::string_view name;
  int (*run)(const std::uint8_t* data, std::size_t size);
};

#define F(name) fuzz_target{#name, name##_fuzz},
constexpr std::array k_targets{CAIRN_FUZZERS};
#undef F

// libFuzzer's child processes (-jobs, -merge) do not get the name as an argument.
constexpr const char* k_variable = "CAIRN_FUZZER";

const fuzz_target* g_target = nullptr;

}  // namespace

extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  const char* name = std::getenv(k_variable);
  if (name == nullptr && *argc > 1) {
    name = (*argv)[1];
    ::setenv(k_variable, name, 1);
    std::rotate(*argv + 1, *argv + 2, *argv + *argc);
    (*argv)[--*argc] = nullptr;
  }
  for (const auto& target : k_targets) {
    if (name != nullptr && target.name == name) g_target = &target;
  }
  if (g_target != nullptr) return 0;
  std::fputs("usage: fuzzers TARGET ...; the targets are", stderr);
  for (const auto& target : k_targets)
    std::fprintf(stderr, " %s", target.name.data());
  std::fputs("\n", stderr);
  std::exit(2);
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  return g_target->run(data, size);
}
