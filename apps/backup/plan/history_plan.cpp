// The list of streams has no ends, so a first pass over the packs' tables finds them. A second pass
// turns the packs into the pages of a backup.
#include "apps/backup/plan/history_plan.hpp"

#include "actors/history/catalog.hpp"
#include "actors/streams/files/pack_reader.hpp"
#include "actors/streams/read/stream_list.hpp"
#include "apps/backup/plan/verdict.hpp"
#include "apps/backup/plan/whole_point.hpp"
#include "proto/breaks.hpp"
#include "proto/lost_records.hpp"
#include "storage/files/posix_env.hpp"

namespace cairn::backup {
namespace {

using storage::run;

constexpr std::string_view k_replaced_by_lost =
    "a transaction may lack records, because newer ones that the bucket lacks have replaced them";
constexpr std::string_view k_may_revive =
    "this catalog is too old to show which records had expired, so deleted keys may come back";

/// The end of an object, in memory.
class object_tail final : public storage::byte_source {
public:
  object_tail(std::uint64_t first, shared_bytes bytes) : first_(first), bytes_(std::move(bytes)) {}

  result<shared_bytes> read(std::uint64_t at, std::uint64_t size) override {
    if (at < first_ || size > bytes_.size() || at - first_ > bytes_.size() - size)
      return error{errc::corruption, fmt::format("a pack is damaged at byte {}", at)};
    return bytes_.slice(at - first_, size);
  }

private:
  const std::uint64_t first_;
  const shared_bytes bytes_;
};

bool is_gone(errc code) {
  return code == errc::not_found || code == errc::corruption;
}

/// Invariant: the runs that `floors_` keep, and the `holes_` before them, have each offset of the
/// plan, in order. Only gap rows repeat offsets. One thread.
class packed_records {
public:
  /// Leaves out the records from the position `end` on.
  packed_records(target& from, bool accept_gaps, std::uint64_t end)
      : from_(from), accept_gaps_(accept_gaps), end_(end) {}

  status list(std::string_view bytes, restore_plan& plan) {
    return actors::decode_stream_list(bytes, [&](actors::stream_list_part& part) {
      for (std::size_t i = 0; i < part.floors.size(); ++i)
        floors_[part.page.streams[i].id] = part.floors[i];
      for (const proto::compaction_mark& mark : part.page.marks) {
        if (part.page.has_transactions) transactional_.insert(mark.stream);
      }
      return add_to_plan(part.page, plan);
    });
  }

  /// The listed streams that may have both gaps and records of transactions.
  [[nodiscard]] const std::set<std::uint64_t>& transactional() const { return transactional_; }

  /// Gives the streams of the plan their bounds.
  status survey(const v1::Catalog& catalog, history_plan& to, pacer& pace) {
    auto& streams = to.plan.streams;
    std::erase_if(floors_, [&](const auto& row) { return !streams.contains(row.first); });
    std::unordered_map<std::uint64_t, record_offset> ends;  // of closed streams
    for (auto& [id, s] : streams) {
      const record_offset end = std::exchange(s.bounds.next, s.bounds.lowest);
      if (s.durable.closed) ends[id] = end;
    }
    for (const v1::PackRow& row : catalog.packs()) {
      if (auto passed = pace.pass({}); !passed) return passed;
      to.plan.source.position = std::min(row.end(), end_);
      if (auto seen = row.file_bytes() == 0 ? status() : survey(row, to); !seen) return seen;
    }
    for (auto& [id, s] : streams) {
      floors_[id].offset = s.bounds.lowest.value();
      const auto mark = to.plan.compact_to.find(id);
      const bool is_sparse = mark != to.plan.compact_to.end();
      if (is_sparse) sparse_.insert(id);
      if (s.settings.compact != 0 || (is_sparse && mark->second != 0)) to.compacted.insert(s.name);
      if (s.bounds.lowest == s.bounds.next && s.name != k_default_stream) to.empty.insert(s.name);
      // New records must not get offsets that belong to the fork's source.
      if (s.bounds.next.value() < s.durable.fork.offset) s.durable.fork = {};
      if (!s.durable.closed || s.bounds.next == ends[id]) continue;
      s.durable.closed = false;
      to.reopened.insert(s.name);
    }
    return {};
  }

