#include "actors/replica/log_store.hpp"

#include "actors/replica/entry_frames.hpp"
#include "actors/streams/stored_entry.hpp"
#include "storage/base/log_line.hpp"
#include "storage/files/retired_file.hpp"
#include "storage/segment/frame.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <utility>

namespace cairn::actors {

namespace {

constexpr term_id k_first_term{1};

// Free space that a write must leave, in eighths of the cleaner's room.
constexpr std::uint64_t k_left_by_ordinary = 10;
constexpr std::uint64_t k_left_by_minor = 7;
constexpr std::uint64_t k_left_by_promise = 6;
constexpr std::uint64_t k_left_by_follower = 4;
constexpr std::uint64_t k_left_by_follower_upkeep = 2;

std::uint64_t left_by(room_use use) {
  if (use == room_use::ordinary) return k_left_by_ordinary;
  if (use == room_use::minor) return k_left_by_minor;
  return use == room_use::promise ? k_left_by_promise : 0;
}

// A follower cannot know what the commands will free. It must write those that a full leader
// accepts, or they are never committed. Nothing is committed without the entries of an election.
std::uint64_t left_by(const std::vector<raft::entry>& entries) {
  std::uint64_t left = 0;
  std::vector<proto::command> write;
  for (const raft::entry& e : entries) {
    if (e.kind != raft::entry_kind::data) continue;
    left = k_left_by_follower_upkeep;
    for (byte_span rest = e.payload.span(); !rest.empty();) {
      if (!proto::next_write(rest, write) || !write[0].is_upkeep()) return k_left_by_follower;
    }
  }
  return left;
}

result<raft::configuration> decode(const shared_bytes& payload, log_index index,
                                   const std::string& directory) {
  auto config = raft::decode_configuration(payload);
  if (config) return config;
  return error{errc::corruption, fmt::format("{}: the configuration of entry {}: {}", directory,
                                             index.value(), config.error().detail)};
}

}  // namespace

member_flags flags_of(const log_store_config& config) {
  return {{config.retention.ms, config.retention.bytes, config.backup_keep,
           config.history.upload_after_ms, config.history.erase_within_ms,
           config.transaction_timeout_max_ms, config.undo_ms, config.backup_keep_days},
          config.flags_given,
          config.history.target != nullptr};
}

std::string vote_text(raft::node_id vote) {
  return vote == raft::k_nobody ? "" : fmt::format("#{}", vote.value());
}

std::optional<raft::node_id> parse_vote(const std::string& text) {
  if (text.empty()) return raft::k_nobody;
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  if (text[0] != '#') return std::nullopt;
  const auto [stopped, failure] = std::from_chars(text.data() + 1, end, number);
  if (failure != std::errc{} || stopped != end || number == 0) return std::nullopt;
  return raft::node_id(number);
}

// --- opening -------------------------------------------------------------------------------------

result<std::unique_ptr<log_store>> log_store::open(storage::env& env, log_store_config config,
                                                   std::shared_ptr<admission_control> admission,
                                                   std::shared_ptr<log_observer> observer,
                                                   storage::recovery_report& report) {
  if (auto made = env.make_directories(config.directory); !made) return made.error();
  auto hard_state = storage::hard_state_file::open(env, config.directory + "/hard_state");
  if (!hard_state) return hard_state.error();
  storage::log_config files = config.log;
  files.recycles &= config.history.erase_within_ms == 0;
  auto log = storage::segmented_log::open(env, config.directory, files, report);
  if (!log) return log.error();
  if ((*log)->last_term() > hard_state->current().term) {
    return error{errc::corruption,
                 fmt::format("{}/hard_state: term {} is lower than the term {} of the last frame",
                             config.directory, hard_state->current().term.value(),
                             (*log)->last_term().value())};
  }
  return std::unique_ptr<log_store>(new log_store(env, std::move(config), std::move(admission),
                                                  std::move(observer), std::move(*hard_state),
                                                  std::move(*log)));
}

log_store::log_store(storage::env& env, log_store_config config,
                     std::shared_ptr<admission_control> admission,
                     std::shared_ptr<log_observer> observer, storage::hard_state_file hard_state,
                     std::unique_ptr<storage::segmented_log> log)
    : env_(env),
      config_(std::move(config)),
      admission_(std::move(admission)),
      observer_(std::move(observer)),
      hard_state_(std::move(hard_state)),
      log_(std::move(log)),
      reader_(log_->reader()) {
  follow_erasure();
  admission_->size_bytes.store(log_->size_bytes(), std::memory_order_relaxed);
  keep_free(k_left_by_follower, 2 * k_left_by_follower);
  measure_room();
}

result<raft::boot_state> log_store::boot_state() const {
  raft::boot_state boot;
  const auto start = log_->start();
  boot.start = {start.index, start.term};
  boot.start_offset = start.next_offset;
  if (!start.configuration.empty()) {
    auto config = decode(start.configuration, start.index, config_.directory);
    if (!config) return config.error();
    boot.start_config = std::move(*config);
  }
  auto runs = log_->term_runs();
  if (!runs) return runs.error();
  for (const auto& run : *runs)
    boot.terms.push_back({run.first, run.term});
  boot.last = log_index(log_->next_index().value() - 1);
  boot.next_offset = log_->next_offset();
  for (const auto& stored : log_->configs()) {
    auto config = decode(stored.payload, stored.index, config_.directory);
    if (!config) return config.error();
    boot.configs.push_back({stored.index, std::move(*config)});
  }
  boot.last_timestamp_ms = log_->last_timestamp_ms();
  // Records that were visible before stay visible.
  if (const auto shown = publisher().published(); shown > boot.start.index) {
    const auto end = publisher().publish(shown);
    if (!end) return end.error();
    boot.committed = shown;
    boot.committed_offset = *end;
  }

  boot.state.term = hard_state_.current().term;
  if (const auto vote = parse_vote(hard_state_.current().voted_for)) {
    boot.state.vote = *vote;
  } else if (!boot.configs.empty()) {
    // A node that ran alone voted for itself, under its name. The first configuration after that
    // has no other voter, see bootstrap().
    boot.state.vote = boot.configs.front().config.voters.front();
  }
  return boot;
}

bool log_store::blank() const {
  return log_->start().configuration.empty() && log_->configs().empty();
}

status log_store::bootstrap(const raft::configuration& config) {
  if (!blank()) {
    return error{errc::already_exists,
                 fmt::format("{}: this log already has a configuration", config_.directory)};
  }
  if (auto s = raft::validate(config); !s) return s;
  if (config.voters.size() != 1 || config.joint()) {
    return error{errc::invalid_argument,
                 fmt::format("a new group must have one voter, not {}", config.voters.size())};
  }
  const term_id term = std::max(hard_state_.current().term, k_first_term);
  // No entry may have a higher term than the hard state.
  if (hard_state_.current().term < term) {
    if (auto s = save_state({term, raft::k_nobody}); !s) return s;
  }
  if (auto s = append_configuration(config, std::max(env_.now_ms(), log_->last_timestamp_ms())); !s)
    return s;
  if (!parse_vote(hard_state_.current().voted_for)) return save_state({term, config.voters[0]});
  return {};
}

status log_store::force_configuration(const raft::configuration& config,
                                      std::span<const append_item> before) {
  if (auto s = save_state({term_id(term().value() + 1), raft::k_nobody}); !s) return s;
  for (const append_item& item : before) {
    const raft::entry e{.index = log_->next_index(),
                        .term = term(),
                        .record_count = item.record_count,
                        .base_offset = log_->next_offset(),
                        .timestamp_ms = log_->last_timestamp_ms(),
                        .payload = item.payload};
    commit_facts facts;
    if (auto s = append({e}, facts); !s) return s;
  }
  return append_configuration(config, log_->last_timestamp_ms());
}

result<raft::configuration> log_store::last_configuration() const {
  const auto& configs = log_->configs();
  if (configs.empty())
    return decode(log_->start().configuration, log_->start().index, config_.directory);
  return decode(configs.back().payload, configs.back().index, config_.directory);
}

status log_store::append_configuration(const raft::configuration& config, unix_ms time_ms) {
  raft::entry e;
  e.index = log_->next_index();
  e.term = term();
  e.kind = raft::entry_kind::config;
  e.base_offset = log_->next_offset();
  e.timestamp_ms = time_ms;
  e.payload = raft::encode(config);
  commit_facts facts;
  if (auto s = append({e}, facts); !s) return s;
  if (auto s = log_->sync(); !s) return fence("sync", s.error());
  return {};
}

// --- writing -------------------------------------------------------------------------------------

status log_store::write(const raft::persist_batch& batch) {
  if (fenced()) return error{errc::io_error, fence_reason_};
  CAIRN_CHECK(batch.ticket >= ticket_, "batch {} after batch {}", batch.ticket.value(),
              ticket_.value());
  if (batch.ticket != ticket_) {
    ticket_ = batch.ticket;
    next_step_ = step::state;
  }
  commit_facts facts;
  const auto begun = env_.monotonic_ns();
  admission_->write_begins(begun);
  auto done = carry_out(batch, facts);
  const auto written = env_.monotonic_ns();
  if (done) {
    done = log_->sync();
    if (!done) done = fence("sync", done.error());
  }
  const auto ended = env_.monotonic_ns();
  admission_->write_ended();
  unmeasured_bytes_ += facts.payload_bytes + facts.frames * storage::frame_stride_bytes(0);
  if (done.code() == errc::disk_full || unmeasured_bytes_ > held_back_bytes()) measure_room();
  if (!done) return done;
  next_step_ = step::sync;
  last_write_ = {begun, written, ended};
  if (facts.frames == 0) return {};
  admission_->size_bytes.store(log_->size_bytes(), std::memory_order_relaxed);
  facts.write_ns = written - begun;
  facts.sync_ns = ended - written;
  observer_->committed(facts);
  return {};
}

status log_store::carry_out(const raft::persist_batch& batch, commit_facts& facts) {
  const auto begin = [this](step s) { return next_step_ == s; };
  if (begin(step::state)) {
    if (batch.state) {
      if (auto s = save_state(*batch.state); !s) return s;
    }
    next_step_ = step::install;
  }
  if (begin(step::install)) {
    if (batch.install) {
      const auto& content = *batch.install;
      auto s = log_->install({.index = content.last.index,
                              .term = content.last.term,
                              .next_offset = content.next_offset,
                              .configuration = raft::encode(content.config),
                              .last_timestamp_ms = content.last_timestamp_ms});
      if (s.code() == errc::disk_full) return s;
      if (!s) return fence("reset of the log", s.error());
    }
    next_step_ = step::truncate;
  }
  if (begin(step::truncate)) {
    if (batch.truncate_from && *batch.truncate_from < log_->next_index()) {
      if (auto s = log_->truncate_suffix(*batch.truncate_from); !s) {
        return fence("truncation", s.error());
      }
    }
    next_step_ = step::append;
  }
  if (begin(step::append)) {
    if (auto s = append(batch.entries, facts); !s) return s;
    next_step_ = step::sync;
  }
  return {};
}

status log_store::save_state(const raft::hard_state& state) {
  auto saved = hard_state_.save({.term = state.term, .voted_for = vote_text(state.vote)});
  return saved ? saved : fence("save of the hard state", saved.error());
}

status log_store::append(const std::vector<raft::entry>& entries, commit_facts& facts) {
  if (entries.empty()) return {};
  std::vector<storage::frame_input> frames(entries.size());
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const raft::entry& from = entries[i];
    if (!storage::is_known_codec(from.codec)) {
      return fence("append",
                   {errc::invalid_argument, fmt::format("entry {} has the unknown codec {}",
                                                        from.index.value(), from.codec)});
    }
    frames[i] = frame_of(from);
    facts.records += positions_in_use(from.record_count);
    facts.payload_bytes += from.payload.size();
  }
  facts.frames = entries.size();
  auto appended = log_->append(frames);
  if (appended.code() == errc::disk_full && left_by(entries) < k_left_by_follower) {
    log_->drop_spares();
    keep_free(left_by(entries), 2 * k_left_by_ordinary);
    appended = log_->append(frames);  // the first call has written nothing
    keep_free(k_left_by_follower, 2 * k_left_by_follower);
  }
  if (appended) return {};
  if (appended.code() == errc::disk_full) return appended.error();
  return fence("append", appended.error());
}

