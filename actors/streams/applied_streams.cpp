#include "actors/streams/applied_streams.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/rules/removal_rules.hpp"
#include "actors/state/rules/topic_rules.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "proto/topic_ids.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {

const storage::run_table& run_tables::operator[](std::size_t i) const {
  if (i < files.size()) return *files[i];
  return *recent[i - files.size()];
}

std::size_t run_tables::find(std::uint64_t position) const {
  std::size_t low = 0;
  for (std::size_t high = size(); high - low > 1;) {
    const std::size_t middle = (low + high) / 2;
    ((*this)[middle].begin <= position ? low : high) = middle;
  }
  return low;
}

applied_streams::applied_streams(std::uint64_t checkpoint_bytes, const member_flags& own)
    : checkpoint_bytes_(std::min(checkpoint_bytes, k_checkpoint_bytes_max)),
      own_flags_(own),
      state_(std::make_unique<stream_state>()),
      last_(std::make_unique<applied_entry>()) {
  start_checkpoint({});
}

applied_streams::~applied_streams() = default;

void applied_streams::start_checkpoint(run_tables tables) {
  unsaved_.clear();
  unsaved_bytes_ = 0;
  unsaved_commands_ = 0;
  unsaved_streams_ = {};
  live_at_deaths_ = state_->deaths();
  checkpoint_due_ = false;
  start_table(std::move(tables), state_->applied().next_position.value());
}

void applied_streams::start_table(run_tables tables, std::uint64_t begin) {
  tables.recent.push_back(std::make_shared<storage::memory_run_table>(begin));
  unsaved_.push_back({tables.recent.back(), {.begin = begin}});
  tables_ = std::make_shared<run_tables>(std::move(tables));
}

// Every checkpoint is a little late. The extra quarter spares it a second, tiny table.
void applied_streams::add_to_table(const raft::entry& e) {
  if (unsaved_.back().info.log_bytes >= checkpoint_bytes_ + checkpoint_bytes_ / 4) {
    unsaved_.back().info.end = e.base_offset.value();
    start_table(*tables_, e.base_offset.value());
  }
  tables_->recent.back()->add(last_->runs);
  for (const storage::run& r : last_->runs)
    unsaved_streams_.add(stream_filter::of(r.stream));
  unsaved_.back().info.log_bytes += e.size_bytes();
  unsaved_.back().info.void_bytes += last_->void_bytes;
  unsaved_bytes_ += e.size_bytes();
}

status applied_streams::apply(const raft::entry& e, std::vector<append_outcome>& outcomes) {
  constexpr std::size_t k_changes_max = 64 * 1024;
  constexpr std::size_t k_deaths_max = 4096;
  outcomes.clear();
  const std::lock_guard lock(mutex_);
  const applied_point before = state_->applied();
  if (e.index <= before.entry.index) return {};
  CAIRN_CHECK(e.base_offset == before.next_position, "entry {} does not follow entry {}",
              e.index.value(), before.entry.index.value());
  const std::uint64_t access_changes = state_->tables().access.changes();
  if (auto done = state_->apply(e, *last_); !done) return done;
  if (access_changes != state_->tables().access.changes()) tell_access();
  if (!may_limit_records_ && state_->may_limit_records()) may_limit_records_ = true;
  if (state_->set_settings() != settings_.set) renew_settings();
  round_changes_.store(state_->compaction().round() + state_->compaction().finished_round() +
                           state_->history().head().round(),
                       std::memory_order_relaxed);
  outcomes.swap(last_->outcomes);
  add_to_table(e);
  for (const append_outcome& outcome : outcomes)
    replays_ += outcome.replayed && outcome.count > 0;
  for (const std::size_t name : last_->changed)
    changes_.emplace_back(e.base_offset, name);
  for (; changes_.size() > k_changes_max; changes_.pop_front())
    changes_from_ = changes_.front().first.next();
  for (const death& one : state_->tables().deaths.of_entry())
    deaths_.emplace_back(e.index, one);
  for (; deaths_.size() > k_deaths_max; deaths_.pop_front())
    deaths_after_ = deaths_.front().first;

  applied_bytes_ += e.size_bytes();
  if (last_->may_expire) live_at_deaths_.reset();
  unsaved_commands_ += std::max(outcomes.size(), last_->runs.size());
  if (unsaved_bytes_ >= checkpoint_bytes_ || unsaved_commands_ >= k_checkpoint_commands ||
      state_->tables().changed_rows() >= 2 * k_checkpoint_commands ||
      state_->applied().first_position > before.first_position ||
      state_->applied().expired_below > before.expired_below ||
      state_->applied().kept_below > before.kept_below)
    checkpoint_due_ = true;
  return {};
}

