// Runs the scripts in tests/data/streams. They have the format of the Raft scripts, but what they
// expect is written by hand. Each file explains its commands; "new" starts the next case.
#pragma once

#include "tests/support/paths.hpp"
#include "tests/unit/raft/script_file.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fstream>
#include <memory>
#include <sstream>

namespace cairn::testing {

/// Returns the line that the command prints, if any.
template <class World>
std::string run_line(World& world, const std::string& line) {
  script_args args(line);
  std::string printed = world.run(args);
  const bool understood = args.all_read();
  REQUIRE_MESSAGE(understood, line, ": ", args.error());
  return printed;
}

template <class World>
void check_script(const std::string& name) {
  std::ostringstream text;
  text << std::ifstream(source_path("tests/data/streams/" + name)).rdbuf();
  const auto file = parse_script(name, text.str());
  REQUIRE_MESSAGE(file.ok(), (file ? "" : file.error().detail));
  auto world = std::make_unique<World>();
  for (const script_block& block : file->blocks) {
    INFO(name, ":", block.expected_line);
    std::string printed;
    for (const script_command& command : block.commands) {
      if (command.text == "new") {
        world = std::make_unique<World>();
      } else if (const std::string line = run_line(*world, command.text); !line.empty()) {
        printed += line + "\n";
      }
    }
    CHECK(printed == block.expected);
  }
}

}  // namespace cairn::testing