// The cleaner must write a new segment before it can remove an old one, and the same goes for
// checkpoints. On a tiny disk it gets less room.
std::uint64_t log_store::cleaner_room_bytes() const {
  const auto free = env_.free_bytes(config_.directory);
  const auto streams = admission_->stream_counts.get();
  const std::uint64_t spare =
      free ? *free / 8 + (log_->size_bytes() + streams->table_bytes + streams->state_bytes) / 8 : 0;
  return std::min(3 * config_.log.segment_bytes + streams->state_bytes, spare);
}

void log_store::keep_free(std::uint64_t eighths, std::uint64_t ample_eighths) {
  const std::uint64_t eighth = cleaner_room_bytes() / 8;
  log_->keep_free(eighths * eighth, ample_eighths * eighth);
}

// `in_reserve` has a margin, because ordinary writes stop a little before their limit. A follower
// is short of room only later, so that with equal disks the leader refuses first.
void log_store::measure_room() {
  const auto free = env_.free_bytes(config_.directory);
  const std::uint64_t eighth = cleaner_room_bytes() / 8;
  admission_->in_reserve = free && *free < eighth * (k_left_by_ordinary + 1);
  short_of_room_ = free && *free < eighth * k_left_by_minor;
  unmeasured_bytes_ = 0;
}

