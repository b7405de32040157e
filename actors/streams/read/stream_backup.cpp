// Reads the pages of a backup (proto/backup_page.hpp): the list of streams, their consumers, and
// their runs.
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/rules/kafka_saver.hpp"
#include "actors/state/streams/log_cursor_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "actors/streams/read/chosen_runs.hpp"
#include "actors/streams/read/run_search.hpp"
#include "actors/streams/read/stream_list.hpp"
#include "proto/cairn/v1/cluster_backup.pb.h"
#include "proto/saved_consumers.hpp"
#include "storage/base/invalid.hpp"

#include <charconv>

namespace cairn::actors {
namespace {

using storage::run;

using backup_place = subscription_table::backup_place;

result<backup_place> parse_place(std::string_view text) {
  backup_place place;
  if (text.empty() || text == proto::k_consumers_start || text == proto::k_consumers_without_ranges)
    return place;
  const char* next = text.data();
  const char* const last = next + text.size();
  for (auto* const field : {&place.since, &place.subscription, &place.time_ms, &place.range}) {
    const auto [rest, failure] = std::from_chars(next, last, *field);
    if (failure != std::errc{} || (field == &place.range ? rest != last : rest == last))
      return invalid("consumers: expected 'start', or the place that the previous page names");
    next = std::min(rest, last - 1) + 1;
  }
  return place;
}

/// Without a `place`, it leaves out the ranges.
v1::SavedConsumers save_consumers(const stream_state& state, backup_place* place) {
  const std::uint64_t log_end = state.applied().next_position.value();
  v1::SavedConsumers saved;
  if (place != nullptr && !state.subscriptions().save_ranges(*place, log_end, saved)) {
    saved.set_next(fmt::format("{}-{}-{}-{}", place->since, place->subscription, place->time_ms,
                               place->range));
    return saved;
  }
  for (const auto& [name, s] : state.subscriptions().all()) {
    v1::SubscriptionRow& row = *saved.add_subscriptions() = s->saved();
    row.set_id(s->id);
    if (!s->is_behind()) row.set_position(log_end);
  }
  for (const auto& [name, cursor] : state.log_cursors().all()) {
    v1::LogCursorRow& row = *saved.add_cursors();
    row.set_name(name);
    row.set_position(cursor.position);
    row.set_prefix(cursor.prefix);
  }
  return saved;
}

proto::saved_stream row_of_stream(const stream_state& state, const stream_state::stream& s,
                                  const stream_info& info) {
  proto::saved_stream row{info, s.id, s.durable ? s.durable->last_seq : "", state.cursors(s, {})};
  // A page has no cursor beyond the end. Only committed offsets can be, and they are saved apart.
  for (cursor_info& cursor : row.cursors)
    cursor.offset = std::min(cursor.offset, info.bounds.next);
  return row;
}

void save_open_ranges(const stream_state& state, std::string_view prefix, proto::backup_page& to) {
  const transaction_table& transactions = state.transactions();
  to.has_transactions = transactions.was_used();
  for (const auto& [start, range] : transactions.open_ranges().all()) {
    const stream_state::stream& s = *state.find(start.first);
    if (s.name.starts_with(prefix))
      to.open.push_back(
          {s.id, start.second, range.end, transactions.first_open_position(s.id).value_or(0)});
  }
}

/// Each abort is then either in the page, or in the journal as forgotten.
v1::SavedJournal save_journal(const stream_state& state, proto::backup_page& to) {
  to.begin = to.end = state.applied().next_position.value();
  to.aborted.reserve(state.transactions().aborted().size());
  for (const auto& [start, range] : state.transactions().aborted().all())
    to.aborted.push_back({start.first, start.second, range.end});
  return state.journal().save();
}

/// The journal skips most deleted streams. A restore needs their ends to know that nothing is lost.
v1::SavedJournal save_journal(const applied_streams& streams, proto::backup_page& to) {
  std::vector<removal_table::row_ptr> rows;
  v1::SavedJournal saved = streams.with_state([&](const stream_state& state, const auto&) {
    for (const auto& [number, row] : state.kept().all())
      rows.push_back(row);
    return save_journal(state, to);
  });
  for (const removal_table::row_ptr& row : rows) {
    if (row->kind() != v1::RemovalRow::DELETE && row->kind() != v1::RemovalRow::GONE) continue;
    for (const v1::KeptStream& s : row->streams()) {
      v1::JournalStep::Removal& last = *saved.add_kept();
      last.set_stream_id(s.id());
      last.set_next_offset(s.next_offset());
      last.set_compact_to(s.compact_to());
      last.set_purged_offset(purged_end_before(s));
      last.set_has_forgotten(s.round() != 0);
      *last.mutable_settings() = s.settings();
    }
  }
  return saved;
}

v1::SavedCluster save_cluster_rows(const stream_state& state) {
  v1::SavedCluster saved;
  const access_table& access = state.tables().access;
  saved.set_version(state.rules());
  saved.set_is_used(state.breaks().is_used());
  saved.set_restore_mark(access.restore_mark());
  saved.set_expelled(state.groups().expelled_count());
  saved.set_next_position(state.applied().next_position.value());
  if (state.breaks().head().ByteSizeLong() != 0) *saved.mutable_breaks() = state.breaks().head();
  v1::ClusterRows& rows = *saved.mutable_rows();
  for (const auto& [text, rule] : access.rules())
    rows.add_rules(text);
  for (const auto& [id, token] : access.tokens())
    *rows.add_tokens() = token.saved;
  for (const quota_info& one : state.quotas().list()) {
    v1::Quota& quota = *rows.add_quotas();
    quota.set_prefix(one.prefix);
    quota.set_bytes_max(one.bytes_max);
  }
  for (std::size_t i = 0; i < k_cluster_settings.size(); ++i) {
    const std::optional<std::uint64_t> value = state.set_settings().at(i);
    if (!value) continue;
    v1::ClusterRows::Setting& setting = *rows.add_settings();
    setting.set_name(std::string(k_cluster_settings.at(i).name));
    setting.set_value(*value);
  }
  return saved;
}

/// Finds the ids that a list must look at. A prefix with few streams costs only those, because a
/// merge lists each of its names several times. Valid only under one lock of the state.
class listed_ids {
public:
  listed_ids(const stream_state& state, std::string_view prefix) : state_(state) {
    if (prefix.empty()) return;
    for (auto it = state.streams().lower_bound(prefix);
         it != state.streams().end() && (*it)->name.starts_with(prefix); ++it) {
      if (ids_.size() == k_look_rows) return;
      ids_.push_back((*it)->id);
    }
    std::ranges::sort(ids_);
    has_all_ = true;
  }

