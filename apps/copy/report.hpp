// The warnings of a copy, and of the command around it.
#pragma once

#include <mutex>
#include <set>
#include <string>

namespace cairn::copying {

using name_set = std::set<std::string>;

/// Such as "'a', 'b' and 3 more".
[[nodiscard]] std::string some_names(const name_set& names, std::ptrdiff_t most = 10);

/// Thread-safe, because guards warn from the thread that sends the pages.
class copy_report {
public:
  explicit copy_report(std::ptrdiff_t names_max = 10) : names_max_(names_max) {}
  virtual ~copy_report() = default;

  void warn(std::string_view text);
  /// Prints nothing without names.
  void warn(std::string_view text, const name_set& names);
  /// For checks that repeat: a merge runs the guards both before and after it has begun.
  void warn_once(const std::string& text);

private:
  virtual void print(const std::string& line) = 0;

  const std::ptrdiff_t names_max_;
  std::recursive_mutex mutex_;
  name_set printed_;
};

}  // namespace cairn::copying
