#include "apps/backup/plan/whole_point.hpp"

#include "proto/record_codec.hpp"
#include "storage/base/planted_bug.hpp"
#include "storage/base/topic.hpp"

namespace cairn::backup {
namespace {

constexpr std::string_view k_old_offsets =
    "the offsets of groups may be older than their transactions, because an earlier release has "
    "taken or served this backup while the cluster was in use";

/// A run may join several writes. Each but the first has the header of its command before it.
std::uint64_t start_of_write(const proto::saved_run& r, std::uint64_t position) {
  constexpr char k_header_tag = 0x1a;
  std::uint64_t start = r.position;
  proto::batch_reader reader(r.bytes.span());
  for (byte_span record; reader.next(record) && r.position + reader.position() <= position;) {
    if (as_text(reader.rest()).starts_with(k_header_tag)) start = r.position + reader.position();
  }
  return start;
}

/// True if the run is an event that deletes a partition other than the first. Only the command
/// that deletes the whole topic does that.
bool continues_deletion(const proto::saved_run& r) {
  const auto event = event_of(r);
  return event && event->is<proto::op::remove>() &&
         first_partition_of(event->stream) != event->stream;
}

/// What the runs alone say about the write that has a position. The parts of an append have one
/// time and different streams. A part may have no run: it was only a condition, or was cleaned.
class start_search {
public:
  start_search(std::uint64_t position, bool may_lack_runs)
      : position_(position), may_go_on_(may_lack_runs) {}

  /// In the order of the log.
  void pass(const proto::saved_run& r) {
    if (is_done_ || r.is_gap()) return;
    const bool joins = r.count > 0 && r.time_ms == last_.time_ms && r.stream != last_.stream;
    if (r.position != last_.position + 1 || last_.count > 0 || !continues_deletion(r))
      command_start_ = r.position;
    is_done_ = r.position + std::max<std::uint64_t>(r.count, 1) > position_;
    if (!is_done_) {
      if (!joins) neighbours_.clear();
      if (r.count > 0) neighbours_.insert(r.stream);
      last_ = r;
    } else if (r.position > position_) {
      may_go_on_ |= joins;
    } else {
      const std::uint64_t asked = position_;
      position_ = r.count == 0 ? command_start_ : start_of_write(r, position_);
      if (position_ < asked && r.sparse && proto::spread_of(r).count < r.count) thinned_ = r.stream;
      may_go_on_ = joins && r.position == position_;
    }
  }

