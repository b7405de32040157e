// Applies entries and their appends.
#include "actors/state/stream_state.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_rules.hpp"
#include "actors/state/streams/log_cursor_table.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "proto/first_release_append.hpp"
#include "proto/record_codec.hpp"
#include "proto/record_pieces.hpp"
#include "storage/base/planted_bug.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

constexpr std::size_t k_cached_streams = 1024;  // so few stay in the processor's cache
constexpr std::size_t k_prefetched = 64;

bool lacks_a_key(byte_span records) {
  proto::batch_reader reader(records);
  for (proto::record_view record; reader.next(record);) {
    if (!record.key) return true;
  }
  return false;
}

/// Why a stream with these settings does not take the records; nothing if it does.
std::optional<append_outcome> refuse_records(const stream_settings& settings,
                                             const proto::command& part) {
  const byte_span records = part.body().records;
  const std::uint64_t limit = settings.max_record_bytes;
  if (limit != 0 && records.size() > limit && proto::largest_record_bytes(records) > limit) {
    return append_outcome{.code = errc::too_large,
                          .detail = fmt::format("stream '{}' accepts records of at most {} bytes",
                                                part.stream, limit)};
  }
  if (settings.compact == 0 || (!part.durable && !lacks_a_key(records))) return std::nullopt;
  return append_outcome{
      .code = errc::invalid_argument,
      .detail = part.durable
                    ? fmt::format("stream '{}' cannot have a content type: the defaults of its "
                                  "prefix set compact",
                                  part.stream)
                    : fmt::format("stream '{}' has the setting compact, so each record needs a "
                                  "key. Over HTTP, send the header Cairn-Key, or \"key\" in a "
                                  "batch of the type application/vnd.cairn.records+json",
                                  part.stream)};
}

/// Fills in what is known only when no further write can join a run.
void finish_runs(byte_span payload, std::span<storage::run> runs) {
  for (storage::run& r : runs)
    r.checksum = checksum32(payload.subspan(r.at, r.size));
  for (; runs.size() > 1; runs = runs.first(runs.size() - 1)) {
    storage::run& piece = runs.back();
    if (piece.previous_rest == 0) continue;
    storage::run& before = runs[runs.size() - 2];
    CAIRN_CHECK(before.stream == piece.stream && before.at + before.size == piece.at,
                "the piece at position {} does not continue its append", piece.position);
    before.rest_bytes = piece.previous_rest = piece.size + piece.rest_bytes;
    before.rest_count = piece.count + piece.rest_count;
  }
}

}  // namespace

std::size_t stream_state::by_name::hash(std::string_view name) {
  // Seed with an address, which differs between processes, so that clients cannot prepare colliding
  // names.
  return checksum64(as_byte_span(name), reinterpret_cast<std::uintptr_t>(&k_default_stream));
}

stream_state::stream_state(const identity_limits& limits)
    : identities_(limits),
      subscriptions_(std::make_unique<subscription_table>(*this)),
      log_cursors_(std::make_unique<log_cursor_table>()),
      topics_(std::make_unique<topic_table>()),
      groups_(std::make_unique<group_table>()),
      journal_(std::make_unique<journal_table>(*this)),
      transactions_(std::make_unique<transaction_table>(*this, *groups_, *journal_)),
      history_(std::make_unique<history_table>()),
      compaction_(std::make_unique<compaction_table>(*this, *topics_, *transactions_, *history_)) {
  create(k_default_stream, {});
}

stream_state::~stream_state() = default;

stream_state::stream* stream_state::lookup(std::string_view name) const {
  return by_name_.find(name);
}

stream_state::stream* stream_state::lookup(std::uint64_t id) const {
  const auto* const found = by_id_.find(id);
  return found == nullptr ? nullptr : found->get();
}

