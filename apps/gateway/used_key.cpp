#include "apps/gateway/used_key.hpp"

#include "actors/state/producers/identity_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/applied_streams.hpp"

#include <fmt/format.h>

namespace cairn::apps {
namespace {

constexpr std::string_view k_spoilt_key_advice =
    "A key stays unused after a conflict only if each request with it has the header "
    "Cairn-Retry-Conflicts: true (retry_conflicts in gRPC and the libraries)";

/// The id that `stream` had when the key was first used; 0 if it has been deleted since. That write
/// may have had several streams, and only the highest of their ids is known. Ids rise, so a stream
/// with a higher id was created later.
std::uint64_t id_at_first_use(std::string_view stream, std::uint64_t highest_id,
                              const actors::applied_streams& streams) {
  const std::uint64_t id = streams.with_state([&](const actors::stream_state& state, const auto&) {
    const auto* const found = state.find(stream);
    return found != nullptr ? found->id : 0;
  });
  return id != 0 && id <= highest_id ? streams.shown_id(id) : 0;
}

}  // namespace

std::optional<sent_key> sent_key::of(std::span<const proto::command> write) {
  const auto& identity = write[0].identity;
  if (!identity || identity->producer) return std::nullopt;
  return sent_key{actors::identity_table::name_of_key(write[0]),
                  std::string(write.size() == 1 ? write[0].stream : std::string_view()),
                  identity->retries_conflicts};
}

void explain_used_key(const sent_key& key, const append_outcome& outcome,
                      const actors::applied_streams& streams, net::failure& failed) {
  if (outcome.code == errc::expected_offset_missed && outcome.replayed) {
    failed.key_used = "refused";
    failed.detail = fmt::format(
        "the first request with this idempotency key failed its condition (the next offset was "
        "{}), so retries get the same answer. {}",
        outcome.offset.value(), k_spoilt_key_advice);
  }
  if (outcome.code != errc::key_reused) return;
  // An older state may have a former use of the same key.
  const bool is_current = streams.summary().applied.entry.index >= outcome.index;
  const auto use = streams.with_table<actors::identity_table>([&](const auto& identities) {
    return is_current ? identities.use_of_key(key.name) : std::nullopt;
  });
  if (!use) {
    if (!key.retries_conflicts) return;
    failed.code = errc::unavailable;
    failed.detail =
        "this idempotency key was used before, but this node does not know yet whether that append "
        "was stored; try again";
  } else if (use->stored) {
    failed.key_used = "stored";
    failed.offset = record_offset(use->offset);
    failed.position = record_offset(streams.jumps().shown(record_offset(use->position)).value());
    if (!key.only_stream.empty())
      failed.stream_id = id_at_first_use(key.only_stream, use->newest_stream_id, streams);
    failed.detail =
        fmt::format("this key was used with a different body, stored at offset {}", use->offset);
  } else {
    failed.key_used = "refused";
    failed.detail = fmt::format(
        "this key was used with a different body, which missed its condition and was not stored. "
        "{}",
        k_spoilt_key_advice);
  }
}

}  // namespace cairn::apps
