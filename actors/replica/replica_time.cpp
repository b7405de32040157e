// Log time, detection of wrong clocks, and retention. The leader decides through the log.

#include "actors/raft/quorum.hpp"
#include "actors/replica/replica.hpp"
#include "actors/state/stream_state.hpp"
#include "storage/segment/frame.hpp"

#include <algorithm>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_ticks_per_look = 20;
/// Consecutive checks needed to report a wrong clock, because one message may be delayed.
constexpr std::uint32_t k_looks_to_be_sure = 3;
/// A tick that is this late means that the process was paused.
constexpr std::uint64_t k_paused_ns = 1'000'000'000;
/// A waiting reader renews its stream at least this often.
constexpr std::uint64_t k_renewal_ns_max = 60'000'000'000;

// The driver of an idle leader gives it the ticks of a heartbeat together.
bool was_paused(const replica_config& config, std::uint64_t since_tick_ns) {
  return since_tick_ns > config.core.heartbeat_ticks * config.tick_ns + k_paused_ns;
}

bool same_nodes(const std::vector<clock_difference>& a, const std::vector<clock_difference>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](const auto& x, const auto& y) { return x.node == y.node; });
}

}  // namespace

void replica::watch_clocks() {
  static_cast<void>(settled_time());
  if (++clock_ticks_ % k_ticks_per_look != 0) return;
  std::vector<clock_difference> found;
  if (leads()) found = clock_.wrong(members());
  clock_looks_ = same_nodes(found, suspects_) ? clock_looks_ + 1 : 1;
  suspects_ = std::move(found);
  if (clock_looks_ < k_looks_to_be_sure) return;
  if (!same_nodes(suspects_, wrong_clocks_)) out_.clocks_changed = true;
  wrong_clocks_ = suspects_;
}

// --- retention -----------------------------------------------------------------------------------

void replica::want_trim(record_offset begin, std::uint64_t settings_changes) {
  if (leads()) trim_wanted_ = {begin, settings_changes};
}

// True if all entries that may change them are applied: those of earlier leaders, configurations,
// patches, and the one that raises the cluster version.
bool replica::knows_settings() const {
  return core_.log().term_of(visible_) == core_.term() &&
         std::max(core_.configs().latest().index, patch_proposed_) <= visible_;
}

std::string replica::removal_control() {
  return streams_->removal_control({clock_.for_expiry(members()), knows_settings()});
}

// Takes the state's lock only once in a tick, and after a change of the settings.
bool replica::removals_are_due() {
  const std::uint64_t changes = streams_->settings_changes();
  if (removals_seen_ == changes || !leads() || control_proposed_ > visible_ || !knows_settings())
    return false;
  removals_seen_ = changes;
  // An earlier leader may have raised them beyond the version that this node assumes.
  if (rules_ < proto::k_cluster_version_undo) rules_ = streams_->summary().rules;
  return rules_ >= proto::k_cluster_version_undo && !removal_control().empty();
}

// A trim must obey the settings at its own place in the log.
bool replica::trim_is_due() const {
  if (!leads() || trim_wanted_.begin <= std::max(trim_proposed_, first_position_)) return false;
  return knows_settings() && trim_wanted_.settings_changes == streams_->settings_changes();
}

// True if the leader must tell the state about a new cluster version.
bool replica::rules_are_behind() {
  if (members_version_ <= rules_ || !leads() || control_proposed_ > visible_) return false;
  rules_ = streams_->summary().rules;
  return members_version_ > rules_ && members_at_.index <= core_.commit_index();
}

// It may free a full disk, so ask_for_room() lets it use the reserve.
void replica::propose_control() {
  if (!leads()) {
    trim_wanted_ = {};
    trim_proposed_ = {};
    patch_proposed_ = {};
    control_proposed_ = {};
    control_wanted_ = false;
  }
  const bool raises = rules_are_behind();
  const bool trims = trim_is_due();
  control_wanted_ |= raises || trims || removals_are_due();
  if (!control_wanted_ || writing_ || transfer_) return;
  if (core_.log().last_index() > core_.handed_index() || !has_room_for(k_control_bytes_max)) return;
  raft::propose in;
  in.id = raft::proposal_id(++last_proposal_);
  in.kind = raft::entry_kind::control;
  in.timestamp_ms = log_time();
  const bool has_removals = (raises ? members_version_ : rules_) >= proto::k_cluster_version_undo;
  in.payload = encode_control({trims ? trim_wanted_.begin : record_offset{},
                               std::max<unix_ms>(settled_time(), 0), raises ? members_version_ : 0,
                               has_removals ? removal_control() : ""});
  const log_index before = core_.log().last_index();
  core_.step(std::move(in));
  if (core_.log().last_index() == before) return;
  control_wanted_ = false;
  if (trims) trim_proposed_ = trim_wanted_.begin;
  control_proposed_ = before.next();
  // Until it is applied, this node would choose removals by the old rules, which know no holds.
  if (raises) patch_proposed_ = control_proposed_;
  room_ = {room_.bytes - k_control_bytes_max, room_.frames - 1};
}

