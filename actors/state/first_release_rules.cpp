// The rules for identities that were migrated from the first release. See
// docs/internals/formats/first_release.md.
#include "actors/state/stream_state.hpp"
#include "proto/first_release_append.hpp"

namespace cairn::actors {

// A node whose log was trimmed knows only what the first release remembered. A node with the whole
// log must not know more, or they would judge a retry differently.
void identity_table::forget_like_first_release() {
  while (keys_.size() > proto::k_first_release_keys_max)
    forget_oldest_key();
  while (producers_.size() > proto::k_first_release_producers_max)
    forget_oldest_producer();
}

// The first release hashed a body without its stream's name. Where the records had been trimmed,
// the migration could only keep that hash. Neither outcome changes the state.
std::optional<append_outcome> stream_state::first_release_receipt(
    std::span<const proto::command> write, const append_outcome& judged) const {
  if (judged.code != errc::key_reused || write.size() != 1 || write[0].stream != k_default_stream)
    return std::nullopt;
  proto::command as_then = write[0];
  as_then.body_hash = checksum64(as_then.body().records);
  auto known = judge_identity({&as_then, 1});
  return known && known->code == errc::none ? known : std::nullopt;
}

}  // namespace cairn::actors
