// A subscription's settings and position, and the ranges that these add and remove.
#include "actors/state/subscriptions/subscription.hpp"

#include "actors/state/streams/selected_streams.hpp"
#include "actors/state/subscriptions/scheduled.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/planted_bug.hpp"
#include "storage/base/text.hpp"

namespace cairn::actors {

// Applying cannot search the log. So a start at a time begins at the earliest record, and the scans
// pass over older ones. That is also right for restored records, which are not in the order of
// time.
status start_at(const v1::SeekOptions& start, v1::SubscriptionRow& row, const consumer_step& at) {
  constexpr unix_ms k_clock_slack_ms = 250;  // a client's "now" may be a little ahead
  const auto now_ms = static_cast<unix_ms>(at.time_ms);
  if (auto good = proto::check_start(start); !good) return good;
  const auto from = at.streams.breaks().stored_position(shown_position(start.from_position()));
  if (!from) return from.error();
  if (from->value() > at.position) {
    return invalid("from_position: {} is beyond the end of the log, which is at {}",
                   start.from_position(), at.position);
  }
  if (start.from_time_ms() > now_ms + k_clock_slack_ms) {
    return invalid("from_time: {} is in the future; the cluster's time is {}",
                   utc_text(start.from_time_ms()), utc_text(now_ms));
  }
  const bool has_past = start.from() == v1::SubscriptionSettings::EARLIEST &&
                        start.from_time_ms() <= now_ms &&
                        selects_any(at.streams, proto::selector_of(row.settings()));
  const std::uint64_t lowest = at.streams.applied().dead_below.value();
  row.set_position(has_past ? std::max(lowest, from->value()) : at.position);
  row.set_match_end(at.position);
  if (at.streams.rules() >= proto::k_cluster_version_breaks) row.set_started_at(at.position);
  row.clear_passed();
  row.clear_passed_until();
  row.set_unscanned(0);
  row.set_counted(row.position() >= at.position);
  row.set_splits_run(!row.counted() && from->value() > lowest);
  row.set_from_ms(
      row.counted() ? 0 : static_cast<std::uint64_t>(std::max<unix_ms>(start.from_time_ms(), 0)));
  return {};
}

subscription::subscription(std::uint64_t number, v1::SubscriptionRow row,
                           const selected_appends& appends, range_ledger& ledger,
                           const stream_facts& streams)
    : id(number),
      row_(std::move(row)),
      streams_(streams),
      appends_(appends),
      appends_seen_(appends.records),
      ranges_(ledger, streams.transactions().open_ranges(), keeps_order() && !planted(67)) {}

std::int64_t subscription::unscanned() const {
  return static_cast<std::int64_t>(static_cast<std::uint64_t>(row_.unscanned()) + appends_.records -
                                   appends_seen_);
}

v1::SubscriptionRow subscription::saved() const {
  v1::SubscriptionRow row = row_;
  row.set_match_end(match_end());
  row.set_unscanned(unscanned());
  if (hides_error()) row.clear_last_error();
  return row;
}

std::uint64_t subscription::memory_bytes() const {
  constexpr std::uint64_t k_usual_bytes = 1536;  // its settings, `saved_` and the table's indexes
  constexpr std::uint64_t k_passed_bytes = 80;
  return sizeof(subscription) + k_usual_bytes +
         static_cast<std::uint64_t>(row_.passed_size()) * k_passed_bytes;
}

void subscription::mark_all_changed() {
  saved_.clear();
  ranges_.mark_all_changed();
}

void subscription::take_slice(state_rows& to) {
  std::string row = saved().SerializeAsString();
  if (row != saved_) to.add(row_subkind::subscription, id, row);
  saved_ = std::move(row);
  ranges_.take_slice(id, streams_, to);
}

v1::Subscription subscription::describe(std::uint64_t log_end) const {
  v1::Subscription about;
  about.set_name(name());
  about.set_id(id);
  *about.mutable_settings() = settings();
  about.set_salt(row_.salt());
  if (settings().has_webhook() && row_.owner() != 0) about.set_tenant(std::to_string(row_.owner()));
  about.set_created_ms(row_.created_ms());
  const log_jumps& jumps = streams_.breaks().jumps();
  about.set_position(
      jumps.shown(jumps.before(record_offset(is_behind() ? position() : log_end))).value());
  if (is_counted()) {
    about.set_lag_records(ranges_.records() +
                          static_cast<std::uint64_t>(std::max<std::int64_t>(unscanned(), 0)));
  }
  about.set_leased(ranges_.in(v1::PendingRow::LEASED).size() +
                   ranges_.in(v1::PendingRow::DYING).size());
  about.set_delayed(ranges_.in(v1::PendingRow::DELAYED).size());
  about.set_parked(ranges_.in(v1::PendingRow::PARKED).size());
  about.set_done(row_.done());
  about.set_dead(row_.dead());
  about.set_skipped(row_.skipped());
  about.set_expired(row_.expired());
  const bool only_waits = about.delayed() > 0 && ranges_.in(v1::PendingRow::READY).empty();
  about.set_blocked((is_behind() || only_waits) && ranges_.room() == 0);
  if (!row_.last_error().empty() && !hides_error()) about.set_last_error(row_.last_error());
  about.set_last_error_time_ms(row_.last_error_time_ms());
  return about;
}

// Cairn's own texts quote nothing: those about a webhook, and the reasons for a pause. The word
// is that of the releases below version 7, so it never changes.
void subscription::forget_unplaced_error() {
  if (streams_.rules() >= proto::k_cluster_version_settings && !row_.has_quoted() &&
      !settings().has_webhook() && !row_.last_error().starts_with("paused "))
    row_.clear_last_error();
}

void subscription::raise_bounds(range& r) const {
  if (streams_.rules() < proto::k_cluster_version_settings) return;
  r.error = r.live_error(streams_);
  const storage::run_floor floor = streams_.floor_of(*streams_.find(r.stream));
  r.time_ms = std::max(r.time_ms, floor.time_ms);
  r.position = std::max(r.position, floor.position);
  r.last_byte = std::max(r.last_byte, floor.bytes);
}

void subscription::note_error(std::string_view error, const range* about, const consumer_step& at) {
  if (error.empty()) return;
  row_.clear_quoted();
  if (about != nullptr && streams_.rules() >= proto::k_cluster_version_settings)
    *row_.mutable_quoted() = about->front();
  row_.set_last_error(proto::short_error(error));
  row_.set_last_error_time_ms(static_cast<unix_ms>(at.time_ms));
}

status subscription::change(const v1::ConsumerCommand::Define& to, const consumer_step& at) {
  const v1::SubscriptionSettings& change = to.settings();
  const char* const start = change.has_from()            ? "from"
                            : change.has_from_position() ? "from_position"
                            : change.has_from_time_ms()  ? "from_time"
                                                         : nullptr;
  if (start != nullptr) return invalid("{}: cannot be changed; use a seek instead", start);
  const char* const fixed = change.has_stream()       ? "stream"
                            : change.has_prefix()     ? "prefix"
                            : change.has_order()      ? "order"
                            : change.has_due_header() ? "due_header"
                                                      : nullptr;
  if (fixed != nullptr)
    return invalid("{}: cannot be changed; create another subscription instead", fixed);
  v1::SubscriptionSettings changed = proto::changed_settings(settings(), change);
  if (auto good = proto::check_settings(changed); !good) return good;
  if (changed.webhook().has_sealed_headers() && !change.webhook().has_sealed_headers() &&
      changed.webhook().url() != settings().webhook().url()) {
    return invalid(
        "webhook.headers: give them again with a new url, or null to remove them; the old ones may "
        "be secrets of the old receiver");
  }
  if (changed.has_webhook() != settings().has_webhook())
    row_.set_salt(changed.has_webhook() ? to.salt() : "");
  *row_.mutable_settings() = std::move(changed);
  note_error(to.reason(), nullptr, at);
  return {};
}

status subscription::seek(const v1::ConsumerCommand& c, const consumer_step& at) {
  const v1::SeekPlan& plan = c.plan();
  const bool is_planned = c.has_plan() && streams_.rules() >= proto::k_cluster_version_undo;
  if (is_planned && (plan.seeks() != seeks() || plan.redrives() != row_.redrives())) {
    at.answer.set_plan_is_stale(true);
    return {};
  }
  const std::uint64_t lag = ranges_.records() + static_cast<std::uint64_t>(unscanned());
  if (auto good = start_at(c.seek(), row_, at); !good) return good;
  row_.set_seeks(seeks() + 1);
  appends_seen_ = appends_.records;
  const bool is_at_end = position() >= at.position;
  is_planned && !is_at_end ? cut_ranges(plan) : ranges_.clear();
  if (!is_planned) return {};
  // Workers and writers have gone on since the plan. Only at the end is it known by how much.
  std::uint64_t skipped = plan.unreached();
  if (is_at_end || !plan.goes_back()) skipped += plan.in_ranges() - ranges_.records();
  if (is_at_end && plan.has_lag()) skipped += lag - static_cast<std::uint64_t>(plan.lag());
  if (static_cast<std::int64_t>(skipped) > 0) row_.set_skipped(row_.skipped() + skipped);
  return {};
}

void subscription::cut_ranges(const v1::SeekPlan& plan) {
  boost::unordered_flat_map<std::uint64_t, std::uint64_t> cuts;
  for (const v1::SeekPlan::Cut& cut : plan.cuts())
    cuts[cut.stream_id()] = cut.offset();
  const std::vector all(ranges_.by_time().begin(), ranges_.by_time().end());
  for (const auto& [time_ms, number] : all) {
    range r = *ranges_.find(number);
    r.end =
        plan.goes_back() || is_scheduled(r) ? std::clamp(cuts[r.stream], r.next, r.end) : r.next;
    r.redriven = true;
    if (r.state == v1::PendingRow::LEASED && r.next < r.end) {
      --r.attempt;  // it is not the record's fault
      make_ready(std::move(r));
    } else {
      ranges_.put(std::move(r));
    }
  }
}

bool subscription::is_unfinished(const v1::ConsumerCommand::Redrive::Letter& letter) const {
  const v1::QuotedRecord& record = letter.original();
  if (is_behind() && letter.position() >= position() && record.time_ms() >= from_ms() &&
      record.offset() >= passed_end(record.stream_id()))
    return true;
  const range* const r = ranges_.first_of(record.stream_id(), record.offset());
  return r != nullptr && r->next <= record.offset();
}

status subscription::redrive(const v1::ConsumerCommand::Redrive& found, const consumer_step& at) {
  if (!settings().has_dead_letter()) {
    return invalid(
        "dead_letter: subscription '{}' has none; to try parked records again, resume it", name());
  }
  v1::RedriveResult& told = *at.answer.mutable_redrive();
  const bool is_told = streams_.rules() >= proto::k_cluster_version_undo;
  const stream_row* const dead = streams_.find(found.stream_id());
  if (dead == nullptr) return {};
  const auto cursors = streams_.cursors().list(*dead, proto::redrive_cursor_of(name()));
  const std::uint64_t cursor = cursors.empty() ? 0 : cursors[0].offset.value();
  const std::uint64_t end = std::min(found.to(), dead->next_offset);
  told.set_next_offset(cursor < found.from() ? cursor : std::max(cursor, end));
  told.set_end_offset(dead->next_offset);
  for (const v1::ConsumerCommand::Redrive::Letter& letter : found.letters()) {
    if (letter.offset() < cursor || letter.offset() >= told.next_offset()) continue;
    const v1::QuotedRecord& record = letter.original();
    const stream_row* const s = streams_.find(record.stream_id());
    if (s == nullptr || record.offset() >= s->next_offset || may_be_expired(record, streams_)) {
      told.set_missing(told.missing() + 1);
      if (is_told) told.add_missing_offsets(letter.offset());
      continue;
    }
    if (!proto::selects(settings(), s->name) || is_unfinished(letter)) continue;
    if (ranges_.room() == 0) {
      told.set_next_offset(letter.offset());
      break;
    }
    make_ready({.stream = s->id,
                .next = record.offset(),
                .end = record.offset() + 1,
                .time_ms = record.time_ms(),
                .position = record.position(),
                .last_byte = record.last_byte(),
                .redriven = true});
    told.set_redriven(told.redriven() + 1);
  }
  if (is_told && told.redriven() > 0) row_.set_redrives(row_.redrives() + 1);
  return {};
}

void subscription::fall_behind(std::uint64_t position) {
  CAIRN_CHECK(!is_behind(), "subscription '{}' would skip to position {}", name(), position);
  row_.set_position(position);
}

// Whatever is still counted at the end was removed before the subscription reached it.
void subscription::move_to(std::uint64_t position, const consumer_step& at) {
  if (position > row_.position()) row_.clear_splits_run();
  row_.set_position(std::clamp(position, row_.position(), std::max(at.position, row_.position())));
  if (row_.passed_until() != 0 && (!is_behind() || row_.position() >= row_.passed_until()))
    forget_finished_copies(row_);
  if (is_behind()) return;
  row_.clear_from_ms();
  if (is_counted() && unscanned() > 0)
    row_.set_expired(row_.expired() + static_cast<std::uint64_t>(unscanned()));
  row_.set_unscanned(0);
  row_.set_counted(true);
  appends_seen_ = appends_.records;
}

void subscription::advance(const v1::Advance& by, const consumer_step& at) {
  if (!is_behind() || by.seeks() != seeks() || (by.from() != position() && !planted(66))) return;
  // Since the scan, leases or other subscriptions may have taken the room. The sender scans again.
  const auto new_ranges = std::ranges::count_if(
      by.records(), [this](const auto& records) { return range_before(records) == nullptr; });
  if (static_cast<std::size_t>(new_ranges) > ranges_.room()) return;
  for (const v1::Advance::Records& records : by.records()) {
    const stream_row* const s = at.streams.find(records.stream_id());
    if (s == nullptr || !proto::selects(settings(), s->name) || records.offset() > s->next_offset ||
        records.count() > s->next_offset - records.offset())
      continue;  // deleted since the scan, or the command is wrong
    add_records(records);
    row_.set_unscanned(
        static_cast<std::int64_t>(static_cast<std::uint64_t>(row_.unscanned()) - records.count()));
  }
  move_to(by.to(), at);
}

const range* subscription::range_before(const v1::Advance::Records& records) const {
  const range* const last = ranges_.last_of(records.stream_id());
  if (last == nullptr || (last->redriven && !planted(87))) return nullptr;
  // Nothing behind an open record is finished. A range for each gap there could use up the room.
  const bool follows =
      last->end == records.offset() || last->end > ranges_.leasable_end(last->stream);
  const bool joins = keeps_order()
                         ? !planted(67)
                         : last->state == v1::PendingRow::READY && !last->alone && follows;
  return joins ? last : nullptr;
}

void subscription::add_records(const v1::Advance::Records& records) {
  const std::uint64_t end = records.offset() + records.count();
  const range* const last = range_before(records);
  if (last == nullptr) {
    const bool has_bounds = streams_.rules() >= proto::k_cluster_version_settings;
    // The node that planned a seek may have known of a gap that this scan has not seen yet.
    const range* const kept = streams_.rules() >= proto::k_cluster_version_undo
                                  ? ranges_.last_of(records.stream_id())
                                  : nullptr;
    const bool overlaps = kept != nullptr && kept->redriven && kept->next <= records.offset();
    return make_ready({.stream = records.stream_id(),
                       .next = overlaps ? std::max(records.offset(), kept->end) : records.offset(),
                       .end = end,
                       .time_ms = records.time_ms(),
                       .position = has_bounds ? records.position() : 0,
                       .last_byte = has_bounds ? records.last_byte() : 0});
  }
  // Records between the two are gone. Reading them shows that.
  range longer = *last;
  if (records.offset() > longer.end) {
    row_.set_unscanned(static_cast<std::int64_t>(static_cast<std::uint64_t>(row_.unscanned()) -
                                                 (records.offset() - longer.end)));
  }
  longer.end = std::max(longer.end, end);
  // New records must not wait for one that has expired, perhaps because of them.
  if (longer.state == v1::PendingRow::DELAYED &&
      streams_.rules() >= proto::k_cluster_version_redelivery) {
    const storage::run_floor floor = streams_.floor_of(*streams_.find(longer.stream));
    if (longer.next < floor.offset || (longer.due_ms != 0 && longer.time_ms < floor.time_ms))
      return make_ready(std::move(longer));
  }
  ranges_.put(std::move(longer));
}

void subscription::take_count(const v1::ConsumerCommand::Counted& counted,
                              const consumer_step& at) {
  if (is_counted() || (counted.seeks() != seeks() && !planted(86))) return;
  row_.set_unscanned(static_cast<std::int64_t>(static_cast<std::uint64_t>(row_.unscanned()) +
                                               static_cast<std::uint64_t>(counted.correction())));
  row_.set_counted(true);
  move_to(counted.first_position(), at);
}

std::uint64_t subscription::pass(range& r, std::uint64_t offset) {
  offset = std::min(offset, r.end);
  if (offset <= r.next) return 0;
  r.attempt = offset < r.careful_end ? 1 : 0;
  r.error.clear();
  r.alone = false;
  return offset - std::exchange(r.next, offset);
}

bool subscription::pass_known_gap(range& r) {
  const std::uint64_t gone = r.gaps.empty() ? 0 : pass(r, r.gaps.skip(r.next));
  row_.set_expired(row_.expired() + gone);
  return gone > 0;
}

std::uint64_t subscription::pass_done(range& r, std::uint64_t offset) {
  const std::uint64_t gone = r.gaps.empty() ? 0 : r.gaps.within(r.next, offset).offsets();
  const std::uint64_t done = pass(r, offset) - gone;
  row_.set_expired(row_.expired() + gone);
  row_.set_done(row_.done() + done);
  gap_cost_ -= std::min(gap_cost_, done);
  return done;
}

bool subscription::spans_gaps() const {
  return settings().span_gaps() && streams_.rules() >= proto::k_cluster_version_scale;
}

void subscription::make_ready(range r, bool is_next) {
  pass_known_gap(r);
  row_.set_last_turn(row_.last_turn() + 1);
  r.state = v1::PendingRow::READY;
  r.rank = is_next ? 0 : row_.last_turn();
  r.lease = r.lease_end = 0;
  r.unseen = r.had_company = false;
  r.due_ms =
      r.alone ? static_cast<std::uint64_t>(streams_.applied().timestamp_ms) + k_suspect_wait_ms : 0;
  ranges_.put(std::move(r));
}

void subscription::pass_copy(std::uint64_t stream) {
  if (!is_behind() && row_.passed_until() != 0) forget_finished_copies(row_);
  set_passed_end(row_, stream, k_unfinished_copy);
}

void subscription::pass_copied(std::uint64_t records) {
  row_.set_unscanned(
      static_cast<std::int64_t>(static_cast<std::uint64_t>(row_.unscanned()) - records));
}

void subscription::take_unfinished(const stream_row& copy, std::span<const offset_span> spans,
                                   std::uint64_t position) {
  set_passed_end(row_, copy.id, copy.next_offset);
  row_.set_passed_until(position);
  // The removed records that it had not reached would count twice.
  if (is_behind() && unscanned() > 0) row_.set_counted(false);
  const auto add = [&](offset_span rest) {
    while (rest.first < rest.end) {  // a redrive may have added some of them
      const range* const held = ranges_.first_of(copy.id, rest.first);
      const offset_span known =
          held != nullptr ? offset_span{held->next, held->end} : offset_span{rest.end, rest.end};
      if (rest.first < known.first)
        make_ready({.stream = copy.id,
                    .next = rest.first,
                    .end = std::min(rest.end, known.first),
                    .redriven = true});
      rest.first = known.end;
    }
  };
  if (spans.size() > ranges_.room()) return add({spans.front().first, spans.back().end});
  std::ranges::for_each(spans, add);
}

// A lease would find the aborted records gone too, but until then they would count in the lag.
void subscription::release(std::uint64_t stream) {
  constexpr int k_spans_max = 64;  // applying depends on it
  for (const std::uint64_t number : ranges_.held_back(stream)) {
    range r = *ranges_.find(number);
    if (r.next >= ranges_.leasable_end(stream)) continue;
    for (int i = 0; i < k_spans_max && r.next < r.end; ++i) {
      const auto span = streams_.transactions().aborted().next(stream, r.next);
      if (!span || span->first > r.next) break;
      row_.set_expired(row_.expired() + pass(r, span->end));
    }
    make_ready(std::move(r));
  }
}

// After a trim, a worker may still finish the records that it holds.
void subscription::forget_records(std::uint64_t stream, std::uint64_t offset, bool deleted) {
  if (deleted) set_passed_end(row_, stream, 0);
  for (const std::uint64_t number : ranges_.of_stream(stream)) {
    range r = *ranges_.find(number);
    if (r.next >= offset) break;
    if (r.lease != 0 && !deleted) continue;
    row_.set_expired(row_.expired() + pass(r, offset));
    make_ready(std::move(r));
  }
}

}  // namespace cairn::actors
