#pragma once
// Compares the text that a test case produces with its section of an expected-output file.
// To update the file, run the whole test program with CAIRN_REWRITE=1 and review the diff.

#include <cstdlib>
#include <doctest/doctest.h>
#include <fstream>
#include <iterator>
#include <set>
#include <string>

namespace cairn::testing {

class transcript {
public:
  explicit transcript(std::string path) : path_(std::move(path)) {}
  transcript(const transcript&) = delete;
  transcript& operator=(const transcript&) = delete;

  ~transcript() {
    const std::string name = doctest::getContextOptions()->currentTest->m_name;
    const std::string section = "# " + name + "\n" + text_ + "\n";
    if (std::getenv("CAIRN_REWRITE") != nullptr) {
      static std::set<std::string> started;
      std::ofstream(path_, started.insert(path_).second ? std::ios::trunc : std::ios::app)
          << section;
      return;
    }
    std::ifstream file(path_);
    const std::string expected(std::istreambuf_iterator<char>(file), {});
    CHECK_MESSAGE(expected.find(section) != std::string::npos, path_, " does not have:\n", section);
  }

  /// Adds a line, wrapped to fit the file. It must not be empty: an empty line ends a section.
  void add(std::string line) {
    constexpr std::size_t k_columns = 100;
    while (line.size() > k_columns) {
      const auto space = line.rfind(' ', k_columns);
      if (space == std::string::npos || space < k_columns / 2) break;
      text_ += line.substr(0, space) + "\n";
      line.replace(0, space, "   ");
    }
    text_ += line + "\n";
  }

private:
  std::string path_;
  std::string text_;
};

}  // namespace cairn::testing