// A leader that has lost its majority leads on for a moment, and what it proposes then may be
// committed after the outage. A follower does not see what the leader refuses for lack of space.
bool replica::takes_appends() const {
  if (core_.leader() == raft::k_nobody || !why_not().empty() || !clock_.is_set()) return false;
  if (!leads()) return !room_.is_short && !disk_full();
  const std::uint64_t silent_ns = config_.core.election_ticks * config_.tick_ns;
  return raft::is_quorum(members(), [&](raft::node_id node) {
    const auto peer = had_room_ns_.find(node);
    if (peer == had_room_ns_.end()) return node == config_.core.self;
    return now_.monotonic_ns - peer->second.value_or(now_.monotonic_ns) < silent_ns;
  });
}

void replica::note_refusal(const append_item& item) {
  byte_span rest = item.payload.span();
  CAIRN_CHECK(proto::next_write(rest, write_), "a malformed append was admitted");
  if (!write_[0].is<proto::op::append>() || streams_->is_futile(write_)) return;
  streams_->with_state([this](const stream_state& state, const auto&) {
    for (const proto::command& part : write_) {
      const auto* const s = part.body().count > 0 ? state.find(part.stream) : nullptr;
      if (s == nullptr || s->settings().expire_ms == 0) continue;
      outages_.refused(s->id, static_cast<std::int64_t>(s->settings().expire_ms),
                       static_cast<std::int64_t>(now_.monotonic_ns / 1'000'000));
    }
  });
}

void replica::watch_expiry() {
  // No client could use a stream while the leader was paused, so that time does not count towards
  // expiry.
  const std::uint64_t now_ns = now_.monotonic_ns;
  const std::uint64_t before_ns = std::exchange(last_tick_ns_, now_ns);
  if (before_ns != 0 && was_paused(config_, now_ns - before_ns)) {
    no_expiry_until_ns_ =
        std::max(no_expiry_until_ns_, now_ns + std::min(now_ns - before_ns, k_renewal_ns_max));
    outages_.interrupt();
  }
  const bool serves = takes_appends();
  if (!serves || served_term_ != core_.term()) outages_.interrupt();
  if (serves) outages_.serve(static_cast<std::int64_t>(now_ns / 1'000'000));
  control_may_reserve_ = true;
  streams_->watch_removals(now_ns);
  removals_seen_.reset();
  expiry_time time = clock_.for_expiry(members());
  time.outages = &outages_;
  if (!leads() || !why_not().empty() || !clock_.is_set()) return leads_since_ns_.reset();
  const std::uint64_t led_ns = now_ns - leads_since_ns_.value_or(now_ns);
  leads_since_ns_ = now_ns - led_ns;
  if (control_proposed_ <= visible_ && streams_->wants_time(time)) control_wanted_ = true;
  if (waiting_.size() + open_items_ >= config_.forwarded_items_max / 8) return;
  if (!serves || now_ns < no_expiry_until_ns_) return;
  const unix_ms leads_since_ms = time.settled_ms - static_cast<unix_ms>(led_ns / 1'000'000);
  due_commands due{time, leads_since_ms};
  streams_->take_due(due, now_ns);
  for (append_item& item : due.writes) {
    // A late message may lower the estimate while the command waits for its entry.
    clock_.stamped(time.log_ms);
    item.deadline_ns = now_.monotonic_ns + hold_ns();
    wait({{}, std::move(item)});
  }
}

// Workers could not renew their leases during an election, a pause or a full disk, so leases get
// that time again. Every node measures it, because any may be the next leader.
void replica::watch_subscriptions() {
  if (core_.leader() == raft::k_nobody) return;
  const std::uint64_t now_ns = now_.monotonic_ns;
  // After its start, a node does not know how long the cluster was down.
  const std::uint64_t gap_ns = served_ns_ ? now_ns - *served_ns_ : UINT64_MAX / 2;
  const bool lacks_room = disk_full() || !why_majority_lacks_room().empty();
  if (lacks_room || was_paused(config_, gap_ns) || served_term_ != core_.term()) {
    // An election starts some time after the leader has gone, and clients need time to return.
    const std::uint64_t left_ns = outage_ns_ - std::min(outage_ns_, now_ns - outage_end_ns_);
    outage_ns_ = std::max(left_ns, std::min(gap_ns, k_renewal_ns_max) + hold_ns());
    outage_end_ns_ = now_ns;
  }
  if (!lacks_room) served_ns_ = now_ns;
  served_term_ = core_.term();
  if (!leads_since_ns_) return;
  // An idle leader takes several ticks at once, and these would not be found again at the next.
  if (!out_.tasks.checks.empty() || !out_.tasks.counts.empty()) return;
  out_.tasks = streams_->find_tasks(
      log_time(), {outage_ns_ / 1'000'000, (now_ns - outage_end_ns_) / 1'000'000});
}

}  // namespace cairn::actors