  /// As stream_state::first_id_from(), but it may skip streams without the prefix.
  [[nodiscard]] std::uint64_t first_from(std::uint64_t id) const {
    if (!has_all_) return state_.first_id_from(id);
    const auto found = std::ranges::lower_bound(ids_, id);
    return found == ids_.end() ? state_.last_stream_id() + 1 : *found;
  }

private:
  const stream_state& state_;
  std::vector<std::uint64_t> ids_;
  bool has_all_ = false;
};

class page_reader : run_search {
public:
  page_reader(const read_source& source, read_outcome& out)
      : run_search(source.disk, out), streams_(source.streams), log_(source.log) {}

  status answer(const auto& query) {
    proto::backup_page page;
    const status saved = save(query, page);
    if (saved) out_.reply = backup_reply{shared_bytes::from(proto::encode_page(page))};
    return saved;
  }

private:
  // Lists streams by id, so that those created during the backup come at the end. The consumers
  // are read together with the last streams, so both are of one position.
  status save(const saved_streams_query& query, proto::backup_page& page) {
    const std::string_view asked = query.consumers;
    if (asked == proto::k_consumers_journal) {
      proto::attach(page, save_journal(streams_, page));
      return {};
    }
    if (asked == proto::k_consumers_cluster) {
      proto::attach(page, streams_.with_state([](const stream_state& state, const auto&) {
        return save_cluster_rows(state);
      }));
      return {};
    }
    auto place = parse_place(asked);
    if (!place) return place.error();
    std::optional<v1::SavedConsumers> consumers;
    kafka_saver kafka;
    std::uint64_t id = query.from;
    std::vector<stream_view> views;
    std::vector<std::uint64_t> bytes_max;  // a backup compares its size with what is stored
    const auto has_room = [&] { return bytes_ < bytes_max_ && views.size() < rows_max_; };
    for (int look = 0; look == 0 || (look < 1024 && page.next_id != 0 && has_room()); ++look) {
      streams_.with_state([&](const stream_state& state, const auto& tables) {
        page.end = state.applied().next_position.value();
        if (look == 0) page.begin = page.end;
        page.time_ms = state.applied().timestamp_ms;
        page.last_stream_id = state.last_stream_id();
        page.streams_max = state.streams_max();
        if (id == 0) page.defaults.assign(state.defaults().begin(), state.defaults().end());
        const listed_ids ids(state, look == 0 ? std::string_view(query.prefix) : "");
        id = ids.first_from(id);
        for (std::size_t i = 0;
             i < search_budget(k_look_rows) && id <= page.last_stream_id && has_room();
             ++i, id = ids.first_from(id + 1)) {
          const auto* const s = state.find(id);
          CAIRN_CHECK(s != nullptr, "the listed stream {} has no row", id);
          if (!is_saved(*s, query.prefix)) continue;
          views.push_back(view_of(state, *s, tables));
          page.streams.push_back(row_of_stream(state, *s, views.back().info));
          save_mark(state, id, page);
          bytes_max.push_back(state.compaction().stored_bytes(id).value_or(UINT64_MAX));
          bytes_ += proto::saved_bytes(page.streams.back()) + kafka.add(state.tables(), *s);
        }
        page.next_id = id > page.last_stream_id ? 0 : id;
        page.cleaned_to = state.subscriptions().all().size() + state.log_cursors().all().size();
        if (page.next_id == 0) save_open_ranges(state, query.prefix, page);
        if (page.next_id != 0 || asked.empty()) return;
        consumers =
            save_consumers(state, asked == proto::k_consumers_without_ranges ? nullptr : &*place);
      });
    }
    // Earlier releases expect one message, and skip the fields that they do not know.
    std::string attached = kafka.saved().SerializeAsString();
    if (consumers) consumers->AppendToString(&attached);
    if (consumers || !attached.empty())
      page.runs.push_back({.bytes = shared_bytes::from(std::move(attached))});
    if (auto found = find_all_lowest(views, query.bucket); !found) return found;
    for (std::size_t i = 0; i < views.size(); ++i) {
      static_cast<stream_info&>(page.streams[i]) = std::move(views[i].info);
      page.streams[i].bytes = std::min(page.streams[i].bytes, bytes_max[i]);
    }
    return {};
  }

