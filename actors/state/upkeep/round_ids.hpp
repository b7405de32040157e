// Identifies rounds of compaction, so that a takeover can tell which of another log's rounds this
// log has too. All functions are pure.
#pragma once

#include "actors/state/upkeep/history_table.hpp"
#include "proto/cairn/v1/compaction.pb.h"

namespace cairn::actors {

[[nodiscard]] inline v1::RoundId last_round_id(const v1::RoundsRow& rounds) {
  v1::RoundId id;
  id.set_round(rounds.round());
  id.set_began_ms(rounds.began_ms());
  return id;
}

/// Call it before a round begins in this Raft term.
inline void note_term_of_round(v1::RoundsRow& rounds, std::uint64_t term) {
  if (term == rounds.term()) return;
  auto& earlier = *rounds.mutable_last_of_terms();
  if (rounds.round() != 0) earlier.Add(last_round_id(rounds));
  if (earlier.size() > k_tenures_max) earlier.erase(earlier.begin());
  rounds.set_term(term);
}

}  // namespace cairn::actors