// Among a million streams, a lookup waits for the memory three times. Parsing twice costs less.
std::size_t stream_state::prefetch(byte_span writes) {
  if (by_name_.size() <= k_cached_streams) return 0;
  std::array<std::size_t, k_prefetched> hashes{};
  std::size_t count = 0;
  while (count < hashes.size() && !writes.empty() && proto::next_write(writes, write_)) {
    for (std::size_t i = 0; i < write_.size() && count < hashes.size(); ++i)
      hashes[count++] = by_name::hash(write_[i].stream);
  }
  for (const std::size_t hash : std::span(hashes).first(count))
    by_name_.prefetch(hash);
  return writes.size();
}

std::uint64_t stream_state::stable_offset(const stream& s) const {
  const auto open = transactions_->open_ranges().next(s.id);
  return open ? std::max(open->first, floor_of(s).offset) : s.next_offset;
}

void stream_state::touch(stream& s) {
  if (!std::exchange(s.changed, true)) changed_streams_.push_back(s.id);
}

stream_state::stream& stream_state::create(std::string_view name, const stream_settings& settings,
                                           subject_id owner) {
  stream& s = *(by_id_[++last_stream_id_] = std::make_unique<stream>());
  s.name = name;
  s.id = last_stream_id_;
  s.created_ms = applied_.timestamp_ms;
  stream_owners_.set(s.id, owner);
  by_name_.insert(&s);
  ordered_.insert(&s);
  touch(s);
  configure(s, settings);
  return s;
}

append_outcome stream_state::too_many_streams() const {
  return {
      .code = errc::too_many_streams,
      .detail = fmt::format(
          "the cluster allows {} streams; delete some, or raise streams_max with PUT /v1/limits",
          streams_max_)};
}

std::optional<append_outcome> stream_state::refuse_streams(std::uint64_t more,
                                                           std::uint64_t used) const {
  if (more > 0 && used + more > streams_max_) return too_many_streams();
  return over_share(stream_owners_.shares(), write_[0].subject, more, by_id_.size() + held_.size(),
                    streams_max_);
}

status stream_state::apply(const raft::entry& e, applied_entry& out,
                           const std::function<void()>& after_write) {
  const auto unreadable = [&e] {
    return error{
        errc::unsupported,
        fmt::format("cannot apply entry {}: another version of Cairn wrote it", e.index.value())};
  };
  // An entry probably goes to many streams if the last one did.
  std::size_t unfetched_bytes = out.runs.size() > 1 ? e.payload.size() : 0;
  out.outcomes.clear();
  out.runs.clear();
  out.changed.clear();
  out.void_bytes = 0;
  out.may_expire = false;
  if (applied_.entry.index == log_index{}) lookup(k_default_stream)->created_ms = e.timestamp_ms;
  if (e.term != applied_.entry.term) term_start_ms_ = e.timestamp_ms;
  constexpr unix_ms k_leap_ms = unix_ms{2} * 86'400'000;
  if (rules_ >= proto::k_cluster_version_safeguards &&
      e.timestamp_ms - applied_.timestamp_ms > k_leap_ms)
    leapt_to_ms_ = e.timestamp_ms;
  applied_ = {e.position(), e.next_offset(), e.timestamp_ms, applied_.first_position,
              applied_.dead_below};
  journal_->begin_write(e.base_offset.value());
  identities_.forget_old(e.timestamp_ms, leapt_to_ms_);
  steps_.advance(e.timestamp_ms);
  if (e.kind == raft::entry_kind::control) {
    const auto control = decode_control(e);
    if (!control) return unreadable();
    follow(*control);
  }

  context at{e, out, e.base_offset.value()};
  for (byte_span rest = e.payload.span(); e.kind == raft::entry_kind::data && !rest.empty();) {
    if (rest.size() <= unfetched_bytes) unfetched_bytes = prefetch(rest);
    at.bytes = rest;
    if (!proto::next_write(rest, write_)) return unreadable();
    at.bytes = at.bytes.first(at.bytes.size() - rest.size());
    const bool appends = write_[0].is<proto::op::append>();
    const std::size_t runs_before = out.runs.size();
    journal_->begin_write(at.position);
    append_outcome& outcome =
        out.outcomes.emplace_back(appends ? append(at) : manage(write_[0], at));
    if (outcome.index == log_index{}) outcome.index = e.index;
    const bool imported = write_[0].is<proto::op::restore>() && out.runs.size() > runs_before;
    if (!imported && (!appends || outcome.code != errc::none || outcome.replayed))
      out.void_bytes += at.bytes.size();
    for (const proto::command& part : write_)
      at.position += part.positions();
    if (write_.size() > 1 && outcome.code == errc::none && !outcome.replayed)
      journal_->appended(at.position);
    if (!transactions_->open().empty() && !out.runs.empty())
      journal_->runs_end_at(out.runs.back().end_position());
    if (after_write) after_write();
  }
  journal_->end_step();
  if (at.position != e.next_offset().value()) return unreadable();
  const record_offset was_dead_below =
      std::exchange(applied_.dead_below, topics_->dead_below(applied_.first_position));
  CAIRN_CHECK(applied_.dead_below >= was_dead_below, "entry {} revives records", e.index.value());
  finish_runs(e.payload.span(), out.runs);
  if (out.runs.empty()) out.void_bytes = e.size_bytes();
  return {};
}

