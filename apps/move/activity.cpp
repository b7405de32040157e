#include "apps/move/activity.hpp"

#include "apps/session/visible_text.hpp"

#include <algorithm>

namespace cairn::moving {

std::string group_name(std::string_view id) {
  std::string text = fmt::format("group '{}'", cli::visible_text(id));
  std::ranges::replace(text, '\n', ' ');
  return text;
}

std::string some_lines(const std::vector<std::string>& lines) {
  const std::size_t shown = std::min<std::size_t>(lines.size(), 10);
  std::string text;
  for (const std::string& line : std::span(lines).first(shown))
    text += "\n  " + line;
  return shown == lines.size() ? text
                               : fmt::format("{}\n  and {} more", text, lines.size() - shown);
}

std::vector<std::string> skipped_topic_lines(const std::set<std::string>& unselected) {
  std::vector<std::string> lines;
  for (const std::string& name : unselected) {
    if (name.starts_with("__") && !is_internal_topic(name))
      lines.push_back(
          fmt::format("topic '{}' is skipped: its name starts with __", cli::visible_text(name)));
  }
  if (!lines.empty())
    lines.emplace_back("To copy all topics, also these, use --topic '*' --topic '__*'.");
  return lines;
}

std::vector<std::string> signs_of_clients(const activity& before, const activity& now) {
  std::vector<std::string> signs;
  for (const auto& [id, group] : now.groups) {
    const auto was = before.groups.find(id);
    if (group.has_members) {
      signs.push_back(group_name(id) + " has members");
    } else if (!group.offsets.empty() &&
               (was == before.groups.end() || was->second.offsets != group.offsets)) {
      signs.push_back(group_name(id) + " has committed new offsets");
    } else if (group.is_opaque && was == before.groups.end()) {
      signs.push_back(group_name(id) + " is new, and may read these topics");
    }
  }
  for (const auto& [id, is] : now.bounds) {
    const std::uint64_t was = before.bounds.at(id).stable;
    if (is.stable < is.end) {
      signs.push_back(fmt::format("{} has an open transaction at offset {}", id.text(), is.stable));
    } else if (is.end > was) {
      signs.push_back(fmt::format("{} has grown by offsets {} to {}", id.text(), was, is.end - 1));
    } else if (is.end < was) {
      signs.push_back(id.text() + " has become shorter");
    }
  }
  return signs;
}

}  // namespace cairn::moving
