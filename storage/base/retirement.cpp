#include "storage/base/retirement.hpp"

#include "storage/base/text.hpp"

#include <array>
#include <fmt/format.h>

namespace cairn {
namespace {

constexpr std::size_t k_retirement_detail_bytes_max = 400;

struct retirement_words {
  std::string_view name;
  std::string_view what;  // programs look for it: do not reword it
  std::string_view remedy;
};

constexpr std::array<retirement_words, 5> k_retirement_words{{
    {"copy", "this node is retired, because its data is a copy of another running node's",
     "use the cluster's other nodes. Use 'cairn read' for records that only this node has; then "
     "stop it, and empty its data directory. Or run 'cairnd recover' on it to make it a cluster of "
     "its own"},
    {"replaced", "this node is retired, because a recovered cluster has replaced its own",
     "use the recovered cluster. Use 'cairn read' for records that only this node has; then stop "
     "it, empty its data directory, and start it with --join. If 'recover --replace' was a "
     "mistake, stop the recovered node, delete the file 'retired' here, restart, and remove the "
     "recovered node from this cluster"},
    {"removed", "this node is retired, because it was removed from its cluster",
     "use the cluster's other nodes. To add this one again, stop it, empty its data directory, and "
     "start it with --join"},
    {"deleted", "this node is retired, because its data directory was deleted",
     "if it is the only voter, save what 'cairn backup' or reads can still get before you stop it: "
     "only its open files are left. Otherwise remove it from its cluster, and let it join with an "
     "empty directory"},
    {"unknown", "this node is retired, because its data directory has the file 'retired'",
     "see its log for the cause. Stop it, and empty its data directory; or run 'cairnd recover' on "
     "it to make it a cluster of its own"},
}};

const retirement_words& words_of(retirement_cause cause) {
  return k_retirement_words.at(static_cast<std::size_t>(cause));
}

}  // namespace

std::string_view to_string(retirement_cause cause) {
  return words_of(cause).name;
}

retirement_cause retirement_cause_of(std::string_view name) {
  for (std::size_t i = 0; i < k_retirement_words.size(); ++i) {
    if (k_retirement_words.at(i).name == name) return static_cast<retirement_cause>(i);
  }
  return retirement_cause::unknown;
}

std::string retirement_facts::what() const {
  const std::string_view start = words_of(cause).what;
  return detail.empty() ? std::string(start) : fmt::format("{} ({})", start, detail);
}

std::string_view retirement_facts::remedy() const {
  return words_of(cause).remedy;
}

std::string retirement_facts::reason() const {
  return fmt::format("{}: {}", what(), remedy());
}

std::optional<retirement_facts> retirement_in(std::string_view reason) {
  for (const retirement_words& words : k_retirement_words) {
    if (!reason.starts_with(words.what)) continue;
    retirement_facts found{.cause = retirement_cause_of(words.name), .detail = {}};
    reason.remove_prefix(words.what.size());
    if (const auto end = reason.rfind("): "); reason.starts_with(" (") && end != std::string::npos)
      found.detail = reason.substr(2, end - 2);
    return found;
  }
  return std::nullopt;
}

void shared_retirement::begin(retirement_cause cause, std::string_view detail) const {
  {
    const std::lock_guard lock(state_->mutex);
    if (is_retired()) return;
    state_->facts = {cause, clean_text(detail, k_retirement_detail_bytes_max)};
    state_->retired.store(true, std::memory_order_release);
  }
  if (state_->on_begin) state_->on_begin();
}

}  // namespace cairn