// A file that is kept for a later segment is of no use to the cleaner, which must write first.
void log_store::leave_spares_to_cleaner() {
  measure_room();
  if (admission_->in_reserve) log_->drop_spares();
}

std::uint64_t log_store::held_back_bytes() const {
  return std::min(config_.log.segment_bytes / 16, 256 * k_kib_bytes);
}

status log_store::reserve(std::uint64_t bytes, room_use use) {
  if (fenced()) return error{errc::io_error, fence_reason_};
  if (use == room_use::frees) {
    leave_spares_to_cleaner();
    if (log_->room_bytes() >= bytes && log_->room_frames() > 0) return {};
  }
  keep_free(left_by(use), 2 * k_left_by_ordinary);
  auto reserved = log_->reserve(bytes + (use == room_use::frees ? 0 : held_back_bytes()));
  keep_free(k_left_by_follower, 2 * k_left_by_follower);
  measure_room();
  // A deletion may fit the room that is left, and then it does not come here.
  if (reserved.code() == errc::disk_full) leave_spares_to_cleaner();
  if (!reserved && log_->fenced()) return fence("reservation of space", reserved.error());
  return reserved;
}

std::uint64_t log_store::room_bytes() const {
  const std::uint64_t bytes = log_->room_bytes();
  return bytes - std::min(bytes, held_back_bytes());
}

