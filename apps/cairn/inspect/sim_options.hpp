#pragma once
// The options of `cairn sim`. It checks them, and passes them on to the program cairn-sim: one
// argument for each member, in this order, with 0 or 1 for a flag.

#include <cstdint>
#include <string>

namespace cairn::cli {

struct sim_options {
  std::uint64_t seed = 0;
  std::uint64_t seeds = 0;
  double minutes = 0;
  std::uint64_t nodes = 0;
  std::string changes;
  bool keep_going = false;
  bool verbose = false;
  bool quiet = false;
  bool json = false;
};

}  // namespace cairn::cli