  status read(const page_handler& take) {
    constexpr std::size_t k_runs_at_once = 1024;  // each may need a block of its own
    proto::backup_page held;  // the front of an append that goes on in the next page or pack
    const page_handler join = [&](proto::backup_page& page) {
      page.runs.insert(page.runs.begin(), held.runs.begin(), held.runs.end());
      proto::join_pieces(page.runs);
      const auto open = page.runs.end() - (page.runs.back().rest_count != 0 ? 1 : 0);
      held.runs.assign(open, page.runs.end());
      page.runs.erase(open, page.runs.end());
      return take(page);
    };
    for (const v1::PackRow& row : packs_) {
      if (auto loaded = load(row, 0); !loaded) return loaded;
      std::erase_if(runs_, [this](const run& r) { return !is_wanted(r); });
      for (std::span<const run> rest = runs_; !rest.empty();) {
        std::size_t count = 0;
        for (std::uint64_t size = 0;
             count < std::min(rest.size(), k_runs_at_once) && size < proto::k_page_bytes; ++count)
          size += rest[count].size;
        const auto passed = pass(rest.first(count), join);
        if (!passed) return passed.error();
        rest = rest.subspan(*passed);
      }
    }
    return take(held);
  }

private:
  [[nodiscard]] bool is_wanted(const run& r) const {
    const auto floor = floors_.find(r.stream);
    return floor != floors_.end() && floor->second.keeps(r);
  }

  /// Reads a pack from byte `first` on into file_, and its table into runs_. Damage counts only if
  /// two reads agree.
  status load(const v1::PackRow& row, std::uint64_t first) {
    const std::string name = actors::pack_name(row.job(), row.token());
    if (first >= row.file_bytes() || row.file_bytes() > storage::k_object_bytes_max)
      return error{errc::corruption, name + " has an invalid size"};
    const auto facts = actors::pack_reader(*env_, {}, "").open(row);
    shared_bytes previous;
    for (int reads = 0; reads < 4; ++reads) {
      file_.reset();
      runs_.clear();
      const auto bytes = from_.get_range(name, first, row.file_bytes() - first);
      if (!bytes) return bytes.error();
      file_.emplace(*env_, from_.describe(name), facts->info,
                    std::make_shared<object_tail>(first, *bytes), facts->shift);
      const bool has_damage = first == 0 && !file_->verify();
      status found = file_->scan_rows(0, SIZE_MAX, runs_);
      if ((found && !has_damage) || previous.text() == bytes->text()) return found;
      previous = *bytes;
    }
    return error{errc::io_error,
                 fmt::format("reads of {} return other bytes than it holds", from_.describe(name))};
  }

  status survey(const v1::PackRow& row, history_plan& to) {
    if (status loaded = load(row, row.compressed_bytes()); !loaded) {
      if (!is_gone(loaded.code())) return loaded;
      to.lost_packs.insert(actors::pack_name(row.job(), row.token()));
      lost_[row.end()] = row.begin();
      return {};
    }
    manifest& source = to.plan.source;
    const std::uint64_t before = source.live_bytes;
    for (const run& r : runs_) {
      const auto found = to.plan.streams.find(r.stream);
      if (found == to.plan.streams.end() || r.first_position() + r.cut >= end_) continue;
      follow(r, found->second, to.shortened);
      source.log_ms = std::max(source.log_ms, found->second.last_append_ms);
      if (is_wanted(r)) source.live_bytes += r.stored_bytes();
    }
    if (source.live_bytes > before) packs_.push_back(row);
    return {};
  }

  // Records die from the front of their stream. So those before a gap are dead, unless the gap ends
  // in a lost pack.
  void follow(const run& r, proto::saved_stream& s, name_set& shortened) {
    log_range& has = s.bounds;
    if (const record_offset first(r.offset + r.cut); first > has.next) {
      const auto lost = lost_.upper_bound(r.previous);
      if (has.lowest < has.next && r.cut == 0 && lost != lost_.end() &&
          lost->second <= r.previous) {
        holes_[r.position] = has.next.value();
      } else {
        if (has.lowest < has.next) shortened.insert(s.name);
        has.lowest = first;
      }
    }
    const std::uint64_t count = r.is_gap() ? r.count : std::min(r.count, end_ - r.position);
    has.next = std::max(has.next, record_offset(r.offset + count));
    if (!is_wanted(r)) has.lowest = has.next;
    s.last_append_ms = std::max(s.last_append_ms, static_cast<unix_ms>(r.time_ms));
  }