std::optional<append_outcome> stream_state::judge_identity(
    std::span<const proto::command> write) const {
  if (!write[0].identity || planted(53)) return std::nullopt;
  if (write[0].identity->batch) {
    const stream* const s = find(write[0].stream);
    if (s == nullptr || s->importing) return std::nullopt;  // check_append() refuses it
    return identities_.judge_batch(write, s->id, s->next_offset == 0);
  }
  std::uint64_t oldest_id = 0;
  for (const proto::command& part : write) {
    const stream* const s = find(part.stream);
    if (s != nullptr && (oldest_id == 0 || s->id < oldest_id)) oldest_id = s->id;
  }
  return identities_.judge(write, oldest_id);
}

// The transaction first, then the identity, then the leases, then existence, then the condition.
append_outcome stream_state::append(const context& at) {
  if (!write_[0].acks.empty()) last_error_entry_ = at.entry.index;
  targets_.clear();
  for (std::span<const proto::command> rest = write_; !rest.empty();) {
    const auto parts = rest.first(std::min(rest.size(), k_prefetched));
    rest = rest.subspan(parts.size());
    if (parts.size() > 1) {
      std::array<std::size_t, k_prefetched> hashes{};
      std::ranges::transform(parts, hashes.begin(), by_name::hash, &proto::command::stream);
      for (const std::size_t hash : std::span(hashes).first(parts.size()))
        by_name_.prefetch(hash);
    }
    for (const proto::command& part : parts)
      targets_.push_back(lookup(part.stream));
  }
  if (write_[0].durable) return write_durable(at);
  if (!write_[0].transaction.empty()) {
    if (auto refused = refuse_in_transaction(*this, write_[0])) return *std::move(refused);
  }
  const bool migrated = write_[0].identity && proto::is_first_release_append(at.bytes);
  if (auto known = migrated ? std::nullopt : judge_identity(write_))
    return first_release_receipt(write_, *known).value_or(*known);
  const std::string_view acks = write_[0].acks;
  if (auto refused = acks.empty() || planted(70) ? std::nullopt : refuse_acks(acks))
    return *std::move(refused);
  append_outcome outcome = check_append();
  if (!acks.empty() && outcome.code == errc::none) outcome.answer = apply_consumer(acks, at).answer;
  outcome.timestamp_ms = at.entry.timestamp_ms;
  outcome.term = at.entry.term;
  outcome.index = at.entry.index;
  outcome.position = record_offset(at.position);
  std::uint64_t position = at.position;
  for (std::size_t i = 0; i < write_.size() && outcome.code == errc::none; ++i) {
    const proto::command& part = write_[i];
    stream*& s = targets_[i];
    if (s == nullptr && i > 0) s = lookup(part.stream);  // never create a name twice
    if (s == nullptr && part.body().count > 0)
      s = &create(part.stream, defaults_for(part.stream), write_[0].subject);
    (i == 0 ? outcome.offset : outcome.other_offsets.emplace_back()) =
        record_offset(s == nullptr ? 0 : s->next_offset);
    if (part.body().count > 0) store(*s, part, position, at);
    position += part.positions();
  }
  const bool missed = outcome.code == errc::expected_offset_missed;
  if (write_[0].identity &&
      (outcome.code == errc::none || (missed && !write_[0].forgets_refusal))) {
    std::uint64_t newest_id = 0;
    for (const stream* s : targets_)
      newest_id = std::max(newest_id, s == nullptr ? 0 : s->id);
    identities_.remember(write_, targets_[0] == nullptr ? 0 : newest_id, outcome);
  }
  if (migrated) identities_.forget_like_first_release();
  return outcome;
}