  // A page has whole appends, even if their pieces lie in several tables.
  status save(const saved_runs_query& query, proto::backup_page& page) {
    if (auto saved = save_runs(query, page); !saved) return saved;
    std::uint64_t end = 0;
    for (const proto::saved_run& r : page.runs) {
      if (!r.is_gap()) end = std::min(query.to, r.position + r.count + r.rest_count);
    }
    while (page.end < end) {
      proto::backup_page more;
      bytes_ = 0;
      if (auto saved = save_runs({query.prefix, page.end, end, query.bucket}, more); !saved)
        return saved;
      if (more.end <= page.end) break;
      page.end = more.end;
      page.cleaned_to = std::max(page.cleaned_to, more.cleaned_to);
      std::ranges::move(more.runs, std::back_inserter(page.runs));
      std::ranges::copy(more.marks, std::back_inserter(page.marks));
    }
    proto::join_pieces(page.runs);
    return {};
  }

  // Includes dead runs that are still on disk, because a restore to an earlier time needs them.
  status save_runs(const saved_runs_query& query, proto::backup_page& page) {
    const auto [applied, held, round, is_stale] =
        streams_.with_state([this](const stream_state& state, const auto& now) {
          return std::tuple(state.applied(), now, state.compaction().finished_round(),
                            streams_.is_stale(state));
        });
    if (is_stale)
      return error{errc::unavailable, "this node is replacing its files; try another node"};
    page.begin = query.from;
    page.end = std::min(query.to, applied.next_position.value());
    const std::uint64_t from = std::max(page.begin, applied.kept_below.value());
    const std::uint64_t first = applied.expired_below.value();
    const table_view tables(*held);
    const std::size_t table = tables.number_of(from);
    if (query.bucket == bucket_use::none && table < tables.pack_count()) {
      page.next_id = page.cleaned_to = page.end = tables.end_of(tables.pack_count() - 1, page.end);
      page.time_ms = applied.timestamp_ms;
      return {};
    }
    page.end = tables.end_of(table, page.end);
    chosen_runs chosen;
    if (auto found = choose(tables, table, from, first, query.prefix, chosen, page); !found)
      return found;
    if (is_overtaken(streams_, tables.cleaned(table).get(), from, round)) {
      page = {};
      bytes_ = 0;
      return save_runs(query, page);
    }
    if (first > page.begin) page.cleaned_to = std::min(first, page.end);
    if (tables.cleaned(table)) page.cleaned_to = page.end;
    // The start of the log takes events of any age with it. So does a lost pack, and the state
    // does not know where that was.
    const bool lacks_any = first > page.begin || (table < tables.pack_count() && has_lost_packs());
    page.next_id = page.cleaned_to;
    page.time_ms = std::max<unix_ms>(lacks_any ? applied.timestamp_ms : events_expired_ms(), 1);
    std::vector<shared_bytes> bytes;
    const status read = read_in_steps(tables, table, chosen.stored(), bytes);
    if (!read) out_.last_position = record_offset(chosen.stored()[bytes.size()].position);
    chosen.fill(bytes, page);
    return read;
  }