// Holds back fewer frames than segmented_log::reserve() provides for these bytes, so that a
// reservation always gives room.
std::uint64_t log_store::room_frames() const {
  if (log_->room_bytes() < held_back_bytes()) return 0;
  const std::uint64_t held =
      std::min(held_back_bytes() / k_kib_bytes + 1, log_->index_bytes() / 64);
  const std::uint64_t frames = log_->room_frames();
  return frames - std::min(frames, held);
}

status log_store::fence(const char* attempted, const error& cause) {
  if (fence_reason_.empty()) {
    fence_reason_ =
        fmt::format("log {} is fenced: a {} failed, so the state on disk is unknown ({})",
                    config_.name, attempted, cause.detail);
    admission_->fence(fence_reason_);
    log_critical(log_component::log)
        .field("log", config_.name)
        .field("code", to_string(cause.code))
        .say(
            "{} failed: {}. The node must stop, because the state of its last writes is unknown. "
            "{}",
            attempted, cause.detail,
            storage::tells_of_missing_file(cause.detail) || log_->is_deleted()
                ? "Check whether its data directory was deleted or renamed."
                : "Acknowledged records are safe. Check the disk (dmesg, smartctl), then start the "
                  "node again.");
  }
  return error{cause.code == errc::disk_full ? errc::io_error : cause.code, fence_reason_};
}

