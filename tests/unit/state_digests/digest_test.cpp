// Members that run different programs must make the same of each entry. So fixed logs must give
// what they gave when their cluster version was new. See tests/data/state_logs/README.md.
#include "net/compression/decompressor.hpp"
#include "tests/support/paths.hpp"
#include "tests/unit/state_digests/log_player.hpp"

#include <cstdlib>
#include <doctest/doctest.h>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace cairn::testing {
namespace {

std::string unpacked(const std::filesystem::path& path) {
  std::ostringstream packed;
  packed << std::ifstream(path, std::ios::binary).rdbuf();
  net::decompressor from(net::compression::zstd);
  std::string all;
  std::string room(1U << 20U, '\0');
  for (std::string_view input = packed.view();;) {
    const auto size = from.read(input, room);
    REQUIRE(size.ok());
    if (*size == 0) break;
    all.append(room, 0, *size);
  }
  REQUIRE(from.finish().ok());
  return all;
}

/// Reports the first stretch that differs in each log.
void compare_digests(const std::vector<std::string>& lines, const std::filesystem::path& path) {
  std::ifstream file(path);
  std::string failed_log;
  std::string recorded;
  for (const std::string& found : lines) {
    REQUIRE(std::getline(file, recorded).good());
    const std::string log = found.substr(0, found.find(' '));
    if (log == failed_log) continue;
    CHECK(found == recorded);
    if (found != recorded) failed_log = log;
  }
  CHECK_FALSE(std::getline(file, recorded).good());
}

TEST_CASE("state: the stored logs of all cluster versions give their recorded digests") {
  const char* const traced = std::getenv("CAIRN_TRACE_LOG");
  std::size_t files = 0;
  for (const auto& file :
       std::filesystem::directory_iterator(source_path("tests/data/state_logs"))) {
    std::filesystem::path path = file.path();
    if (path.extension() != ".zst") continue;
    ++files;
    const auto lines = digest_logs(unpacked(path), traced != nullptr ? traced : "");
    if (std::filesystem::exists(path.replace_extension(".txt"))) {
      compare_digests(lines, path);
      continue;
    }
    std::ofstream to(path);
    for (const std::string& line : lines)
      to << line << '\n';
    FAIL_CHECK("these logs had no digests; commit " << path);
  }
  CHECK(files > 0);
}

}  // namespace
}  // namespace cairn::testing
