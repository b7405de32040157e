#include "actors/state/rules/first_release_rules.hpp"

#include "proto/first_release_append.hpp"

namespace cairn::actors {

// A node whose log was trimmed knows only what the first release remembered. A node with the whole
// log must not know more, or they would judge a retry differently.
void forget_like_first_release(identity_table& identities) {
  identities.forget_beyond(proto::k_first_release_keys_max, proto::k_first_release_producers_max);
}

// The first release hashed a body without its stream's name. Where the records had been trimmed,
// the migration could only keep that hash. Neither outcome changes the state.
std::optional<append_outcome> first_release_receipt(const state_tables& state,
                                                    std::span<const proto::command> write,
                                                    const append_outcome& judged) {
  if (judged.code != errc::key_reused || write.size() != 1 || write[0].stream != k_default_stream)
    return std::nullopt;
  proto::command as_then = write[0];
  as_then.body_hash = checksum64(as_then.body().records);
  auto known = state.identities.judge({&as_then, 1}, state.streams.find(k_default_stream)->id);
  return known && known->code == errc::none ? known : std::nullopt;
}

}  // namespace cairn::actors
