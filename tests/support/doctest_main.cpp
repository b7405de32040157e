#define DOCTEST_CONFIG_IMPLEMENT
#include "tests/support/paths.hpp"

#include <cstdlib>
#include <doctest/doctest.h>

namespace cairn::testing {

std::string source_path(std::string_view relative) {
  return std::string(CAIRN_SOURCE_DIR "/").append(relative);
}

std::string program_path(std::string_view name) {
  return std::string(CAIRN_BIN_DIR "/").append(name);
}

}  // namespace cairn::testing

int main(int argc, char** argv) {
  // Otherwise rapidcheck draws a new seed in each run.
  ::setenv("RC_PARAMS", "seed=1", /*replace=*/0);
  return doctest::Context(argc, argv).run();
}
