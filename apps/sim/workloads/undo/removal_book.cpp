#include "apps/sim/workloads/undo/removal_book.hpp"

#include "apps/sim/faults/bucket_mishaps.hpp"
#include "apps/sim/faults/clock_faults.hpp"
#include "apps/sim/faults/disk_faults.hpp"
#include "apps/sim/faults/rot.hpp"
#include "apps/sim/faults/small_disks.hpp"
#include "apps/sim/model/records.hpp"
#include "proto/settings_codec.hpp"

namespace cairn::sim {
namespace {

/// The leader's time and its entry's may differ by this much.
constexpr std::uint64_t k_window_slack_ms = 250;

/// False if neither space, damage nor a wrong clock can end a removal before its time. A takeover
/// may rebuild packs with holes, but a pack that is merely lost ends no removal.
bool may_end_early(const swarm& s) {
  constexpr std::array k_causes{&opt::cap_segments, &opt::small_disks, &opt::disk_full_ms,
                                &opt::bit_flip_ms,  &opt::rot_ms,      &opt::record_rot_ms,
                                &opt::own_bucket};
  return !has_true_time(s) ||
         std::ranges::any_of(k_causes, [&s](const option* cause) { return s[*cause] != 0; });
}

bool turns_undo_off(const proto::command& c) {
  const auto* const sent = c.as<proto::op::patch_settings>();
  if (sent == nullptr) return false;
  const settings_patch patch = *proto::decode_patch(sent->body);
  return std::ranges::any_of(patch, [](const auto& one) {
    return k_cluster_settings.at(one.first).value == &cluster_settings::undo_ms && one.second == 0U;
  });
}

}  // namespace

removal_book::removal_book(const swarm& config, model& records, const flag_book& flags,
                           std::function<void(const std::string&)> fail)
    : config_(config), model_(records), flags_(flags), fail_(std::move(fail)) {
  records.set_observer(this);
}

std::uint64_t removal_book::window_ms() const {
  return undo_window_ms(flags_.in_effect());
}

void removal_book::apply(const raft::entry& e) {
  const std::uint64_t next_number = state_.kept().head().last_number() + 1;
  const status done = state_.apply(e, applied_);
  CAIRN_CHECK(done.ok(), "{}", done.error().detail);
  std::uint64_t window = flags_.has_sole_member() ? 0 : window_ms();
  // A leader meets its own deadline for erasure before it has announced that flag.
  std::uint64_t erasure =
      undo_window_ms({.erase_within_ms = flags_.in_effect().erase_within_ms, .undo_ms = k_never});
  for (std::uint64_t i = 0; i < config_[opt::nodes]; ++i)
    erasure = undo_window_ms({.erase_within_ms = flags_.of(i).erase_within_ms, .undo_ms = erasure});
  window = std::min(window, erasure);
  was_off_ |= window == 0;
  new_.clear();
  const auto& rows = state_.kept().all();
  // A lost pack can end a row within its own entry.
  was_off_ |= may_end_early(config_) && next_number <= state_.kept().head().last_number() &&
              !rows.contains(next_number);
  for (auto it = rows.upper_bound(all_.empty() ? 0 : all_.rbegin()->first); it != rows.end();
       ++it) {
    if (it->second->kind() == v1::RemovalRow::GONE) continue;
    removal& one = all_[it->first] = {it->second};
    note_streams(one);
    new_[one.row->position()] = &one;
  }
  follow_stalled_undo();
  const bool frees_space = state_.kept().head().freed_at() == e.index.value();
  bool has_older = false;
  for (auto it = all_.lower_bound(oldest_); it != all_.end(); ++it) {
    removal& one = it->second;
    one.window_ms = std::min(one.window_ms, window);
    one.erasure_ms = std::min(one.erasure_ms, erasure);
    if (const auto row = rows.find(it->first); row != rows.end()) {
      one.may_be_passed |= state_.kept().is_held(it->first) || row->second->renewed_index() != 0;
      has_older |= !one.may_be_passed;
    } else if (!one.has_ended) {
      if (has_older && !frees_space) fail_("a removal ends before an older one");
      end(one);
    }
  }
  for (auto it = all_.lower_bound(oldest_); it != all_.end() && it->second.has_ended; ++it)
    oldest_ = it->first + 1;
}

void removal_book::follow_stalled_undo() {
  const auto* const copy = state_.find(k_stalled_copy);
  const std::uint64_t id = copy == nullptr ? 0 : copy->id;
  if (std::exchange(stalled_id_, id) == id) return;
  std::optional<proto::undo_mark> mark;
  if (copy != nullptr && state_.rules() >= proto::k_cluster_version_one_history)
    mark = proto::undo_mark::parse(state_.cursors(*copy, {}).at(0).name);
  for (auto& [number, one] : all_) {
    if (one.is_held) one.given_up_ms = log_ms();
    one.is_held = mark && mark->position == one.row->position();
  }
}

void removal_book::end(removal& one) {
  one.has_ended = true;
  const auto whole_age_ms = static_cast<std::uint64_t>(log_ms() - one.row->time_ms());
  if (whole_age_ms + k_window_slack_ms >= one.erasure_ms || config_[opt::own_bucket] != 0) return;
  if (one.is_held && (has_true_time(config_) || one.erasure_ms == k_never))
    return fail_(
        fmt::format("the removal at position {} ends while an undo reads it", one.row->position()));
  const auto age_ms =
      std::min(whole_age_ms, static_cast<std::uint64_t>(log_ms() - one.given_up_ms));
  if (age_ms + k_window_slack_ms >= one.window_ms || had_sick_member_ || may_end_early(config_))
    return;
  fail_(fmt::format("the removal at position {} ends after {} of {} ms", one.row->position(),
                    age_ms, one.window_ms));
}

void removal_book::note_streams(removal& to) const {
  to.streams.clear();
  for (const auto& [name, id] : model_.ids()) {
    const model::stream& s = *model_.find(id);
    const bool is_named = std::ranges::count(to.row->streams(), id, &v1::KeptStream::id) > 0;
    to.streams[id] = {name, s.lowest, s.settings, is_named};
  }
}

void removal_book::before_write(const proto::command& c, std::uint64_t position) {
  namespace op = proto::op;
  if (const auto made = new_.find(position); made != new_.end()) note_streams(*made->second);
  lowest_.clear();
  was_off_ |= turns_undo_off(c);  // even if a later write of this entry turns it on again
  const bool is_request = c.is<op::remove>() || c.is<op::remove_topic>() || c.is<op::trim>() ||
                          c.is<op::configure>() || c.is<op::kafka>();
  if (!is_request || was_off_ || state_.rules() < proto::k_cluster_version_undo) return;
  for (const auto& [name, id] : model_.ids())
    lowest_.emplace_back(id, model_.find(id)->lowest);
}

void removal_book::after_write(std::uint64_t position) {
  const auto made = new_.find(position);
  for (const auto& [id, lowest] : lowest_) {
    if (made != new_.end() && made->second->streams.at(id).is_named) continue;
    const model::stream& s = *model_.find(id);
    for (std::uint64_t offset = lowest; offset < s.lowest; ++offset) {
      if (s.fates.is_dead(offset) || !s.fates.of(offset).is_committed()) continue;
      return fail_(
          fmt::format("the request at position {} ends offset {} of {}, and cannot be undone",
                      position, offset, s.records[offset].stream));
    }
  }
}

const removal_book::removal* removal_book::oldest() const {
  const auto found = all_.lower_bound(oldest_);
  return found == all_.end() ? nullptr : &found->second;
}

// A row of the cluster's retention does not stop the work of the streams' own settings. That
// includes turning compaction off, which ends the records that had expired before the row.
std::uint64_t removal_book::kept_from(const removal& of, std::uint64_t id) const {
  const stream_before& was = of.streams.at(id);
  if (was.is_named) return was.lowest;
  const model::stream& s = *model_.find(id);
  const bool has_expired = state_.find(id) == nullptr && state_.kept().deleted(id) == nullptr;
  if (!of.row->streams().empty() || has_expired) return s.lowest;
  const std::uint64_t once_spared = std::min(s.lowest, s.offset_at(of.row->first_position()));
  return std::max({was.lowest, s.own_lowest, once_spared});
}

}  // namespace cairn::sim
