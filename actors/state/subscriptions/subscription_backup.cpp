// Lists the ranges of subscriptions for a backup, and takes them from a restore.
// See docs/internals/adr/0060-backups.md.
#include "actors/state/subscriptions/subscription_table.hpp"
#include "proto/saved_consumers.hpp"
#include "storage/base/invalid.hpp"

namespace cairn::actors {
namespace {

/// 3 MiB. A backup starts over if more changes pass between two of its pages.
constexpr std::size_t k_journal_changes_max = 128 * 1024;
/// A page looks at this many changes or ranges, and at the other changes of its last command.
constexpr std::size_t k_page_ranges = 16 * 1024;
/// An advance looks for room before it is applied, so it can pass the usual limits a little.
constexpr std::size_t k_restored_ranges_max = proto::k_ranges_max + 4096;
constexpr std::size_t k_restored_cluster_ranges_max =
    proto::k_cluster_ranges_max + proto::k_subscriptions_max * proto::k_ranges_guaranteed;

void save_range(const range& r, std::uint64_t subscription, const stream_facts& streams,
                v1::SavedConsumers& to) {
  v1::RangeRow& row = *to.add_ranges() = row_of(r, subscription, streams);
  row.set_id(r.id);
  row.clear_gaps();
}

/// The subscription's row in this log. A webhook is paused, because the cluster that was backed up
/// may still be sending.
v1::SubscriptionRow restored_row(const v1::ConsumerCommand& c, const consumer_step& at) {
  const v1::ConsumerCommand::Restore& given = c.restore();
  const auto now_ms = static_cast<unix_ms>(at.time_ms);
  v1::SubscriptionRow row = given.subscription();
  row.DiscardUnknownFields();
  row.clear_id();
  row.clear_owner();
  row.clear_unscanned();
  row.clear_seeks();
  row.clear_started_at();
  row.clear_passed();
  row.clear_passed_until();
  if (at.streams.rules() >= proto::k_cluster_version_breaks) {
    row.set_started_at(at.position);
    for (const v1::PassedCopy& one : given.passed()) {
      if (const stream_row* const s = at.streams.find(one.stream_id()))
        set_passed_end(row, s->id, std::min(one.end_offset(), s->next_offset));
    }
    if (!row.passed().empty()) row.set_passed_until(at.position);
  }
  row.set_from_ms(std::min(row.from_ms(), at.time_ms));
  row.set_name(c.name());
  *row.mutable_settings() = proto::changed_settings(proto::default_settings(), row.settings());
  if (at.streams.rules() < proto::k_cluster_version_scale)
    row.mutable_settings()->clear_span_gaps();
  row.set_created_ms(std::clamp<unix_ms>(row.created_ms(), 0, now_ms));
  row.set_match_end(at.position);
  row.set_restoring(!given.has_total());
  row.set_counted(row.restoring() || row.position() >= at.position);
  row.set_last_turn(std::min(row.last_turn(), k_setting_max));
  row.set_last_error(proto::short_error(row.last_error()));
  row.set_last_error_time_ms(std::clamp<unix_ms>(row.last_error_time_ms(), 0, now_ms));
  if (at.streams.rules() < proto::k_cluster_version_settings) row.clear_quoted();
  if (row.has_quoted()) {  // these are of another log
    row.mutable_quoted()->clear_position();
    row.mutable_quoted()->clear_last_byte();
  }
  const auto pause = [&](std::string_view why) {
    row.clear_quoted();
    row.mutable_settings()->set_paused(true);
    row.set_last_error(proto::short_error(why));
    row.set_last_error_time_ms(now_ms);
  };
  if (row.restoring()) {
    pause("paused until its restore is finished");
  } else if (!given.pause_reason().empty()) {
    pause(given.pause_reason());
  } else if (row.settings().has_webhook()) {
    pause("paused by a restore; set paused to false when no other cluster sends this webhook");
  }
  return row;
}

/// The range without its lease. A record that was given up stays so: the next tick hands it out to
/// be copied to the dead-letter stream.
range restored_range(const v1::RangeRow& row, const consumer_step& at) {
  range r = range_of(row, 0);
  r.time_ms = std::min(r.time_ms, at.time_ms);
  r.attempt = std::min(r.attempt, static_cast<std::uint32_t>(proto::k_attempts_max));
  r.error = proto::short_error(r.error);
  r.position = r.last_byte = 0;
  r.lease = r.lease_end = 0;
  r.had_company = false;
  r.gaps = {};
  r.alone = r.alone && at.streams.rules() >= proto::k_cluster_version_redelivery;
  if (r.alone || at.streams.rules() < proto::k_cluster_version_redelivery)
    r.due_ms = r.alone ? at.time_ms + subscription::k_suspect_wait_ms : 0;
  if (std::exchange(r.unseen, false) && r.attempt > 0 &&
      at.streams.rules() >= proto::k_cluster_version_settings)
    --r.attempt;
  if (r.state == v1::PendingRow::LEASED) {
    r.state = v1::PendingRow::READY;
    r.rank = 0;
  } else if (r.state == v1::PendingRow::DYING) {
    r.lease = (at.time_ms << 1U) | 1U;
    r.lease_end = r.next + 1;
    r.rank = at.time_ms + subscription::k_dying_ms;
  } else if (r.state == v1::PendingRow::DELAYED) {
    r.rank = std::min(r.rank, at.time_ms + proto::k_delay_ms_max);
  } else if (r.state == v1::PendingRow::PARKED) {
    r.rank = std::min(r.rank, at.time_ms);
  }
  return r;
}

/// The ranges of the command that `has` lacks. `has` may be null. invalid_argument: one of them
/// would break an invariant of the subscription.
result<std::vector<range>> new_ranges(const v1::ConsumerCommand::Restore& given,
                                      const v1::SubscriptionSettings& settings,
                                      const range_table* has, const consumer_step& at) {
  if (given.ranges_size() > proto::k_import_ranges_max)
    return invalid("a command may have {} rows", proto::k_import_ranges_max);
  const bool keeps_order = settings.order() == v1::SubscriptionSettings::STREAM;
  std::vector<range> found;
  const v1::RangeRow* previous = nullptr;
  std::uint64_t dying_stream = 0;
  for (const v1::RangeRow& row : given.ranges()) {
    range r = restored_range(row, at);
    const stream_row* const s = at.streams.find(r.stream);
    if (s == nullptr || !proto::selects(settings, s->name))
      return invalid("stream {} does not exist, or is not selected", r.stream);
    if (!r.is_valid() || r.end > s->next_offset || r.worker.size() > proto::k_worker_bytes_max)
      return invalid("the row for offsets {} to {} of '{}' is invalid", r.next, r.end, s->name);
    if (previous != nullptr &&
        std::pair(r.stream, keeps_order && !previous->redriven() ? 0 : r.next) <
            std::pair(previous->stream_id(), previous->end()))
      return invalid("the rows of '{}' overlap, or are out of order", s->name);
    previous = &row;
    const range* const last = has == nullptr ? nullptr : has->last_of(r.stream);
    if (last != nullptr && r.end <= last->end) continue;  // the command is repeated
    if (last != nullptr && ((keeps_order && !last->redriven) || r.next < last->end))
      return invalid("the rows of '{}' overlap", s->name);
    if (r.lease != 0 && keeps_order &&
        (std::exchange(dying_stream, r.stream) == r.stream ||
         (has != nullptr && has->is_leased(r.stream))))
      return invalid("'{}' has two leases", s->name);
    found.push_back(std::move(r));
  }
  return found;
}

}  // namespace

void subscription_table::note_touched(std::uint64_t id, std::uint64_t position) {
  for (const std::uint64_t number : ledger_.touched)
    journal_.push_back({position, id, number});
  ledger_.touched.clear();
  for (; journal_.size() > k_journal_changes_max; journal_.pop_front())
    journal_from_ = journal_.front().position + 1;
}

// A range that does not change keeps its place in the order by time, so the pages meet it once.
// Every other one is in the journal.
bool subscription_table::save_ranges(backup_place& place, std::uint64_t log_end,
                                     v1::SavedConsumers& to) const {
  if (place.since < journal_from_ || place.since > log_end) {
    place = {.since = log_end};
    to.set_starts_over(true);
  }
  std::size_t looks = 0;
  boost::unordered_flat_set<std::uint64_t> sent;
  auto next = std::ranges::lower_bound(journal_, place.since, {}, &range_change::position);
  for (; next != journal_.end(); ++next) {
    if (looks++ >= k_page_ranges && next->position != place.since) {
      place.since = next->position;
      return false;
    }
    place.since = next->position;
    if (!sent.insert(next->range).second) continue;
    const auto owner = by_id_.find(next->subscription);
    const range* const r =
        owner == by_id_.end() ? nullptr : owner->second->ranges().find(next->range);
    r == nullptr ? to.add_removed(next->range) : save_range(*r, next->subscription, streams_, to);
  }
  place.since = log_end;
  for (auto s = by_id_.lower_bound(place.subscription); s != by_id_.end(); ++s) {
    if (s->first != place.subscription) place = {.since = log_end, .subscription = s->first};
    const range_table& ranges = s->second->ranges();
    for (auto r = ranges.by_time().lower_bound({place.time_ms, place.range});
         r != ranges.by_time().end(); ++r) {
      std::tie(place.time_ms, place.range) = *r;
      if (looks++ >= k_page_ranges) return false;
      save_range(*ranges.find(r->second), s->first, streams_, to);
    }
  }
  return true;
}

status subscription_table::take_restore(const v1::ConsumerCommand& c, const consumer_step& at) {
  const v1::ConsumerCommand::Restore& given = c.restore();
  if (!given.has_subscription()) return {};
  subscription* s = lookup({c.name()});
  const auto same_id = by_id_.find(c.id());
  if (s != nullptr && s->id == c.id() && !restoring_.contains(s->id)) return {};  // repeated
  if (s != (same_id == by_id_.end() ? nullptr : same_id->second))
    return error{errc::already_exists, "its name or its id is in use"};

  v1::SubscriptionRow row = restored_row(c, at);
  const v1::SubscriptionSettings& settings = row.settings();
  if (auto good = proto::check_settings(settings); !good) return good;
  if (c.id() == 0 || c.id() > k_setting_max || row.position() > at.position)
    return invalid("its id or its position is impossible");
  const auto continues = [&](const v1::SubscriptionSettings& known) {
    return known.has_prefix() == settings.has_prefix() && known.order() == settings.order() &&
           proto::selector_of(known) == proto::selector_of(settings);
  };
  if (!given.first() && (s == nullptr || !continues(s->settings())))
    return invalid("it was deleted or replaced meanwhile");
  auto more = new_ranges(given, settings, given.first() ? nullptr : &s->ranges(), at);
  if (!more) return more.error();
  const std::size_t has = s == nullptr ? 0 : s->ranges().size();
  const std::size_t total = (given.first() ? 0 : has) + more->size();
  if (given.has_total() && total != given.total())
    return invalid("it has {} rows instead of {}", total, given.total());
  if ((s == nullptr && by_id_.size() >= proto::k_subscriptions_max) ||
      total > k_restored_ranges_max || ledger_.count - has + total > k_restored_cluster_ranges_max)
    return error{errc::limit_reached, "there would be too many subscriptions or rows; delete some"};

  if (given.first() && s != nullptr) remove(*s);
  if (given.first()) s = &add(c.id(), row);
  if (!row.restoring()) restoring_.erase(s->id);
  selectors_.of(settings).caught_up.erase(s->id);
  s->take_restored(std::move(row), *std::move(more));
  file(*s);
  return {};
}

}  // namespace cairn::actors
