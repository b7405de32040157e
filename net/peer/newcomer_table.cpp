#include "net/peer/newcomer_table.hpp"

#include "storage/base/check.hpp"

namespace cairn::net {

newcomer_table::verdict newcomer_table::judge(const question& asked, const std::string& data_id,
                                              const link_table::link* linked, time_point now) {
  if (linked != nullptr && linked->incarnation == asked.incarnation) return verdict::admit;
  const verdict if_nobody = linked != nullptr ? verdict::linked_else : verdict::admit;
  if (asked.address.empty()) return if_nobody;
  const auto trusted = trusted_.find(asked.node);
  if (linked == nullptr && trusted != trusted_.end() && trusted->second == asked.incarnation)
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
  if (!holder || holder->data_id != data_id) return if_nobody;
  // The stored address wins against a link to a process that is elsewhere.
  if (holder->incarnation == asked.incarnation)
    return linked != nullptr && linked->address != asked.address ? verdict::admit : if_nobody;
  if (standing_of(*holder) == peer_standing::member) return verdict::copy;
  if (standing_of(*holder) == peer_standing::undecided) {
    known->second = {};  // it decides soon, so ask again
    return verdict::probe;
  }
  // It keeps its links for operators. They must not lock out the process that has the data.
  return linked != nullptr && linked->incarnation == holder->incarnation ? verdict::admit
                                                                         : if_nobody;
}

void newcomer_table::found(const question& asked, std::optional<peer_hello> holder,
                           time_point now) {
  const auto known = findings_.find(asked);
  CAIRN_CHECK(known != findings_.end() && !known->second.at, "no probe of {} runs", asked.address);
  known->second = {now, std::move(holder)};
}

}  // namespace cairn::net