  [[nodiscard]] append_start found() const {
    return {position_, may_go_on_ ? neighbours_ : std::set<std::uint64_t>(), thinned_};
  }

private:
  std::uint64_t position_;
  bool may_go_on_;  // the append of `last_`, at `position_`
  bool is_done_ = false;
  std::uint64_t thinned_ = 0;
  proto::saved_run last_;
  std::uint64_t command_start_ = 0;     // of the last event
  std::set<std::uint64_t> neighbours_;  // streams that the append of `last_` may have
};

}  // namespace

result<undone_steps> undo_steps(restore_plan& plan, const restore_point& point,
                                std::uint64_t since) {
  proto::journal_point at{point.before_position.value_or(UINT64_MAX)};
  if (point.time_ms) at.time_ms = static_cast<std::uint64_t>(std::max<unix_ms>(*point.time_ms, 0));
  proto::journal_point whole = at;
  undone_steps undone;
  undone.is_known = at.is_within(plan.journal);
  undone.has_all_aborts =
      plan.journal.has_head() && plan.journal.head().lost_transactions() <= since;
  for (const v1::JournalStep::Removal& last : plan.journal.kept())
    undone.removals[last.stream_id()] = last;
  const status read = proto::visit_steps(plan.journal, {since}, [&](const v1::JournalStep& step) {
    for (const v1::JournalRange& range : step.aborted())
      plan.hidden.add(range_of(range));
    for (const v1::JournalStep::Removal& last : step.removals())
      undone.removals[last.stream_id()] = last;
    if (whole.splits(step) && step.commits()) whole = {step.position()};
    if (!at.precedes(step)) return;
    undone.blurs_commits |= at.splits(step) && step.commits();
    plan.caveats.has_inexact_cursors |= at.splits(step) && !step.moves().empty();
    undone.cursors.undo(step);
    for (const v1::JournalRange& range : step.committed()) {
      if (!planted(95)) plan.hidden.add(range_of(range));
      undone.open.add(range_of(range));
    }
    for (const v1::JournalRange& range : step.imported())
      undone.imported.push_back(range_of(range));
  });
  if (!read) return read.error();
  if (undone.blurs_commits) plan.caveats.whole_before = std::max(whole.position, since);
  return undone;
}

split_search::split_search(const restore_plan& later, const restore_plan& earlier,
                           const undone_steps& undone)
    : is_needed_(undone.blurs_commits ||
                 (later.has_transactions && !undone.is_known && !undone.has_all_aborts)),
      may_go_on_(undone.blurs_commits) {
  if (!is_needed_) return;
  for (const proto::saved_range& range : earlier.open.all())
    written_.insert(range.stream);
  for (const auto& [id, group] : later.kafka.groups) {
    const auto before = earlier.kafka.groups.find(id);
    may_go_on_ |= before == earlier.kafka.groups.end() ||
                  before->second.SerializeAsString() != group.SerializeAsString();
    for (const v1::SavedKafka::Offset& one : group.offsets()) {
      // Only the later backup has this offset, so it may be ahead of the records.
      if (!earlier.streams.contains(one.stream_id())) written_.insert(one.stream_id());
    }
  }
}

void split_search::pass(const proto::saved_run& r, bool is_before_point) {
  if (!is_needed_ || r.count == 0 || (!r.is_gap() && !has_kafka_fields(r))) return;
  if (is_before_point) (r.is_gap() ? gapped_ : written_).insert(r.stream);
  may_go_on_ |= !is_before_point;
}

void split_search::add_doubts(restore_plan& to) const {
  std::set<std::uint64_t> ids = written_;
  for (const auto& [id, offset] : to.purged_offset) {
    if (offset != 0 && gapped_.contains(id)) ids.insert(id);
  }
  for (const std::uint64_t id : ids) {
    if (const auto s = to.streams.find(id); may_go_on_ && s != to.streams.end())
      to.caveats.doubtful[k_split_transaction].insert(s->second.name);
  }
}

result<append_start> find_append_start(target& from, const restore_plan& plan,
                                       std::uint64_t position) {
  const std::vector<parcel>& all = plan.source.records;
  const auto last = std::ranges::find_if(all, [&](const parcel& p) { return p.end > position; });
  if (last == all.end()) return append_start{position};
  start_search search(position, plan.source.cleaned_to > position);
  const auto look = [&search](proto::backup_page& page) {
    for (const proto::saved_run& r : page.runs)
      search.pass(r);
    return status();
  };
  status read =
      read_parcels(from, plan.source, {last == all.begin() ? last : last - 1, last + 1}, look);
  if (!read) return read.error();
  append_start found = search.found();
  const proto::journal_point at{found.position};
  bool is_known = at.is_within(plan.journal);
  read = proto::visit_steps(plan.journal, at, [&](const v1::JournalStep& step) {
    if (at.splits(step) && step.has_appends() && step.is_merged()) is_known = false;
    found.position = proto::start_of_append(step, found.position);
  });
  if (!read) return read.error();
  if (is_known) found.unsure_streams.clear();
  return found;
}

status doubt_old_offsets(target& from, restore_plan& plan) {
  const std::uint64_t begin = plan.listed_from;
  // No journal has brought the list to its end, so a cursor may have moved after its page.
  plan.caveats.has_inexact_cursors |= begin < plan.source.position;
  if (!plan.has_transactions || plan.kafka.groups.empty() || begin >= plan.source.position)
    return {};
  std::vector<parcel> parcels = plan.source.records;
  std::erase_if(parcels, [begin](const parcel& p) { return p.end <= begin; });
  std::uint64_t runs_end = begin;  // a commit takes a position that no run has
  status read = read_parcels(from, plan.source, parcels, [&](proto::backup_page& page) {
    for (const proto::saved_run& r : page.runs) {
      if (r.position <= runs_end)
        runs_end = std::max(runs_end, r.position + std::max<std::uint64_t>(r.positions(), 1));
    }
    return status();
  });
  if (!read || runs_end >= plan.source.position) return read;
  for (const auto& [id, group] : plan.kafka.groups) {
    for (const v1::SavedKafka::Offset& one : group.offsets()) {
      if (const auto s = plan.streams.find(one.stream_id()); s != plan.streams.end())
        plan.caveats.doubtful[k_old_offsets].insert(s->second.name);
    }
  }
  return {};
}

void doubt_partial_import(std::span<const proto::saved_range> imported, restore_plan& plan) {
  name_set begun;
  bool is_partial = false;
  for (const proto::saved_range& range : imported) {
    const auto s = plan.streams.find(range.stream);
    if (s == plan.streams.end()) continue;
    is_partial |= s->second.bounds.next.value() < range.end;
    if (s->second.bounds.next.value() > range.first) begun.insert(s->second.name);
  }
  if (is_partial && !begun.empty()) plan.caveats.doubtful[k_split_transaction].merge(begun);
}

}  // namespace cairn::backup
