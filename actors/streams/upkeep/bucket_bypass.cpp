#include "actors/streams/upkeep/bucket_bypass.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"

namespace cairn::actors {

// It is patient, because a bypass cancels the upload that is open.
void bucket_bypass::look() {
  constexpr std::uint64_t k_silence_ms_max = 3000;
  const auto& target = store_.config.history.target;
  if (!store_.streams->rounds.wants_bypass(target && target->silence_ms() > k_silence_ms_max))
    return wanted_since_ns_.reset();
  if (!wanted_since_ns_) wanted_since_ns_ = store_.now_ns();
  if (search_ || store_.now_ns() - *wanted_since_ns_ < 3 * k_look_again_ns / 2) return;
  command_.Clear();
  v1::CompactionCommand::Bypass& c = *command_.mutable_bypass();
  const std::uint64_t passed =
      store_.streams->with_state([&c](const stream_state& state, const auto&) {
        c.set_packs_end(state.history().end());
        c.mutable_packs()->set_last_job(state.history().head().last_job());
        return round_of_packs(state);
      });
  search_.emplace(store_.env, *store_.streams, *store_.log, nullptr, passed,
                  store_.config.history.key_table_bytes,
                  search_scope{.skipped = {{c.packs_end(), 0}}, .only_surveys = true});
}

void bucket_bypass::step() {
  CAIRN_CHECK(search_.has_value(), "no bypass is due");
  v1::CompactionCommand::Bypass& c = *command_.mutable_bypass();
  if (!search_->advance() || store_.files.content().local_from > c.packs_end()) {
    c.mutable_packs()->set_round(search_->round());
    c.mutable_packs()->set_holds_all(true);
  } else if (search_->is_done()) {
    search_->tell_held(*c.mutable_packs());
  } else {
    return;
  }
  store_.streams->rounds.set_bypass(command_.SerializeAsString());
  search_.reset();
  wanted_since_ns_.reset();
}

}  // namespace cairn::actors
