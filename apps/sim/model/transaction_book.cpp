#include "apps/sim/model/transaction_book.hpp"

#include "proto/transactions.hpp"

#include <algorithm>
#include <utility>

namespace cairn::sim {

bool transaction_book::is_current(const producer& p, std::int64_t id, std::int64_t epoch) {
  if (p.id == id && p.epoch > epoch) counts_.add("transactions", "fenced");
  return p.epoch >= 0 && p.id == id && p.epoch == epoch;
}

// No run is long enough to use up the epochs, or to forget an id.
void transaction_book::apply(std::string_view body, const raft::entry& e, std::uint64_t position,
                             const std::map<std::string, std::uint64_t>& ids) {
  v1::TransactionCommand c;
  CAIRN_CHECK(c.ParseFromString(std::string(body)), "a transaction's command is malformed");
  if (c.term() != 0 && c.term() != e.term.value()) return;
  producer& p = producers_[c.id()];
  if (c.has_abort()) {
    const bool is_timeout = c.abort().has_since_position();
    if (!p.open || (is_timeout && c.abort().since_position() != p.open->since_position)) return;
    if (is_timeout) {
      counts_.add("transactions", "timeouts");
      hurried_ms_ = std::max(hurried_ms_, p.open->since_ms + p.timeout_ms - e.timestamp_ms);
    }
    ++p.epoch;
    return end(p, false, position);
  }
  if (!(c.has_init() && c.epoch() < 0) && !is_current(p, c.producer_id(), c.epoch())) return;
  if (c.has_init()) {
    if (++p.epoch == 0) p.id = c.init().fresh_producer_id();
    p.timeout_ms = c.init().timeout_ms();
  }
  if (c.has_init() || c.has_end()) return end(p, c.end().commits(), position);
  const auto exists = [&ids](const std::string& name) { return ids.contains(name); };
  if (c.has_add() && std::ranges::all_of(c.add().streams(), exists)) {
    if (!p.open) p.open = content{position, e.timestamp_ms};
    if (c.add().has_group()) p.open->streams.insert(0);
    for (const std::string& name : c.add().streams())
      p.open->streams.insert(ids.at(name));
  }
  for (const auto& one : c.offsets().offsets()) {
    if (p.open && p.open->streams.contains(0) && exists(one.stream()))
      p.open->offsets[ids.at(one.stream())] = one.offset();
  }
}

void transaction_book::end(producer& p, bool commits, std::uint64_t position) {
  const auto ended = std::exchange(p.open, std::nullopt);
  if (!ended) return;
  counts_.add("transactions", commits ? "commits" : "aborts");
  for (const auto& [fates, offset] : ended->records)
    fates->decide(offset, commits, position + 1);
  if (!commits) return;
  counts_.add("transactions", "offsets", ended->offsets.size());
  for (const auto& [stream, offset] : ended->offsets)
    offsets_[stream] = offset;
}

bool transaction_book::take(const proto::command& batch, std::uint64_t stream_id, stream_fates& to,
                            std::uint64_t first) {
  if (batch.transaction.empty() || !batch.identity) return true;
  producer& p = producers_[std::string(batch.transaction)];
  if (!is_current(p, batch.producer_id, static_cast<std::int64_t>(batch.identity->epoch)) ||
      !p.open || !p.open->streams.contains(stream_id))
    return false;
  for (std::uint64_t i = 0; i < batch.body().count; ++i)
    p.open->records.emplace_back(&to, first + i);
  return true;
}

std::int64_t transaction_book::offset_in(std::uint64_t stream_id) const {
  const auto found = offsets_.find(stream_id);
  return found == offsets_.end() ? -1 : found->second;
}

}  // namespace cairn::sim
