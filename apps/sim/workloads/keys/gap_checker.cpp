#include "apps/sim/workloads/keys/gap_checker.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "actors/state/upkeep/retention_table.hpp"

namespace cairn::sim {
namespace {

/// The settled time and the log's time may differ by this much.
constexpr unix_ms k_age_slack_ms = 250;

std::uint64_t stable_of(const model::stream& s) {
  return std::clamp<std::uint64_t>(s.fates.first_open(), s.lowest, s.records.size());
}

/// The value of each key after these records.
std::map<std::string, std::uint64_t> table_of(const model::stream& s,
                                              std::span<const model_record> records) {
  std::map<std::string, std::uint64_t> table;
  for (const model_record& record : records) {
    const record_fate& fate = s.fates.of(record.offset);
    if (!fate.key || fate.aborted) continue;
    table[*fate.key] = record.value;
    if (fate.tombstone) table.erase(*fate.key);
  }
  return table;
}

/// How many of the offsets [first, end) count for retention, if the stream ends there. A stream
/// that is no longer compacted may still have replaced records.
std::uint64_t held_in(const model::stream& s, std::uint64_t first, std::uint64_t end,
                      bool or_replaced) {
  std::uint64_t held = 0;
  for (std::uint64_t offset = first; offset < end; ++offset) {
    const record_fate& fate = s.fates.of(offset);
    if (fate.is_committed() &&
        (s.settings.compact == 0 ? or_replaced || fate.dead == k_never : !fate.key))
      ++held;
  }
  if (s.settings.compact == 0) return held;
  return held + table_of(s, std::span(s.records).subspan(first, end - first)).size();
}

/// True if its offsets say nothing about how much it holds.
bool needs_count(const model::stream& s) {
  if (s.settings.retention_records == 0) return false;
  return s.settings.compact != 0 ||
         held_in(s, s.lowest, s.records.size(), false) < s.records.size() - s.lowest;
}

/// One entry may begin a round and then delete a stream, whose kept records still pass that round.
void follow_deleted(const actors::removal_table& kept, const raft::entry& e, model& streams) {
  for (auto row = kept.all().rbegin();
       row != kept.all().rend() && row->second->index() == e.index.value(); ++row) {
    for (const v1::KeptStream& s : row->second->streams()) {
      stream_fates& fates = streams.fates_of(s.id());
      stream_fates::offsets to = fates.reached();
      to.compact_to = std::max(to.compact_to, s.compact_to());
      to.purged = std::max(to.purged, s.purged_offset());
      if (to != fates.reached()) fates.advance(to, e.next_offset().value());
    }
  }
}

}  // namespace

std::string gap_checker::foresee(const raft::entry& e) {
  std::string wrong;
  std::vector<proto::command> write;
  byte_span rest = e.payload.span();
  std::uint64_t position = e.base_offset.value();
  const status done = state_.apply(e, applied_, [&] {
    CAIRN_CHECK(proto::next_write(rest, write), "entry {} is malformed", e.index.value());
    model::counting now;
    for (const auto* const s : state_.streams()) {
      if (state_.retention().counts(s->id)) now.streams.insert(s->id);
    }
    const auto* const sent = write[0].as<proto::op::compaction>();
    const append_outcome& outcome = applied_.outcomes.back();
    if (v1::CompactionCommand c; sent != nullptr && outcome.code == errc::none &&
                                 !outcome.replayed && c.ParseFromString(std::string(sent->body)) &&
                                 c.count().before_offset() != 0) {
      now.stream_id = c.count().stream_id();
      now.before_offset = c.count().before_offset();
      wrong += judge_count(c.count());
    }
    model_.foresee(position, std::move(now));
    for (const proto::command& part : write)
      position += part.positions();
  });
  return done ? wrong : done.error().detail;
}

std::string gap_checker::judge_count(const v1::RetentionCount& count) {
  const model::stream& s = *model_.find(count.stream_id());
  if (count.before_offset() <= s.lowest) return {};
  counts_.add("compaction", "counted trims");
  const std::uint64_t end =
      std::max(count.before_offset(), std::min(count.end_offset(), stable_of(s)));
  const std::uint64_t held = held_in(s, count.before_offset(), end, true);
  if (s.settings.retention_records != 0 && held >= s.settings.retention_records) return {};
  return fmt::format("expired early: {} of {} records are left after {}", held,
                     s.settings.retention_records, count.ShortDebugString());
}

std::string gap_checker::apply(const raft::entry& e) {
  const transaction_book& book = model_.transactions();
  if (right_clocks_ && book.hurried_ms() > k_age_slack_ms)
    return fmt::format("a transaction times out {} ms early", book.hurried_ms());
  for (const auto& [name, p] : book.all()) {
    const auto* const t = state_.transactions().find(name);
    if (t == nullptr ? p.epoch < 0
                     : t->row.epoch() == p.epoch && t->is_open() == p.open.has_value())
      continue;
    return fmt::format("entry {}: {} must have epoch {} and be {}, but is {}", e.index.value(),
                       name, p.epoch, p.open ? "open" : "closed",
                       t == nullptr ? "unknown" : t->row.ShortDebugString());
  }
  for (const auto& [name, id] : model_.ids()) {
    if (const std::string wrong = check_stream(id, e); !wrong.empty())
      return fmt::format("entry {}: stream {} {}", e.index.value(), name, wrong);
  }
  follow_deleted(state_.kept(), e, model_);
  return {};
}

std::string gap_checker::check_stream(std::uint64_t id, const raft::entry& e) {
  const model::stream& s = *model_.find(id);
  const auto* const real = state_.find(id);
  if (real == nullptr) return "does not exist";
  if (state_.floor_of(*real).offset > s.lowest) return fmt::format("has lost offset {}", s.lowest);
  if (state_.rules() >= proto::k_cluster_version_undo && !state_.retention().counts(id) &&
      needs_count(s))
    return "counts dead records for its retention";
  std::int64_t committed = -1;
  if (real->cursor_count != 0) {
    for (const cursor_info& one : state_.cursors(*real, std::string(k_transaction_group)))
      committed = static_cast<std::int64_t>(one.offset.value());
  }
  const std::uint64_t stable = std::max(state_.stable_offset(*real), s.lowest);
  if (real->next_offset != s.records.size() || stable != stable_of(s) ||
      committed != model_.transactions().offset_in(id)) {
    return fmt::format("has the next, stable and group's offsets {}, {}, {}, not {}, {}, {}",
                       real->next_offset, stable, committed, s.records.size(), stable_of(s),
                       model_.transactions().offset_in(id));
  }
  const actors::compaction_offsets now = state_.compaction().of(id);
  const stream_fates::offsets to{now.compact_to, now.compacted_offset, now.purged_offset};
  if (to == s.fates.reached()) return {};
  compacted_ms_[id].try_emplace(to.compacted, e.timestamp_ms);
  if (const std::string_view wrong = judge_round(id, to, e); !wrong.empty())
    return fmt::format("{}: to {}, {}, {}", wrong, to.compact_to, to.compacted, to.purged);
  if (to.purged > s.fates.reached().purged) counts_.add("compaction", "purges");
  model_.fates_of(id).advance(to, e.next_offset().value());
  return {};
}

std::string_view gap_checker::judge_round(std::uint64_t id, const stream_fates::offsets& to,
                                          const raft::entry& e) {
  const model::stream& s = *model_.find(id);
  const stream_fates::offsets& from = s.fates.reached();
  if (to.compact_to < from.compact_to || to.compacted < from.compacted || to.purged < from.purged)
    return "takes a round back";
  if (to.purged > to.compacted || to.compacted > to.compact_to || to.compact_to > stable_of(s) ||
      to.purged >= s.records.size())
    return "is compacted or purged too far";
  if (s.configured == e.index) return {};  // the round may have had other settings
  const bool compacts = to.compact_to > from.compact_to;
  const bool purges = to.purged > from.purged;
  if ((compacts || purges) && s.settings.compact == 0) return "is compacted, but has not opted in";
  const auto is_younger = [&](unix_ms since_ms, std::uint64_t age_ms) {
    return right_clocks_ &&
           e.timestamp_ms + k_age_slack_ms < since_ms + static_cast<unix_ms>(age_ms);
  };
  if (compacts && is_younger(s.records[to.compact_to - 1].time_ms, s.settings.compact_lag_ms))
    return "is compacted too early";
  if (purges &&
      is_younger(compacted_ms_[id].lower_bound(to.purged)->second, s.settings.tombstone_ms))
    return "loses its tombstones too early";
  return {};
}

// A node's files may be ahead of its state, so a record may be missing as soon as it is dead.
std::string gap_checker::check_window(const model::stream& s, const window& page,
                                      std::map<std::uint64_t, model_record>& shown) {
  const std::uint64_t open = page.uncommitted ? k_never : s.fates.first_open(page.applied_to);
  for (auto it = std::ranges::lower_bound(s.records, page.from, {}, page.unit);
       it != s.records.end() && (*it).*page.unit < page.to; ++it) {
    const record_fate& fate = s.fates.of(it->offset);
    const auto found = shown.extract((*it).*page.unit);
    std::string wrong;
    if (found.empty()) {
      counts_.add("compaction", "skipped offsets");
      if (fate.dead == k_never && it->offset >= s.lowest) wrong = "skips the live record";
    } else if (found.mapped() != *it) {
      wrong = fmt::format("has a second value, {} for {},", found.mapped().value, it->value);
    } else if (fate.hidden <= page.applied_to) {
      wrong = fate.aborted ? "shows the aborted record" : "shows the removed record";
    } else if (it->offset >= open) {
      wrong = "passes an open transaction";
    }
    if (wrong.empty()) continue;
    return fmt::format("{} at offset {} of {} (position {}, {})", wrong, it->offset, it->stream,
                       it->position, fate.text());
  }
  return {};
}

std::string gap_checker::saw_page(const read_request& asked, const actors::read_outcome& got) {
  const auto& reply = got.as<records_reply>();
  const auto* const one = asked.as<records_query>();
  const window page{one != nullptr ? &model_record::offset : &model_record::position,
                    reply.start.value(), reply.searched_to.value(), got.applied_to.value(),
                    one != nullptr && one->uncommitted};
  std::vector<model_record> records;
  for (const record_frame& frame : reply.frames)
    add_records(records, frame, one != nullptr ? one->stream : frame.stream);
  std::string wrong;
  if (std::ranges::adjacent_find(records, std::greater_equal(), page.unit) != records.end())
    wrong = "is out of order";
  std::map<std::uint64_t, model_record> shown;
  for (const model_record& record : records) {
    if (record.*page.unit >= page.from) shown[record.*page.unit] = record;
  }
  for (const auto& [id, s] : model_.streams()) {
    if (!wrong.empty() || s.records.empty()) continue;
    if (one != nullptr ? id == reply.stream_id
                       : s.records[0].stream.starts_with(asked.as<log_query>()->prefix))
      wrong = check_window(s, page, shown);
  }
  if (wrong.empty() && !shown.empty())
    wrong = fmt::format("has a stray record at {}", shown.begin()->first);
  if (wrong.empty()) return {};
  return fmt::format("the page [{}, {}) of {}, read at position {}, {}", page.from, page.to,
                     one != nullptr ? one->stream : "the log", page.applied_to, wrong);
}

std::string gap_checker::check_states(const actors::log_store& node) {
  for (const auto& [name, id] : model_.ids()) {
    const model::stream& s = *model_.find(id);
    if (s.fates.empty()) continue;
    std::vector<model_record> records;
    for (record_offset next(s.lowest); next.value() < s.records.size();) {
      const read_request asked{records_query{.stream = name, .page = {next}}};
      const actors::read_outcome got = read_at_last(node, asked);
      if (got.code != errc::none || got.as<records_reply>().searched_to <= next)
        return fmt::format("cannot read {} at offset {}: {}", name, next.value(), got.detail);
      if (std::string wrong = saw_page(asked, got); !wrong.empty()) return wrong;
      for (const record_frame& frame : got.as<records_reply>().frames)
        add_records(records, frame, name);
      next = got.as<records_reply>().searched_to;
    }
    std::erase_if(records, [&s](const model_record& record) { return record.offset < s.lowest; });
    if (table_of(s, records) != table_of(s, std::span(s.records).subspan(s.lowest)))
      return fmt::format("its compacted stream {} gives another state than the whole one", name);
  }
  return {};
}

bool gap_checker::has_open() const {
  return !state_.transactions().open().empty();
}

bool gap_checker::is_compacted() const {
  return state_.compaction().round() == state_.compaction().finished_round() &&
         std::ranges::all_of(model_.ids(), [this](const auto& named) {
           const model::stream& s = *model_.find(named.second);
           if (right_clocks_ && s.settings.retention_records != 0 &&
               held_in(s, s.lowest, s.records.size(), false) > s.settings.retention_records)
             return false;
           return !right_clocks_ || s.settings.compact == 0 || s.settings.compact_within_ms == 0 ||
                  s.fates.reached().compacted == s.records.size();
         });
}

std::string gap_checker::text() const {
  std::string lines =
      fmt::format("round {}, finished {}, at {} ms\n", state_.compaction().round(),
                  state_.compaction().finished_round(), state_.applied().timestamp_ms);
  for (const auto& [position, t] : state_.transactions().open())
    lines += t->row.ShortDebugString() + "\n";
  for (const auto& [name, id] : model_.ids()) {
    const model::stream& s = *model_.find(id);
    if (s.fates.empty()) continue;
    const stream_fates::offsets& at = s.fates.reached();
    lines += fmt::format(
        "stream {} {}: [{}, {}) stable {} compact {} to {} compacted {} purged {} round {}\n", id,
        name, s.lowest, s.records.size(), stable_of(s), s.settings.compact, at.compact_to,
        at.compacted, at.purged, state_.compaction().of(id).round);
  }
  return lines;
}

std::string gap_checker::text_of(const actors::log_store& node) const {
  const auto tables = node.streams()->tables();
  std::string lines = fmt::format("  files of round {}, local from {}; stream:offsets@position\n",
                                  node.streams()->files_round(), tables->local_from);
  for (const auto& table : tables->files) {
    if (table->info.run_count == 0) continue;
    lines += fmt::format("    {} [{}, {})", table->path, table->begin, table->info.end);
    std::vector<storage::run> rows;
    if (!table->scan_rows(0, SIZE_MAX, rows)) lines += " damaged";
    for (const storage::run& r : rows) {
      if (const auto* const s = model_.find(r.stream); s == nullptr || s->fates.empty()) continue;
      lines += fmt::format(" {}:{}-{}@{}{}", r.stream, r.offset + r.cut, r.end_offset() - 1,
                           r.position, r.is_gap() ? "(gap)" : "");
    }
    lines += '\n';
  }
  return lines;
}

}  // namespace cairn::sim
