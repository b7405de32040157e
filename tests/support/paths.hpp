#pragma once
// Where tests find their files. Only doctest_main.cpp contains the paths, so that all other objects
// are the same in every checkout and ccache can share them.

#include <string>
#include <string_view>

namespace cairn::testing {

/// The absolute path of a file or folder in the repository, such as "tests/data/seeds.txt".
[[nodiscard]] std::string source_path(std::string_view relative);

/// The absolute path of a program of this build, such as "cairn".
[[nodiscard]] std::string program_path(std::string_view name);

}  // namespace cairn::testing