bool applied_streams::release_early(const raft::entry& e) {
  const auto control = e.kind == raft::entry_kind::control ? decode_control(e) : std::nullopt;
  const std::lock_guard lock(mutex_);
  if (may_spare(state_->tables(), e)) return false;
  if (e.index == state_->applied().entry.index.next()) {
    early_begin_ = state_->applied().first_position;
    early_removal_ = state_->kept().newest_entry();
  }
  if (!foresee_removals(state_->tables(), e, early_removal_)) return false;
  if (!control) return true;
  early_begin_ = std::max(early_begin_, control->begin);
  if (early_removal_ == log_index{})
    released_ = std::max(released_.load(), state_->topics().dead_below(early_begin_));
  return true;
}

bool applied_streams::is_futile(std::span<const proto::command> write) const {
  const std::lock_guard lock(mutex_);
  return state_->is_futile(write);
}

bool applied_streams::wants_time(const expiry_time& now) const {
  const std::lock_guard lock(mutex_);
  return state_->wants_time(now.log_ms) || state_->doubt_has_changed(now) ||
         memory.wants_entry(state_->tables(), now.log_ms);
}

void applied_streams::take_due(due_commands& to, std::uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  state_->take_due(to);
  for (const std::string& body :
       rounds.take_commands(*state_, to.now, now_ns, settings_.values.erase_within_ms))
    to.add({.what = proto::op::compaction{body}});
}

void applied_streams::watch_removals(std::uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  removals_.watch(*state_, settings_.values, now_ns);
}

std::string applied_streams::removal_control(const removal_driver::leader_facts& now) const {
  const std::lock_guard lock(mutex_);
  const round_progress asked = rounds.progress();
  return removals_.control(*state_, settings_, now, {asked.ends_through, asked.space},
                           memory.removals_max(state_->tables()));
}

void applied_streams::note_read(std::string_view stream, unix_ms settled_ms) {
  const std::lock_guard lock(mutex_);
  state_->note_read(stream, settled_ms);
}

subscription_tasks applied_streams::find_tasks(unix_ms log_ms, const lease_grace& grace) {
  const std::lock_guard lock(mutex_);
  subscription_tasks tasks = state_->subscriptions().find_tasks(log_ms, grace);
  tasks.counts = state_->retention().find_tasks(log_ms);
  gone_.look(*state_, tasks);
  return tasks;
}

void applied_streams::renew_settings() {
  settings_.set = state_->set_settings();
  flags_by_member counted = settings_.members;
  counted.emplace("(this node)", own_flags_);
  cluster_settings values = settings_in_effect(settings_.set, counted);
  if (planted(81)) {
    values.retention_ms = own_flags_.values.retention_ms;
    values.retention_bytes = own_flags_.values.retention_bytes;
  }
  if (values.retention_bytes != settings_.values.retention_bytes) over_cap_below_ = record_offset{};
  if (std::exchange(settings_.values, values) != values) ++settings_changes_;
}

cluster_settings applied_streams::settings() const {
  const std::lock_guard lock(mutex_);
  return settings_.values;
}

settings_report applied_streams::report_settings() const {
  const std::lock_guard lock(mutex_);
  return settings_;
}

void applied_streams::set_members(flags_by_member members, bool has_this_node) {
  // A single node obeys its flags at once.
  if (has_this_node && members.size() == 1) members.begin()->second = own_flags_;
  const std::lock_guard lock(mutex_);
  settings_.members = std::move(members);
  renew_settings();
}

void applied_streams::watch_access(std::function<void()> changed) {
  const std::lock_guard lock(mutex_);
  access_changed_ = std::move(changed);
}

void applied_streams::trust_access() {
  const std::lock_guard lock(mutex_);
  trusts_access_ = true;
  tell_access();
}

bool applied_streams::awaits_access() const {
  const std::lock_guard lock(mutex_);
  return access_changed_ && !trusts_access_;
}

std::uint64_t applied_streams::access_epoch() const {
  const std::lock_guard lock(mutex_);
  return state_->tables().access.epoch();
}

void applied_streams::tell_access() const {
  if (access_changed_ && trusts_access_) access_changed_();
}

void applied_streams::set_over_cap_below(record_offset position, std::uint64_t cap_bytes,
                                         std::optional<cap_count> counted) {
  const std::lock_guard lock(mutex_);
  if (cap_bytes != settings_.values.retention_bytes) return;
  over_cap_below_ = position;
  counted_ = counted;
}

std::optional<cap_count> applied_streams::counted() const {
  const std::lock_guard lock(mutex_);
  return counted_;
}

std::shared_ptr<const run_tables> applied_streams::tables() const {
  const std::lock_guard lock(mutex_);
  return tables_;
}

bool applied_streams::is_stale(const stream_state& state) const {
  return files_round_ < state.compaction().finished_round();
}

