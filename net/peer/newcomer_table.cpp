#include "net/peer/newcomer_table.hpp"

#include "storage/base/check.hpp"

namespace cairn::net {

newcomer_table::verdict newcomer_table::judge(const question& asked, const std::string& data_id,
                                              std::optional<std::uint64_t> linked, time_point now) {
  if (linked == asked.incarnation) return verdict::admit;
  if (asked.address.empty()) return linked ? verdict::linked_else : verdict::admit;
  const auto trusted = trusted_.find(asked.node);
  if (!linked && trusted != trusted_.end() && trusted->second == asked.incarnation)
    return verdict::admit;

  std::erase_if(findings_, [&](const auto& one) {
    return one.second.at && now - *one.second.at > k_finding_life;
  });
  const auto known = findings_.find(asked);
  if (known == findings_.end()) {
    if (findings_.size() >= k_findings_max) return verdict::wait;
    findings_.emplace(asked, finding{});
    return verdict::probe;
  }
  if (!known->second.at) return verdict::wait;

  const auto& holder = known->second.holder;
  if (holder && holder->data_id == data_id && holder->incarnation != asked.incarnation) {
    switch (standing_of(*holder)) {
      case peer_standing::member:
        return verdict::copy;
      case peer_standing::undecided:
        known->second = {};  // it decides soon, so ask again
        return verdict::probe;
      case peer_standing::resigned:
        // It keeps its links for operators. They must not lock out the process that has the data.
        if (linked == holder->incarnation) return verdict::admit;
        break;
    }
  }
  return linked ? verdict::linked_else : verdict::admit;
}

void newcomer_table::found(const question& asked, std::optional<peer_hello> holder,
                           time_point now) {
  const auto known = findings_.find(asked);
  CAIRN_CHECK(known != findings_.end() && !known->second.at, "no probe of {} runs", asked.address);
  known->second = {now, std::move(holder)};
}

}  // namespace cairn::net
