#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "tests/support/paths.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {

std::string source_path(std::string_view relative) {
  return std::string(CAIRN_SOURCE_DIR "/").append(relative);
}

std::string program_path(std::string_view name) {
  return std::string(CAIRN_BIN_DIR "/").append(name);
}

}  // namespace cairn::testing