void applied_streams::set_whole_at(log_index entry) {
  const std::lock_guard lock(mutex_);
  whole_at_ = entry;
}

bool applied_streams::files_are_ahead() const {
  const std::lock_guard lock(mutex_);
  return state_->applied().entry.index < whole_at_;
}

bool applied_streams::is_whole(raft::node_id member) const {
  const std::lock_guard lock(mutex_);
  return rounds.is_whole(*state_, member);
}

streams_summary applied_streams::summary() const {
  const std::lock_guard lock(mutex_);
  return {.applied = state_->applied(),
          .saved = saved_,
          .streams = state_->streams().size(),
          .streams_max = state_->streams_max(),
          .keys = state_->identities().key_count(),
          .producers = state_->identities().producer_count(),
          .replays = replays_,
          .deaths = state_->deaths(),
          .rules = state_->rules(),
          .doubted_ms = state_->doubted_ms(),
          .last_error_entry = state_->last_error_entry(),
          .spares_topics = state_->topics().spares_any(),
          .had_subscriptions = state_->subscriptions().was_used(),
          .settings = settings_.values,
          .round = state_->compaction().round(),
          .unsaved_bytes = unsaved_bytes_,
          .kept_removals = state_->kept().listed_count(),
          .applied_bytes = applied_bytes_};
}

std::optional<record_offset> applied_streams::next_offset(std::string_view stream) const {
  const std::lock_guard lock(mutex_);
  const auto* const found = state_->find(stream);
  return found == nullptr ? std::nullopt : std::optional(record_offset(found->next_offset));
}

state_bytes applied_streams::memory_used() const {
  const std::lock_guard lock(mutex_);
  return state_->tables().all.memory();
}

log_jumps applied_streams::jumps() const {
  const std::lock_guard lock(mutex_);
  return state_->breaks().jumps();
}

std::uint64_t applied_streams::shown_id(std::uint64_t stored_id) const {
  const std::lock_guard lock(mutex_);
  return state_->breaks().shown(stored_id);
}

std::tuple<const group_table*, const history_table*, const identity_table*>
applied_streams::single_tables() const {
  const stream_state& state = *state_;
  return {&state.groups(), &state.history(), &state.identities()};
}

std::optional<topic_info> applied_streams::topic_of(std::string_view stream) const {
  const std::lock_guard lock(mutex_);
  const auto* const found = state_->find(stream);
  return found == nullptr ? std::nullopt : std::optional(state_->topic_of(*found));
}

std::optional<topic_info> applied_streams::topic_of(std::uint64_t stream_id) const {
  const std::lock_guard lock(mutex_);
  const break_table& breaks = state_->breaks();
  std::uint64_t id = breaks.stored(stream_id);
  if (id == 0) id = proto::stored_id_of_kept(breaks.head().topic_ids(), stream_id);
  const auto* const found = state_->find(id);
  return found == nullptr ? std::nullopt : std::optional(state_->topic_of(*found));
}

stream_settings applied_streams::settings_for(std::string_view stream) const {
  const std::lock_guard lock(mutex_);
  const auto* const found = state_->find(stream);
  return found == nullptr ? state_->defaults_for(stream) : found->settings();
}

std::optional<std::vector<std::size_t>> applied_streams::changed_since(
    record_offset& position) const {
  const std::lock_guard lock(mutex_);
  const record_offset from = std::exchange(position, state_->applied().next_position);
  if (from < changes_from_) return std::nullopt;
  std::vector<std::size_t> names;
  for (auto it = changes_.rbegin(); it != changes_.rend() && it->first >= from; ++it)
    names.push_back(it->second);
  return names;
}

std::vector<death> applied_streams::deaths_since(log_index& seen) const {
  const std::lock_guard lock(mutex_);
  const log_index after = std::exchange(seen, state_->applied().entry.index);
  if (after < deaths_after_) return {death{}};
  std::vector<death> found;
  for (auto it = deaths_.rbegin(); it != deaths_.rend() && it->first > after; ++it)
    found.push_back(it->second);
  return found;
}

std::vector<segment_info> applied_streams::all_segments(
    const std::vector<segment_info>& of_log) const {
  const auto now = tables();
  std::vector<segment_info> all;
  for (const auto& file : now->files) {
    if (!file->info.cleaned) break;
    if (file->info.file_bytes != 0) all.push_back(as_segment(*file));
  }
  for (segment_info segment : of_log) {
    const std::uint64_t begin = segment.base_offset.value();
    const std::uint64_t end = segment.next_offset.value();
    const std::uint64_t unsaved = end - std::clamp(now->recent.front()->begin, begin, end);
    double dead = unsaved_dead_ * static_cast<double>(unsaved);  // positions
    for (auto i = now->find(begin); i < now->files.size() && now->files[i]->begin < end; ++i) {
      const storage::run_file& file = *now->files[i];
      const double share = file.info.log_bytes == 0
                               ? 1
                               : static_cast<double>(file.dead_bytes()) /
                                     static_cast<double>(file.info.disk_bytes());
      dead +=
          share * static_cast<double>(std::min(end, file.info.end) - std::max(begin, file.begin));
    }
    if (end > begin)
      segment.dead_bytes = static_cast<std::uint64_t>(dead / static_cast<double>(end - begin) *
                                                      static_cast<double>(segment.size_bytes));
    all.push_back(segment);
  }
  return all;
}

