#define DOCTEST_CONFIG_IMPLEMENT
#include "tests/support/paths.hpp"

#include <cstdlib>
#include <doctest/doctest.h>
#include <sys/resource.h>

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
  // As cairnd does. A user's default of 1,024 is too low for the tests with many connections.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  return doctest::Context(argc, argv).run();
}
