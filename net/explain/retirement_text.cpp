#include "net/explain/retirement_text.hpp"

#include "net/explain/advice.hpp"

#include <cctype>
#include <fmt/format.h>

namespace cairn::console {

std::optional<retirement_facts> retirement_of(const node_view* node) {
  if (node == nullptr) return std::nullopt;
  for (const std::string& why : node->facts.unready()) {
    if (auto facts = retirement_in(why)) return facts;
  }
  return std::nullopt;
}

finding retirement_finding(std::string_view who, const retirement_facts& facts) {
  const std::string what = facts.what();
  std::string advice = fmt::format("{}.", facts.remedy());
  advice.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(advice.front())));
  return {k_topic_nodes, weight::bad,
          fmt::format("{}{}. It gets no new records, and refuses writes.", who,
                      what.substr(what.find(" is retired"))),
          std::move(advice)};
}

// These words are in all reasons of raft::notice_kind::entries_lost and history_differs.
std::string advice_for_fence(std::string_view node, std::string_view reason) {
  if (!reason.contains("an older copy")) return k_advice_fenced;
  return fmt::format(
      "Replace it: stop it, run 'cairn cluster remove {}' on another node, and start it with an "
      "empty data directory and --join. Keep the old directory if it may have records that the "
      "others lack.",
      node);
}

}  // namespace cairn::console