std::optional<segment_info> applied_streams::pack_after(record_offset position) const {
  const pack_row pack = with_state([position](const stream_state& state, const auto&) {
    return state.history().object_after(position.value());
  });
  if (!pack) return std::nullopt;
  segment_info segment;
  segment.next_offset = record_offset(pack->end());
  segment.last_timestamp_ms = static_cast<unix_ms>(pack->last_ms());
  return segment;
}

checkpoint applied_streams::take_checkpoint(bool complete, const std::function<void()>& between) {
  std::vector<state_rows> slices;
  std::unique_lock lock(mutex_);
  if (complete) state_->mark_all_changed();
  for (std::uint64_t commands = 0;;) {
    // To catch up, a slice makes up for the commands since the last one, and slices slowly grow.
    state_rows& slice = slices.emplace_back();
    slice.room = k_slice_rows + std::min(2 * commands, 4 * k_slice_rows) + slices.size() / 4;
    state_->take_slice(slice);
    if (!slice.is_full()) break;
    const std::uint64_t before = unsaved_commands_;
    lock.unlock();
    if (between) between();
    lock.lock();
    commands = unsaved_commands_ - before;
  }
  unsaved_.back().info.end = state_->applied().next_position.value();
  checkpoint taken{state_->applied(), state_->take_changes(false),
                   complete,          unsaved_,
                   live_at_deaths_,   unsaved_streams_};
  start_checkpoint(*tables_);
  lock.unlock();
  for (; !slices.empty(); slices.pop_back())
    taken.rows.add_older(std::move(slices.back()));
  return taken;
}

void applied_streams::set_files(table_files files) {
  const std::uint64_t end = files.empty() ? 0 : files.back()->info.end;
  std::shared_ptr<const run_tables> old;  // freed without the lock
  const std::lock_guard lock(mutex_);
  old = tables_;
  auto recent = tables_->recent;
  while (recent.size() > 1 && recent[1]->begin <= end) {
    recent.erase(recent.begin());
    unsaved_dead_ = 0;
  }
  tables_ = std::make_shared<run_tables>(
      run_tables{std::move(files), std::move(recent), old->local_from, old->history});
}

void applied_streams::set_history(std::shared_ptr<const pack_list> packs,
                                  std::uint64_t local_from) {
  std::shared_ptr<const run_tables> old;  // freed without the lock
  const std::lock_guard lock(mutex_);
  old = tables_;
  tables_ = std::make_shared<run_tables>(
      run_tables{old->files, old->recent, local_from, std::move(packs)});
}

void applied_streams::set_saved(const applied_point& saved) {
  const std::lock_guard lock(mutex_);
  saved_ = saved;
}

void applied_streams::edit_usage(
    const std::function<void(const stream_state&, usage_table&, quota_table&)>& edit) {
  const std::lock_guard lock(mutex_);
  edit(*state_, state_->usage(), state_->quotas());
}

bool applied_streams::replace(std::unique_ptr<stream_state> state, table_files files) {
  const auto old = tables();  // freed without the lock, like the old state
  const std::lock_guard lock(mutex_);
  if (state->applied().entry.index < state_->applied().entry.index) return false;
  state_.swap(state);
  adopt_state(std::move(files));
  return true;
}

bool applied_streams::reload(log_index entry,
                             const std::function<std::unique_ptr<stream_state>()>& load,
                             table_files files) {
  const std::lock_guard lock(mutex_);
  if (entry < state_->applied().entry.index) return false;
  state_.reset();
  memory.release_free_memory();
  // An exception would unlock a missing state.
  state_ = [&load]() noexcept { return load(); }();
  CAIRN_CHECK(state_ && state_->applied().entry.index == entry, "another state was loaded");
  adopt_state(std::move(files));
  return true;
}

void applied_streams::adopt_state(table_files files) {
  tell_access();
  renew_settings();
  may_limit_records_ = state_->may_limit_records();
  counted_.reset();
  changes_.clear();
  deaths_.clear();
  deaths_after_ = state_->applied().entry.index;
  changes_from_ = state_->applied().next_position;
  unsaved_dead_ = 0;
  start_checkpoint({std::move(files), {}, tables_->local_from, tables_->history});
}

}  // namespace cairn::actors
