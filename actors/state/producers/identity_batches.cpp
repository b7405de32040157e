// The rules for Kafka's producers, whose numbers count records. See docs/reference/kafka.md.
#include "actors/state/producers/identity_table.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {

std::optional<append_outcome> identity_table::judge_batch(std::span<const proto::command> write,
                                                          std::uint64_t stream_id,
                                                          bool stream_is_new,
                                                          std::uint64_t break_end) const {
  const proto::command& batch = write[0];
  const proto::append_identity who = batch.identity.value_or(proto::append_identity{});
  const bool is_first = who.seq == 0 || who.skips;
  const auto known = find_producer(batch);
  if (!known || (known->fence.stream_id != stream_id && !planted(75))) {
    // One that was forgotten goes on anywhere. So does one whose stream was deleted: librdkafka
    // would stop for good if it were refused. A break may have lost all records of a stream.
    const bool has_history = !stream_is_new || known || break_end != 0;
    const bool may_start = is_first || (has_history && (!who.continues || planted(74)));
    return may_start ? admit_producer(write, false) : gap(0);
  }
  const auto& [fence, recent] = *known;
  if (who.epoch < fence.epoch) return fenced();
  // Its batches between the last stored one and this one may have been lost in the break.
  const bool may_have_lost = break_end != 0 && !who.continues &&
                             (recent == nullptr || recent->writes.empty() ||
                              recent->writes.back().front().position < break_end);
  if (who.epoch > fence.epoch)
    return is_first || may_have_lost ? admit_producer(write, recent != nullptr) : gap(0);
  for (std::size_t i = recent == nullptr ? 0 : recent->writes.size(); i-- > 0;) {
    if (const receipt& r = recent->writes[i].front(); r.body_hash == batch.body_hash)
      return replay(r, batch);
  }
  const std::uint64_t next =
      planted(76) ? fence.last_seq + 1 : proto::sequence_after(fence.last_seq, 1);
  if (who.seq == next || ((who.skips || may_have_lost) && proto::sequence_precedes(next, who.seq)))
    return admit_producer(write, recent != nullptr);
  if (recent == nullptr && proto::sequence_after(who.seq, batch.body().count) == next)
    return too_old(next);
  return gap(next);
}

}  // namespace cairn::actors
