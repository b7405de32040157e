#include "apps/copy/report.hpp"

#include <fmt/format.h>

namespace cairn::copying {

std::string some_names(const name_set& names, std::ptrdiff_t most) {
  const auto shown = std::min<std::ptrdiff_t>(std::ssize(names), most);
  return fmt::format(
      "'{}'{}", fmt::join(names.begin(), std::next(names.begin(), shown), "', '"),
      shown < std::ssize(names) ? fmt::format(" and {} more", std::ssize(names) - shown) : "");
}

void copy_report::warn(std::string_view text) {
  const std::lock_guard lock(mutex_);
  print(fmt::format("warning: {}", text));
}

void copy_report::warn(std::string_view text, const name_set& names) {
  if (!names.empty()) warn(fmt::format("{}: {}", text, some_names(names, names_max_)));
}

void copy_report::warn_once(const std::string& text) {
  const std::lock_guard lock(mutex_);
  if (printed_.insert(text).second) warn(text);
}

}  // namespace cairn::copying
