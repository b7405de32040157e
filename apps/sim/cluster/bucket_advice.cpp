#include "apps/sim/cluster/bucket_advice.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "proto/settings_codec.hpp"

namespace cairn::sim {

v1::HistoryRow head_of(const actors::log_store& store) {
  return store.streams()->with_state(
      [](const actors::stream_state& state, const auto&) { return state.history().head(); });
}

std::vector<append_item> follow_advice(actors::log_store& leader, advice_taken taken) {
  const actors::upload_status shown = *leader.admission().uploads.get();
  const v1::HistoryRow head = head_of(leader);
  if (shown.takes_over || head.takes_over()) return {};
  const std::string& text = shown.trouble;
  std::vector<append_item> steps;
  constexpr std::string_view k_before = "' before offset ";
  for (std::size_t at = text.find(k_before); taken.trims && at != std::string::npos;
       at = text.find(k_before, at + 1)) {
    const std::size_t name_at = text.rfind('\'', at - 1) + 1;
    const std::uint64_t offset = std::stoull(text.substr(at + k_before.size()));
    steps.push_back(item_of({.stream = std::string_view(text).substr(name_at, at - name_at),
                             .what = proto::op::trim{offset}}));
  }
  if (taken.ends_undo && text.contains("'cairn settings set undo_ms 0'")) {
    const std::string patch = proto::encode_patch({{setting_number("undo_ms").value(), 0}});
    steps.push_back(item_of({.what = proto::op::patch_settings{patch}}));
  }
  v1::HistoryCommand c;
  if (taken.accepts_gaps && !head.refusal().empty()) {
    c.mutable_takeover()->set_accepts_gaps(true);
  } else if (taken.takeover && text.contains("'cairn history takeover'")) {
    c.mutable_takeover();
  } else if (taken.discard && head.findings().unknown_packs() != 0) {
    c.mutable_discard()->set_unknown_packs(head.findings().unknown_packs());
  }
  if (const std::string body = c.SerializeAsString(); !body.empty())
    steps.push_back(item_of({.what = proto::op::history{body}}));
  return steps;
}

}  // namespace cairn::sim
