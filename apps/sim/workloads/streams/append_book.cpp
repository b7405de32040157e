#include "apps/sim/workloads/streams/append_book.hpp"

namespace cairn::sim {

std::size_t append_book::add() {
  appends_.emplace_back();
  return appends_.size() - 1;
}

std::string append_book::judge_receipt(std::size_t number, const append_outcome& receipt,
                                       record_offset acknowledged_before) {
  const model& records = cluster_.records;
  auto& parts = at(number).parts;
  if (std::string broken = cluster_.log.saw_ok(receipt); !broken.empty()) return broken;
  if (receipt.count != parts[0].second.values.size())
    return "acknowledges the wrong number of records";
  if (!receipt.replayed && receipt.position < acknowledged_before)
    return "an append is in the log before one that was acknowledged earlier";
  acknowledged_ = std::max(acknowledged_, receipt.position.plus(receipt.count));
  for (std::size_t i = 0; i < parts.size(); ++i) {
    append_call& one = parts[i].second;
    if (one.values.empty()) continue;
    one.base = (i == 0 ? receipt.offset : receipt.other_offsets.at(i - 1)).value();
    const model_record* const stored = records.find_value(one.values[0]);
    if (stored == nullptr || stored->offset != one.base ||
        (i == 0 && stored->position != receipt.position.value())) {
      return fmt::format("acknowledges value {} at offset {}, but the model differs", one.values[0],
                         one.base);
    }
    const std::uint64_t id = i == 0 ? receipt.stream_id : receipt.other_stream_ids.at(i - 1);
    if (id == 0 && receipt.replayed && parts.size() > 1) continue;  // stored by older rules
    const model::stream* const named = records.find(id);
    if (named == nullptr || one.base >= named->records.size() ||
        named->records[one.base].position != stored->position)
      return fmt::format("acknowledges value {} with the wrong stream id {}", one.values[0], id);
  }
  ++receipts_;
  replays_ += receipt.replayed ? 1 : 0;
  return {};
}

// Our clients never reuse a key for another body, and never skip a number. Only an attempt that was
// given up can arrive too late.
std::string append_book::judge_refusal(std::size_t number, const append_outcome& refusal,
                                       bool is_current) {
  const bool is_late =
      refusal.code == errc::producer_fenced || refusal.code == errc::sequence_too_old;
  if (refusal.code == errc::key_reused || refusal.code == errc::sequence_gap ||
      (is_late && is_current))
    return fmt::format("append {} is refused: {}", refusal.id, refusal.detail);
  append& tried = at(number);
  if (refusal.code != errc::sequence_too_old) ++tried.rejected;
  if (tried.rejected == tried.attempts) tried.first().fate = append_fate::failed;
  return {};
}

std::string append_book::finish(std::map<std::uint64_t, history>& histories) const {
  for (const append& tried : appends_) {
    const append_call& first = tried.parts[0].second;
    if (first.fate == append_fate::failed &&
        cluster_.records.find_value(first.values[0]) != nullptr)
      return "a rejected append was stored";
    for (const auto& [stream, one] : tried.parts) {
      if (one.values.empty()) continue;
      histories[stream].appends.push_back(
          {first.invoked, first.responded, first.fate, one.values, one.base});
    }
  }
  return {};
}

std::uint64_t append_book::count_of(append_fate fate) const {
  return static_cast<std::uint64_t>(std::ranges::count(
      appends_, fate, [](const append& one) { return one.parts[0].second.fate; }));
}

}  // namespace cairn::sim