  /// Reads local tables in small steps, so that appends wait less. Reads packs at once, to save
  /// requests to the bucket.
  status read_in_steps(const table_view& tables, std::size_t table, std::span<const run> runs,
                       std::vector<shared_bytes>& to) const {
    if (table < tables.pack_count()) return tables.read(log_, table, runs, false, to);
    while (!runs.empty()) {
      std::size_t count = 0;
      for (std::uint64_t size = 0; count < runs.size() && size < storage::k_background_step_bytes;)
        size += runs[count++].size;
      if (auto read = tables.read(log_, table, runs.first(count), false, to); !read) return read;
      runs = runs.subspan(count);
    }
    return {};
  }

  /// May lower the page's end. Dead runs below `first` are left out.
  status choose(const table_view& tables, std::size_t table, std::uint64_t from,
                std::uint64_t first, std::string_view prefix, chosen_runs& chosen,
                proto::backup_page& page) {
    if (auto found = scan_rows(tables, table, from, rows_max_); !found) return found;
    if (runs_.size() == rows_max_) page.end = std::min(page.end, runs_.back().position);
    bool has_gaps = false;
    const auto take = [&](std::span<const run> rows) {
      for (; !rows.empty(); rows = rows.subspan(std::min(rows.size(), k_look_rows))) {
        streams_.with_state([&](const stream_state& state, const auto&) {
          has_gaps = state.compaction().any_may_have_gaps();
          for (const run& r : rows.first(std::min(rows.size(), k_look_rows))) {
            if (bytes_ >= bytes_max_) page.end = std::min(page.end, r.position);
            if (r.first_position() >= page.end) continue;
            if (r.position < first && !liveness(state).kept(r).needs_row()) continue;
            if (const auto* const s = state.find(r.stream); s == nullptr || is_saved(*s, prefix))
              bytes_ += chosen.add(state, r, page);
          }
        });
      }
    };
    take(runs_);
    // A later gap row may begin in this page. The next page may come from a node without that row.
    const auto file = has_gaps ? tables.cleaned(table) : nullptr;
    std::vector<run> later;
    for (const auto* rows = &runs_; file && rows->size() == rows_max_; rows = &later) {
      const std::uint64_t next = rows->back().end_position();
      if (table >= tables.pack_count() && next >= page.end + file->info.gap_span) break;
      later.clear();
      if (auto found = tables.scan_rows(table, next, rows_max_, later); !found) return found;
      take(later);
    }
    return {};
  }

  // One after the other, the searches in packs could take longer than those packs are kept.
  status find_all_lowest(std::vector<stream_view>& views, bucket_use bucket) {
    status outcome;
    if (disk_ != disk_use::bucket || bucket == bucket_use::none || views.empty()) {
      for (std::size_t i = 0; i < views.size() && outcome; ++i)
        outcome = bucket == bucket_use::none ? estimate_lowest(views[i]) : find_lowest(views[i]);
      return outcome;
    }
    std::atomic<bool> failed = false;
    table_view(*views[0].tables).in_parallel(views.size(), [&](std::size_t i) {
      if (failed) return;
      read_outcome own;
      const status found = run_search(disk_, own).find_lowest(views[i]);
      if (found || failed.exchange(true)) return;
      outcome = found;
      out_.last_position = own.last_position;
    });
    return outcome;
  }

  [[nodiscard]] bool has_lost_packs() const {
    return streams_.with_state(
        [](const stream_state& state, const auto&) { return state.history().has_lost_packs(); });
  }

  /// Events that are newer than this have not expired, if they are in the range of `runs_`.
  [[nodiscard]] unix_ms events_expired_ms() const {
    const auto [now_ms, floor] = streams_.with_state([](const stream_state& state, const auto&) {
      return std::pair(state.applied().timestamp_ms, state.floor_of_events());
    });
    if (floor.bytes == 0) return static_cast<unix_ms>(floor.time_ms);
    const auto oldest = std::ranges::find_if(runs_, [kept = floor](const run& r) {
      return r.stream == storage::k_event_stream && liveness::of(r, kept);
    });
    return oldest == runs_.end() ? now_ms : static_cast<unix_ms>(oldest->time_ms);
  }

  [[nodiscard]] static bool is_saved(const stream_state::stream& s, std::string_view prefix) {
    return s.name.starts_with(prefix) && !s.name.starts_with('_');
  }

  const applied_streams& streams_;
  const storage::log_reader& log_;
  const std::size_t rows_max_ = search_budget(proto::k_page_rows, 2);  // the last may be left over
  const std::uint64_t bytes_max_ = search_budget(proto::k_page_bytes);
};

}  // namespace

status answer_query(const read_source& source, const saved_streams_query& query,
                    read_outcome& out) {
  return page_reader(source, out).answer(query);
}

status answer_query(const read_source& source, const saved_runs_query& query, read_outcome& out) {
  return page_reader(source, out).answer(query);
}

}  // namespace cairn::actors