// --- reading -------------------------------------------------------------------------------------

result<std::vector<raft::entry>> read_raft_entries(const storage::log_reader& reader,
                                                   log_index first, log_index last,
                                                   std::uint64_t bytes_max, bool published_only) {
  auto frames = reader.read_entries(
      first, {.bytes_max = bytes_max, .before = last, .published_only = published_only});
  if (!frames) return frames.error();
  std::vector<raft::entry> entries;
  entries.reserve(frames->size());
  for (storage::stored_frame& frame : *frames)
    entries.push_back(entry_of(std::move(frame)));
  return entries;
}

result<std::vector<raft::entry>> log_store::load(log_index first, log_index last,
                                                 std::uint64_t bytes_max) const {
  return read_raft_entries(*reader_, first, last, bytes_max, false);
}

log_range log_store::range() const {
  return {.lowest = std::min(streams_->summary().applied.first_position, reader_->end_offset()),
          .next = reader_->end_offset()};
}

// --- retention and closing -----------------------------------------------------------------------

void log_store::report_trim(const char* attempted, const status& outcome) {
  if (outcome.ok()) return;
  if (log_->fenced()) {
    static_cast<void>(fence(attempted, outcome.error()));
    return;
  }
  log_warning(log_component::log)
      .sparsely()
      .field("log", config_.name)
      .field("code", to_string(outcome.code()))
      .say(
          "{} failed: {}. The node retries; until then, old segments stay on disk. If this "
          "continues, check the disk and the permissions of the data directory.",
          attempted, outcome.error().detail);
}

// Erasure waits while log_recycles() is true, so that is set first and cleared last.
void log_store::follow_erasure() {
  // Reused files would also keep the space that compaction has freed.
  const bool recycles = config_.log.recycles && streams_->settings().erase_within_ms == 0 &&
                        streams_->summary().round == 0;
  if (recycles) streams_->set_log_recycles(true);
  const status changed = log_->set_recycling(recycles);
  report_trim("clearing reused files", changed);
  if (changed) streams_->set_log_recycles(recycles);
}

// Only sealed segments expire or are compressed, and a quiet log fills none. Control entries take
// no position, so the one that expires a segment does not cause the next.
void log_store::seal_by_age(unix_ms log_ms, std::uint64_t retention_ms) {
  constexpr std::uint64_t k_slack_ms = 1000;  // so that tiny ages do not make tiny segments
  if (log_->segment_count() == 0) return;
  const segment_info active = log_->segment_at(log_->segment_count() - 1);
  if (active.sealed || active.next_offset == active.base_offset) return;
  const auto age_ms =
      static_cast<std::uint64_t>(std::max<unix_ms>(log_ms - active.first_timestamp_ms, 0));
  const auto is_past = [age_ms](std::uint64_t limit_ms, std::uint64_t slack_ms) {
    return limit_ms != 0 && age_ms >= limit_ms && age_ms - limit_ms >= slack_ms;
  };
  const bool is_old = is_past(config_.retention.segment_ms, 0);
  // Before that version, one node's flag decides what expires, and no topic is spared.
  if (streams_->summary().rules < proto::k_cluster_version_settings) {
    if (is_old) report_trim("rolling by age", log_->roll());
  } else if (is_old || is_past(retention_ms, k_slack_ms) ||
             is_past(config_.history.compress_after_ms, k_slack_ms)) {
    report_trim("sealing a segment", log_->seal());
  }
}

