// The commands of an operator who does what a leader's `history` in GET /v1/log tells them.
#pragma once

#include "actors/replica/log_store.hpp"
#include "proto/cairn/v1/history.pb.h"

namespace cairn::sim {

/// Which advice the operator takes.
struct advice_taken {
  bool trims = false;
  bool takeover = false;
  bool accepts_gaps = false;  ///< after a takeover was refused
  bool discard = false;
  bool ends_undo = false;
};

[[nodiscard]] std::vector<append_item> follow_advice(actors::log_store& leader, advice_taken taken);

[[nodiscard]] v1::HistoryRow head_of(const actors::log_store& store);
[[nodiscard]] inline append_item item_of(const proto::command& c) {
  return proto::encode_write({&c, 1});
}

}  // namespace cairn::sim