append_outcome stream_state::check_append() {
  std::uint64_t created = 0;
  for (std::uint32_t i = 0; i < write_.size(); ++i) {
    const proto::command& part = write_[i];
    const stream* const s = targets_[i];
    if (s == nullptr && part.body().count > 0) {
      if (!part.may_create)
        return {.code = errc::not_found,
                .detail = fmt::format("stream '{}' does not exist; {}", part.stream,
                                      first_partition_of(part.stream) == part.stream
                                          ? "create it first"
                                          : "only a Kafka client can add partitions"),
                .part = i};
      ++created;
    }
    if (s != nullptr && s->importing)
      return {.code = errc::unavailable,
              .detail = fmt::format("stream '{}' is being restored", s->name),
              .part = i};
    if (auto refused = s != nullptr && s->durable ? check_native(*s, part) : std::nullopt) {
      refused->part = i;
      return *std::move(refused);
    }
    const record_offset next(s == nullptr ? 0 : s->next_offset);
    if (part.expected && *part.expected != next &&
        !(planted(62) && part.expected->next() == next)) {
      return {.code = errc::expected_offset_missed,
              .detail = fmt::format("expected offset {}, but the next offset is {}",
                                    part.expected->value(), next.value()),
              .offset = next,
              .part = i};
    }
    if (s != nullptr && !s->limited) continue;
    if (auto refused =
            refuse_records(s == nullptr ? defaults_for(part.stream) : s->settings(), part)) {
      refused->part = i;
      return *std::move(refused);
    }
  }
  if (const stream* const s = targets_[0]; s != nullptr && !write_[0].transaction.empty()) {
    if (auto why = transactions_->refuse_batch(write_[0].transaction, s->id, s->next_offset))
      return {.code = errc::overloaded, .detail = *std::move(why)};
  }
  if (auto refused = refuse_streams(created, by_id_.size())) return *std::move(refused);
  if (std::ranges::any_of(write_, &proto::command::stripped)) {
    return {.code = errc::unavailable, .detail = "the stream changed during the append; try again"};
  }
  return {.count = write_[0].body().count};
}

bool stream_state::is_futile(std::span<const proto::command> write) const {
  const auto known = judge_identity(write);
  if (known && first_release_receipt(write, *known)) return false;  // only its records tell
  // Entries that are not applied yet may fill a gap, or make room.
  if (known && known->code != errc::sequence_gap && known->code != errc::overloaded) return true;
  return std::ranges::any_of(write, [this](const proto::command& part) {
    const stream* const s = part.expected ? find(part.stream) : nullptr;
    return s != nullptr && part.expected->value() < s->next_offset;
  });
}

storage::run& stream_state::add_run(byte_span bytes, std::uint64_t position, const context& at) {
  return at.out.runs.emplace_back(
      storage::run{.stream = storage::k_event_stream,
                   .count = 1,
                   .position = position,
                   .time_ms = static_cast<std::uint64_t>(at.entry.timestamp_ms),
                   .term = at.entry.term.value(),
                   .index = at.entry.index.value(),
                   .at = static_cast<std::uint64_t>(bytes.data() - at.entry.payload.data()),
                   .size = bytes.size()});
}