std::optional<record_offset> log_store::find_expired(const retention_time& now) {
  if (fenced() || admission_->closing()) return std::nullopt;
  const cluster_settings settings = streams_->settings();
  const retention_config keep{config_.retention.segment_ms, settings.retention_bytes,
                              settings.retention_ms};
  seal_by_age(now.log_ms, keep.ms);
  if (fenced() || (keep.ms == 0 && keep.bytes == 0)) return std::nullopt;
  const table_files files = streams_->tables()->files;
  const table_files::cleaned_front& cleaned = files.cleaned();
  if (cleaned.segments + log_->segment_count() == 0) return std::nullopt;
  // Entries written while all clocks were wrong have future timestamps. They expire by log time,
  // which continued from them. Older entries expire by clock time.
  const auto is_old = [&](const segment_info& segment) {
    const unix_ms newest_ms = segment.last_timestamp_ms;
    const unix_ms age_ms = newest_ms > now.settled_ms
                               ? now.log_ms - std::max(newest_ms, now.jumped_to_ms)
                               : now.settled_ms - newest_ms;
    return keep.ms != 0 && now.settled_ms != 0 && age_ms > static_cast<unix_ms>(keep.ms);
  };
  const record_offset published = reader_->end_offset();
  const record_offset lowest = range().lowest;
  record_offset begin = lowest;
  while (const auto pack = streams_->pack_after(begin)) {
    if (!is_old(*pack)) return begin > lowest ? std::optional(begin) : std::nullopt;
    begin = pack->next_offset;
  }
  // The cap is for the disk. It must not take the bucket's records, which lie before the disk's.
  const std::uint64_t cap_bytes = streams_->pack_after({}) ? 0 : keep.bytes;
  std::uint64_t size_bytes = cleaned.file_bytes + log_->size_bytes();
  for (std::size_t i = 0; i < cleaned.tables + log_->segment_count(); ++i) {
    const segment_info segment =
        i < cleaned.tables ? as_segment(*files[i]) : log_->segment_at(i - cleaned.tables);
    if (segment.size_bytes == 0) continue;  // a table without a file
    const bool too_much = cap_bytes != 0 && size_bytes > cap_bytes &&
                          std::max(segment.base_offset, lowest) < streams_->over_cap_below();
    // Spared topics keep segments that have expired.
    const bool expires = too_much || is_old(segment) || segment.next_offset <= lowest;
    if (!segment.sealed || segment.next_offset > published || !expires) break;
    size_bytes -= segment.size_bytes;
    begin = std::max(begin, segment.next_offset);
  }
  return begin > lowest ? std::optional(begin) : std::nullopt;
}

std::optional<log_trimmed> log_store::trim(const trim_log& unused, std::size_t segments_max) {
  unused_ = {std::max(unused_.begin, unused.begin),
             std::max(unused_.first_kept, unused.first_kept)};
  log_->hold_from(log_->segment_count() > segments_max
                      ? std::min(unused_.first_kept, log_->segment_at(segments_max).base_index)
                      : unused_.first_kept);
  if (!fenced()) follow_erasure();
  if (fenced()) return std::nullopt;
  if (log_->active_base_index() <= unused.seal_through && unused.seal_through < log_->next_index())
    report_trim("sealing a segment", log_->seal());
  if (fenced()) return std::nullopt;
  const auto before = log_->first_index();
  const auto lowest_before = log_->lowest_offset();
  report_trim("trimming", log_->trim_prefix(std::min(unused_.begin, reader_->end_offset())));
  if (log_->first_index() != before) leave_spares_to_cleaner();
  admission_->size_bytes.store(log_->size_bytes(), std::memory_order_relaxed);
  if (log_->first_index() == before && log_->lowest_offset() == lowest_before) return std::nullopt;
  const auto start = log_->start();
  return log_trimmed{.start = {start.index, start.term},
                     .start_offset = start.next_offset,
                     .lowest = log_->lowest_offset()};
}

status log_store::close() {
  return log_->close();
}

}  // namespace cairn::actors