  /// Passes on at least the first of the runs. Returns how many.
  result<std::size_t> pass(std::span<const run> runs, const page_handler& take) {
    constexpr std::uint64_t k_lost_at_once = 65'536;
    std::vector<shared_bytes> bytes;
    if (const status whole = file_->read(runs, false, bytes); !whole) {
      if (!accept_gaps_)
        return error{errc::io_error,
                     whole.error().detail + "; add --accept-gaps to go on without those records"};
      CAIRN_CHECK(bytes.size() < runs.size(), "{} was read, but has failed", file_->path);
      const run& damaged = runs[bytes.size()];
      bytes.push_back(shared_bytes::from(
          proto::lost_records(damaged.is_gap() ? 0 : damaged.count - damaged.cut)));
    }
    proto::backup_page page;
    for (std::size_t i = 0; i < bytes.size(); ++i) {
      const run& r = runs[i];
      const auto time_ms = static_cast<unix_ms>(r.time_ms);
      const auto gap = holes_.find(r.position);
      for (auto at = gap == holes_.end() ? r.offset : gap->second; at < r.offset;
           at += k_lost_at_once) {
        const std::uint64_t count = std::min(k_lost_at_once, r.offset - at);
        page.runs.push_back({r.stream, at, count, r.position, time_ms,
                             shared_bytes::from(proto::lost_records(count))});
        if (auto taken = take(page); !taken) return taken.error();
        page.runs.clear();
      }
      // A copy, or a small run would keep its whole block in memory.
      page.runs.push_back({r.stream, r.offset + r.cut, r.count - r.cut, r.position + r.cut, time_ms,
                           shared_bytes::copy_of(bytes[i].span()),
                           r.removed_bytes != 0 || sparse_.contains(r.stream), r.rest_count});
    }
    if (auto taken = take(page); !taken) return taken.error();
    return bytes.size();
  }