// The pieces have exactly the bytes of the whole run, so a stream's size does not depend on cuts.
void stream_state::cut_run(stream& s, byte_span records, std::uint64_t count, const context& at) {
  // The entry has left the cache during its sync, and a walk would wait for each record in turn.
  const bool are_small = records.size() < count * 2048;
  for (;;) {
    if (are_small && records.size() > storage::k_piece_bytes) {
      for (std::size_t i = 0; i < storage::k_piece_bytes; i += 64)
        __builtin_prefetch(&records[i], 0, 2);
    }
    storage::run& r = at.out.runs.back();
    auto front =
        rules_ < proto::k_cluster_version_pieces
            ? std::nullopt
            : proto::end_of_piece(records, r.size - records.size(), storage::k_piece_bytes);
    if (front && front->count >= count) front.reset();  // malformed; its readers report it
    r.producer_ms = index_times(s, front ? records.first(front->size) : records,
                                r.end_offset() - count, static_cast<unix_ms>(r.time_ms));
    if (!front) return;
    records = records.subspan(front->size);
    count -= front->count;
    r.size -= records.size();
    r.count -= count;
    storage::run rest = r;
    rest.offset = r.end_offset();
    rest.count = count;
    rest.position = r.end_position();
    rest.previous = std::exchange(s.last_position, rest.position);
    rest.bytes_before = r.end_bytes();
    rest.at += r.size;
    rest.size = rest.previous_rest = records.size();
    at.out.runs.push_back(rest);
  }
}

void stream_state::store(stream& s, const proto::command& part, std::uint64_t position,
                         const context& at) {
  if (part.names_producer && part.identity) {
    const auto sequence = proto::sequence_after(part.identity->seq, part.body().count - 1);
    producers_.wrote(s.id, {part.producer_id, static_cast<std::int32_t>(part.identity->epoch),
                            static_cast<std::int32_t>(sequence), at.entry.timestamp_ms});
  }
  storage::run* last = at.out.runs.empty() ? nullptr : &at.out.runs.back();
  // A joined run includes this write's header, and would keep the error texts of its acks.
  if (!part.acks.empty() && rules_ >= proto::k_cluster_version_settings) last = nullptr;
  // An abort removes whole runs, so a batch of a transaction joins neither of its neighbours.
  if (!part.transaction.empty() && part.identity) {
    const std::uint32_t count = part.body().count;
    transactions_->wrote(
        part.transaction, s.id, {s.next_offset, s.next_offset + count}, position,
        static_cast<std::int32_t>(proto::sequence_after(part.identity->seq, count - 1)));
    last = nullptr;
  } else if (last != nullptr && last->stream == s.id &&
             transactions_->open_ranges().contains(s.id, last->offset)) {
    last = nullptr;
  }
  if (last != nullptr && last->stream == s.id && last->position + last->count == position) {
    last->count += part.body().count;
    last->size = static_cast<std::uint64_t>(part.body().records.data() - at.entry.payload.data()) +
                 part.body().records.size() - last->at;
  } else {
    last = &add_run(part.body().records, position, at);
    last->stream = s.id;
    last->offset = s.next_offset + (planted(64) && s.next_offset % 50 == 7 ? 1 : 0);
    last->count = part.body().count;
    last->previous = std::exchange(s.last_position, position);
    last->bytes_before = s.total_bytes;
    at.out.changed.push_back(std::hash<std::string_view>{}(s.name));
  }
  subscriptions_->stored(s.name, position, part.body().count, at.out.changed);
  if (s.limited) watch_size(s, last->end_bytes());
  s.next_offset += part.body().count;
  s.total_bytes = last->bytes_before + last->size;
  cut_run(s, part.body().records, part.body().count, at);
  s.last_append_ms = at.entry.timestamp_ms;
  if (s.limited) at.out.may_expire = true;
  if (s.settings().compact != 0) compaction_->stored(s.id, part.body().records, part.body().count);
  watch_age(s);
  touch(s);
}

}  // namespace cairn::actors
