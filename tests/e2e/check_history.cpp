// Runs the simulator's history checker for harness/history.py. Reads one call per line:
//
//   ok|rejected|unknown  INVOKED RESPONDED BASE VALUE...           an append
//   plain|exact|final    INVOKED RESPONDED FROM END NODE VALUE...  a read; END -1: not stated
//
// Prints the first violation as "RULE: DETAIL", or nothing.
#include "apps/sim/model/history_checker.hpp"

#include <iostream>
#include <map>
#include <sstream>

int main() {
  using namespace cairn::sim;
  const std::map<std::string, append_fate> fates{{"ok", append_fate::ok},
                                                 {"rejected", append_fate::failed},
                                                 {"unknown", append_fate::unknown}};
  std::ios::sync_with_stdio(false);
  history all;
  for (std::string kind, line; std::cin >> kind && std::getline(std::cin, line);) {
    std::istringstream words(line);
    if (fates.contains(kind)) {
      append_call& append = all.appends.emplace_back();
      append.fate = fates.at(kind);
      words >> append.invoked >> append.responded >> append.base;
      for (std::uint64_t value = 0; words >> value;)
        append.values.push_back(value);
    } else {
      read_call& read = all.reads.emplace_back();
      read.linearizable = kind == "exact";
      read.final = kind == "final";
      std::int64_t end = 0;
      words >> read.invoked >> read.responded >> read.from >> end >> read.where;
      if (end >= 0) read.end = static_cast<std::uint64_t>(end);
      for (std::uint64_t value = 0; words >> value;)
        read.records.push_back({read.from + read.records.size(), value});
    }
    if (!words.eof()) {
      std::cerr << "invalid line: " << kind << line << '\n';
      return 1;
    }
  }
  if (const auto found = find_violation(all))
    std::cout << found->rule << ": " << found->detail << '\n';
}