  target& from_;
  const bool accept_gaps_;
  const std::uint64_t end_;
  const std::unique_ptr<storage::env> env_ = storage::make_posix_env();  // no file is opened
  std::unordered_map<std::uint64_t, storage::run_floor> floors_;         // by stream id
  std::vector<v1::PackRow> packs_;                                       // with wanted runs
  std::map<std::uint64_t, std::uint64_t> lost_;   // first positions of lost packs, by their ends
  std::map<std::uint64_t, std::uint64_t> holes_;  // first offsets, by the next run's position
  std::set<std::uint64_t> sparse_;                // streams that may have stored gaps
  std::set<std::uint64_t> transactional_;
  std::optional<storage::run_file> file_;
  std::vector<run> runs_;
};

/// The catalog with its list of streams, wherever that is stored.
result<v1::Catalog> read_with_streams(target& from, const std::string& name) {
  auto catalog = actors::read_catalog(from, name);
  if (!catalog || !catalog->streams().empty()) return catalog;
  if (!target::is_name(catalog->streams_in()))
    return error{errc::not_found, "the cluster's list of streams was too large for it"};
  auto other = actors::read_catalog(from, catalog->streams_in());
  if (!other) return error{other.code(), "its list of streams: " + other.error().detail};
  catalog->mutable_streams()->swap(*other->mutable_streams());
  return catalog;
}

/// `names` are not empty, and the newest is the first.
result<v1::Catalog> choose_catalog(target& from, std::span<const std::string> names,
                                   history_plan& to) {
  // A copy of the cluster stops when it gets an answer, so that is not many catalogs back.
  constexpr std::size_t k_answers_within = 8;
  name_set foreign;
  for (const std::string& name : names.first(std::min(names.size(), k_answers_within))) {
    const auto catalog = actors::read_catalog(from, name);
    if (!catalog && !is_gone(catalog.code())) return catalog.error();
    if (catalog) foreign.insert(catalog->answers().begin(), catalog->answers().end());
  }
  for (const std::string& name : names) {
    auto catalog = foreign.contains(name) ? error{errc::not_found, "a copy of the cluster wrote it"}
                                          : read_with_streams(from, name);
    to.catalog = name;
    if (!is_gone(catalog.code())) return catalog;
    to.passed_over.push_back(fmt::format("{} is not used: {}", name, catalog.error().detail));
  }
  return error{errc::not_found, fmt::format("{}\n  No other catalog can be used; restore a backup.",
                                            to.passed_over.front())};
}

result<v1::JournalCut> cut_of(const v1::Catalog& catalog) {
  v1::JournalCut cut;
  if (!catalog.has_cut()) {  // an earlier release wrote it
    cut.set_before_position(UINT64_MAX);
    cut.set_is_lost(true);
  } else if (!cut.ParseFromString(catalog.cut()) ||
             !std::ranges::all_of(cut.open(), proto::is_sound) ||
             !std::ranges::all_of(cut.imported(), proto::is_sound)) {
    return error{errc::corruption, "the catalog is malformed; try another with --catalog"};
  }
  return cut;
}

/// For the lists of earlier releases, which do not say so. Without compaction, only aborts make
/// gaps.
bool shows_transactions(const restore_plan& plan) {
  return plan.hidden.size() != 0 ||
         std::ranges::any_of(plan.compact_to, [](const auto& mark) { return mark.second == 0; });
}

/// Compaction skips an expired value, but purges its tombstone. Earlier releases left retention out
/// of the list's floors. Only a tenure's cluster id, from cluster version 19, rules those out.
void doubt_purged_streams(const v1::Catalog& catalog, restore_plan& plan) {
  if (!catalog.tenures().empty() && !catalog.tenures().rbegin()->cluster_id().empty()) return;
  for (const auto& [id, purged] : plan.purged_offset) {
    const auto s = plan.streams.find(id);
    if (s != plan.streams.end() && s->second.bounds.lowest.value() < purged)
      plan.caveats.doubtful[k_may_revive].insert(s->second.name);
  }
}

/// Hides the transactions that the packs have only in part. @pre the streams have their bounds.
void apply_cut(const v1::JournalCut& cut, const std::set<std::uint64_t>& transactional,
               history_plan& to) {
  for (const v1::JournalRange& range : cut.open())
    to.plan.open.add(range_of(range));
  to.plan.hidden.add(to.plan.open.all());
  std::vector<proto::saved_range> imported;
  std::ranges::transform(cut.imported(), std::back_inserter(imported), range_of);
  doubt_partial_import(imported, to.plan);
  to.has_blind_end = cut.is_lost();
  for (const auto& [id, s] : to.plan.streams) {
    if (cut.may_split() && s.bounds.lowest != s.bounds.next)
      to.plan.caveats.doubtful[k_split_transaction].insert(s.name);
    const auto mark = to.plan.compact_to.find(id);
    if (transactional.contains(id) && mark != to.plan.compact_to.end() &&
        !has_latest_values(to.plan.open, id, 0, s.bounds.next.value(), mark->second))
      to.plan.caveats.doubtful[k_replaced_by_lost].insert(s.name);
  }
}

}  // namespace

result<history_plan> plan_from_history(target& from, const history_choice& wanted, pacer& pace) {
  const auto objects = from.list("");
  if (!objects) return objects.error();
  std::vector<std::string> names;
  for (const auto& [name, facts] : *objects) {
    if (name.starts_with(actors::k_catalog_prefix) && actors::job_of(name) &&
        (wanted.catalog.empty() || name == wanted.catalog))
      names.push_back(name);
  }
  if (names.empty()) {
    return error{errc::not_found,
                 wanted.catalog.empty()
                     ? from.describe("") +
                           " has no catalog. Check that it was the cluster's --history-target. "
                           "Below cluster version 7 there are none, and only a backup can help"
                     : from.describe(wanted.catalog) + " is not a catalog; check --catalog"};
  }
  std::ranges::stable_sort(names, std::greater(), [](auto& name) { return *actors::job_of(name); });
  history_plan made;
  const auto catalog = choose_catalog(from, names, made);
  if (!catalog) return catalog.error();
  for (const auto& [name, facts] : *objects) {
    if (name.ends_with(".pack") && actors::job_of(name) > actors::job_of(made.catalog))
      made.newer_packs.insert(name);
  }
  // As after a takeover by a new cluster.
  const auto is_pack = [](const auto& one) { return one.first.ends_with(".pack"); };
  if (catalog->packs().empty() && std::ranges::any_of(*objects, is_pack))
    made.passed_over.emplace_back("this catalog names none of the packs; try --catalog");
  auto cut = cut_of(*catalog);
  if (!cut) return cut.error();
  const auto records =
      std::make_shared<packed_records>(from, wanted.accept_gaps, cut->before_position());
  status done = records->list(catalog->streams(), made.plan);
  if (done) done = limit_plan(made.plan, wanted.prefix);
  if (done) done = records->survey(*catalog, made, pace);
  if (!done) return done.error();
  if (!catalog->has_cut()) cut->set_may_split(shows_transactions(made.plan));
  apply_cut(*cut, records->transactional(), made);
  doubt_purged_streams(*catalog, made.plan);
  const log_jumps jumps = proto::jumps_of(made.plan.breaks);
  if (!catalog->packs().empty() && cut->before_position() < catalog->packs().rbegin()->end())
    made.passed_over.push_back(fmt::format(
        "the packs end at position {}, which may be inside a transaction or an atomic append; "
        "their records from position {} on are not restored",
        jumps.shown_limit(record_offset(catalog->packs().rbegin()->end())).value(),
        jumps.shown_limit(record_offset(cut->before_position())).value()));
  made.plan.source.cluster_id = catalog->cluster_id();
  made.plan.read_records = [records](const page_handler& take) { return records->read(take); };
  return made;
}

}  // namespace cairn::backup
