// Applies committed entries to the streams, and catches up when the leader no longer has them.
#include "actors/replica/announced_flags.hpp"
#include "actors/replica/replica.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {

void replica::follow_write(const raft::persist_batch& batch) {
  if (batch.install) {
    unapplied_.clear();
    clock_.stamped(batch.install->last_timestamp_ms);
  }
  while (batch.truncate_from && !unapplied_.empty() &&
         unapplied_.back().index >= *batch.truncate_from)
    unapplied_.pop_back();
  unapplied_.insert(unapplied_.end(), batch.entries.begin(), batch.entries.end());
  if (!batch.entries.empty()) clock_.stamped(batch.entries.back().timestamp_ms);
}

void replica::follow_flags() {
  const auto& all = core_.configs().items();
  auto shown = std::prev(all.end());
  while (shown != all.begin() && shown->index > visible_)
    --shown;
  if (std::exchange(flags_at_, shown->index) == shown->index) return;
  streams_->set_members(announced_flags(shown->config), shown->config.contains(config_.core.self));
}

raft::log_position replica::last_unapplied_access() {
  raft::log_position last{};
  for (const raft::entry& e : unapplied_) {
    byte_span rest = e.kind == raft::entry_kind::data ? e.payload.span() : byte_span();
    while (!rest.empty() && proto::next_write(rest, write_)) {
      if (write_[0].is<proto::op::access>() && !planted(99)) last = e.position();
    }
  }
  return last;
}

// A revoked token must not come back. But a new member passes through all earlier states, and after
// a power cut a node may not know that the changes in its log were committed.
void replica::follow_access() {
  if (!access_at_) return;
  const raft::log_position applied = streams_->summary().applied.entry;
  // Once a later term is applied, the entry can no longer be committed.
  if (applied.index < access_at_->index && applied.term <= access_at_->term) return;
  const auto has_joined = [&](const raft::config_history::item& one) {
    return one.index <= std::max(applied.index, log_index(1)) &&  // nothing precedes a founder
           one.config.contains(config_.core.self);
  };
  if (std::ranges::none_of(core_.configs().items(), has_joined)) return;
  access_at_.reset();
  streams_->trust_access();
}

void replica::apply_visible() {
  const std::uint64_t settings_changes = streams_->settings_changes();
  const std::uint64_t round_changes = streams_->round_changes();
  follow_flags();
  const bool was_due = streams_->checkpoint_due();
  for (; !unapplied_.empty() && (unapplied_.front().index <= visible_ || planted(54));
       unapplied_.pop_front()) {
    if (!fence_reason_.empty()) return;
    const raft::entry& e = unapplied_.front();
    if (auto done = streams_->apply(e, applied_); !done) return fence(done.error().detail);
    window_.applied(e.index, now_.monotonic_ns);
    // Quotas must not wait for the next measurement to see the trims of earlier terms.
    if (e.kind == raft::entry_kind::no_op && any_quota_is_reached()) out_.checkpoint_due = true;
    if (e.kind == raft::entry_kind::control)
      first_position_ = streams_->summary().applied.first_position;
    for (; !open_.empty() && open_.front().entry.index <= e.index; open_.pop_front()) {
      open_frame& frame = open_.front();
      if (frame.entry != e.position() || applied_.empty()) {
        lose(frame, "leadership was lost before the append was known to be committed");
        continue;
      }
      const answer_facts facts = facts_at(e.index);
      open_bytes_ -= frame.size_bytes;
      open_items_ -= frame.items.size();
      for (open_item& item : frame.items) {
        const request_id id = item.outcome.id;
        item.outcome = std::move(applied_[item.place]);
        item.outcome.id = id;
        answer(item, facts);
      }
    }
  }
  follow_access();
  if (!was_due && streams_->checkpoint_due()) out_.checkpoint_due = true;
  if (settings_changes != streams_->settings_changes()) out_.checkpoint_due = true;
  if (round_changes != streams_->round_changes()) out_.checkpoint_due = true;
}

void replica::release_early() {
  const raft::log_view& log = core_.log();
  log_index i = streams_->summary().applied.entry.index.next();
  while (i >= log.window_first() && i <= core_.commit_index() && streams_->release_early(log.at(i)))
    i = i.next();
}

// A snapshot only names the newest checkpoint. The follower asks for its portions itself, so the
// leader never waits.
void replica::give_snapshots(const std::vector<raft::snapshot_needed>& wanted) {
  for (const raft::snapshot_needed& want : wanted) {
    const applied_point saved = streams_->summary().saved;
    if (saved.entry.index > visible_ || !core_.log().contains(saved.entry))
      return;  // the core asks again
    sends_old(want.peer, saved.entry.index, saved.timestamp_ms);
    core_.step(raft::snapshot_available{want.peer,
                                        want.request,
                                        {.last = saved.entry,
                                         .next_offset = saved.next_position,
                                         .config = core_.configs().at(saved.entry.index),
                                         .last_timestamp_ms = saved.timestamp_ms}});
  }
}

// The core must not drop the log until the streams are complete without it. To Raft, the message
// just looks delayed.
bool replica::defers_snapshot(const raft::message& m) {
  const auto* const given = std::get_if<raft::snapshot_request>(&m.body);
  if (given == nullptr || core_.fenced() || m.term < core_.term() || !raft::malformed(m).empty())
    return false;
  const raft::snapshot& content = given->content;
  if (content.last.index <= core_.commit_index() || core_.log().contains(content.last))
    return false;
  if (!snapshot_ || m.term > snapshot_->term) {
    snapshot_ = m;
    out_.copy = copy_wanted{m.from, content.last.index, content.next_offset};
  }
  return true;
}

void replica::copied(const copy_ended& result) {
  if (!snapshot_ ||
      std::get<raft::snapshot_request>(snapshot_->body).content.last.index != result.index)
    return;
  raft::message m = *std::exchange(snapshot_, {});
  first_position_ = streams_->summary().applied.first_position;
  if (result.done) core_.step(std::move(m));
}

}  // namespace cairn::actors
