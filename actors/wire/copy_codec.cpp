#include "actors/wire/copy_codec.hpp"

#include "actors/wire/head.hpp"
#include "proto/cairn/v1/peer.pb.h"
#include "storage/base/text.hpp"

namespace cairn::wire {

envelope_parts encode_copy(const copy_request& request) {
  v1::CopyRequest head;
  head.set_id(request.id);
  head.set_state(request.state.value());
  head.set_from(request.from);
  head.set_end(request.end);
  head.set_sizes(request.sizes);
  if (request.portions > 1) head.set_portions(request.portions);
  if (const auto& report = request.erasure) {
    v1::ErasureReport& to = *head.mutable_erasure();
    to.set_erased_to(report->erased_to.value());
    to.set_all_erased_to(report->all_erased_to.value());
    for (const raft::node_id member : report->members)
      to.add_members(member.value());
    to.set_activity(clean_text(report->activity));
    to.set_has_deadline(report->has_deadline);
    to.set_erased_index(report->erased_index.value());
  }
  if (const auto& report = request.compaction) {
    v1::RoundReport& to = *head.mutable_compaction();
    to.set_passed(report->passed);
    to.set_activity(clean_text(report->activity));
    to.set_works(report->works);
    to.set_begun(report->begun);
    to.set_needs_room(report->needs_room);
    to.set_ends_through(report->ends_through.value());
    to.set_wanted_bytes(report->space.bytes);
    to.set_only_routine(report->space.only_routine);
    to.set_asked_at(report->space.asked_at.value());
    to.set_state_bytes_max(report->state_bytes_max);
  }
  return {peer_kind::copy, peer_lane::control, head_bytes(head), {}};
}

envelope_parts encode_copy(const copy_answer& answer) {
  v1::CopyAnswer head;
  head.set_id(answer.id);
  head.set_refusal(clean_text(answer.refusal));
  head.set_next(answer.next);
  head.set_end(answer.end);
  head.set_applied(answer.applied.value());
  head.set_other_bytes(answer.other_bytes);
  head.set_origin(answer.origin);
  head.set_compressed(answer.compressed);
  head.set_saved_bytes(answer.saved_bytes);
  head.set_local_from(answer.local_from);
  head.set_round(answer.round);
  if (answer.from) head.set_from(*answer.from);
  head.set_has_successor(answer.has_successor);
  head.set_last_next(answer.last_next);
  head.set_keeps_removals(answer.keeps_removals);
  return {peer_kind::copy_answer, peer_lane::bulk, head_bytes(head), answer.portion};
}

result<copy_request> decode_copy_request(const shared_bytes& head, const shared_bytes& body) {
  v1::CopyRequest from;
  if (auto parsed = parse_head(head, body, from); !parsed) return parsed.error();
  copy_request request{from.id(), log_index(from.state()), from.from(), from.end(), from.sizes()};
  request.portions = std::max(from.portions(), 1U);
  if (const v1::RoundReport& round = from.compaction(); from.has_compaction())
    request.compaction =
        round_report{round.passed(),
                     clean_text(round.activity()),
                     round.works(),
                     round.begun(),
                     round.needs_room(),
                     log_index(round.ends_through()),
                     {log_index(round.asked_at()), round.wanted_bytes(), round.only_routine()},
                     round.state_bytes_max()};
  if (!from.has_erasure()) return request;
  const v1::ErasureReport& told = from.erasure();
  erasure_report report{record_offset(told.erased_to()),
                        record_offset(told.all_erased_to()),
                        {},
                        clean_text(told.activity()),
                        told.has_deadline(),
                        log_index(told.erased_index())};
  for (const std::uint64_t member : told.members())
    report.members.emplace_back(member);
  request.erasure = std::move(report);
  return request;
}

result<copy_answer> decode_copy_answer(const shared_bytes& head, const shared_bytes& body) {
  v1::CopyAnswer from;
  if (auto parsed = parse_head(head, body, from); !parsed) return parsed.error();
  return copy_answer{from.id(),
                     clean_text(from.refusal()),
                     from.next(),
                     from.end(),
                     body,
                     log_index(from.applied()),
                     from.other_bytes(),
                     from.origin(),
                     from.compressed(),
                     from.saved_bytes(),
                     from.local_from(),
                     from.round(),
                     from.has_from() ? std::optional(from.from()) : std::nullopt,
                     from.has_successor(),
                     from.last_next(),
                     from.keeps_removals()};
}

}  // namespace cairn::wire
