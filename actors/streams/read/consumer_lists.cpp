// Describes subscriptions and cursors, with their lag.
#include "actors/state/streams/log_cursor_table.hpp"
#include "actors/state/streams/selected_streams.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/subscriptions/scheduled.hpp"
#include "actors/streams/read/awaited_restore.hpp"
#include "actors/streams/read/consumer_search.hpp"
#include "storage/base/invalid.hpp"

#include <charconv>

namespace cairn::actors {
namespace {

/// The search for the oldest record looks no further. It then reports an age that may be too high.
constexpr std::size_t k_oldest_ranges_max = 32;

bool is_shown(const consumer_page& page, std::string_view name, bool is_prefix) {
  return !page.shown || (*page.shown)(name, is_prefix);
}

/// Takes a number and the dot after it from the front of `rest`.
bool take_dotted(std::string_view& rest, std::uint64_t& number) {
  const auto [after, failure] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
  rest.remove_prefix(static_cast<std::size_t>(after - rest.data()));
  if (failure != std::errc{} || !(rest.empty() || rest.starts_with('.'))) return false;
  rest.remove_prefix(std::min<std::size_t>(rest.size(), 1));
  return true;
}

error bad_after() {
  return invalid("after: expected the value of `next` in the previous page");
}

/// Offers `add` the entry that the query names, or else those of its page. Only those that `add`
/// accepts count. False: the named one is missing or refused.
bool fill_page(const auto& all, const auto& query, auto& list, auto add) {
  if (!query.name.empty()) {
    const auto one = all.find(query.name);
    return one != all.end() && add(one->first, one->second);
  }
  auto it = all.upper_bound(query.page.after);
  for (std::uint32_t count = 0; it != all.end() && count < query.page.limit; ++it)
    count += add(it->first, it->second) ? 1U : 0U;
  if (it != all.end()) list.set_next(std::prev(it)->first);
  return true;
}

/// A record that is being copied to the dead-letter stream is leased to a node.
range_state shown_state(range_state state) {
  return state == v1::PendingRow::DYING ? v1::PendingRow::LEASED : state;
}

v1::PendingRow pending_row(const stream_state& state, const range& r) {
  const auto* const s = state.find(r.stream);
  CAIRN_CHECK(s != nullptr, "range {} has outlived its stream", r.id);
  v1::PendingRow row;
  row.set_stream(s->name);
  row.set_offset(r.next);
  row.set_end_offset(r.lease != 0 ? r.lease_end : r.end);
  row.set_state(shown_state(r.state));
  row.set_attempt(r.attempt);
  if (!r.worker.empty()) row.set_worker(r.worker);
  if (r.state == v1::PendingRow::DYING) row.set_worker("(dead letter)");
  if (r.state != v1::PendingRow::PARKED) row.set_due_ms(static_cast<unix_ms>(r.rank));
  if (const std::string text = r.live_error(state.tables().view); !text.empty())
    row.set_last_error(text);
  return row;
}

/// Says so if a subscription probably selects less than its author meant. Empty: it does not.
std::string selection_warning(const stream_state& state, const v1::SubscriptionSettings& settings,
                              const consumer_page& page) {
  const std::string& name = proto::selector_of(settings);
  if (settings.has_prefix()) {
    if (name.empty() || selects_any(state, name)) return {};
    const std::string_view topic = topic_of_prefix(name);
    return topic.empty() ? fmt::format("No stream starts with {} yet.", name)
                         : fmt::format("There is no topic {} yet.", topic);
  }
  if (const auto* const s = state.find(name)) {
    const std::uint32_t partitions = state.topics().partitions_of(s->id);
    if (partitions <= 1) return {};
    return fmt::format(
        "The stream {0} is only partition 0 of a topic with {1} partitions. To get all of them, "
        "subscribe to the prefix {0}~ instead.",
        name, partitions);
  }
  const std::string folder = name + '/';
  if (selects_any(state, folder) && is_shown(page, folder, true))
    return fmt::format("{}: no such stream yet; did you mean the prefix {}?", name, folder);
  return fmt::format("{}: no such stream yet.", name);
}

/// Judges by the delays that end first and last, so that it costs the same for any number.
bool is_full_of_scheduled(const range_table& ranges) {
  constexpr std::size_t k_looks = 32;
  const range_table::queue& delayed = ranges.in(v1::PendingRow::DELAYED);
  if (ranges.room() > 0 || delayed.size() <= std::max(ranges.size() / 2, k_looks)) return false;
  const auto count_from = [&](auto it) {
    return std::count_if(it, std::next(it, k_looks),
                         [&](const auto& one) { return is_scheduled(*ranges.find(one.second)); });
  };
  return std::cmp_greater_equal(count_from(delayed.begin()) + count_from(delayed.rbegin()),
                                k_looks);
}

/// True if an unfinished undo or merge writes a selected stream. Applying waits during this search,
/// so with thousands of such streams, every prefix counts.
bool selects_unfinished_undo(const stream_state& state, const v1::SubscriptionSettings& settings) {
  constexpr std::size_t k_copies_max = 4096;
  const auto& copies = state.kept().holds();
  if (!settings.has_prefix()) {
    const auto* const s = state.find(settings.stream());
    return s != nullptr && copies.contains(s->id);
  }
  return copies.size() > k_copies_max || std::ranges::any_of(copies, [&](const auto& copy) {
           const auto* const s = state.find(copy.first);
           return s != nullptr && proto::selects(settings, s->name);
         });
}

// A range knows only a time that its first record is not older than. So this looks up ranges in
// that order, until none can have an older record than the one it has found.
status find_lag(consumer_search& search, v1::Subscription& about) {
  std::vector<range> ranges;
  log_stretch unscanned;
  std::uint64_t in_ranges = 0;
  // A merge takes all unfinished records away, and returns them at its end. A lag of 0 in between
  // would tell workers that they are done. It may begin or end during the search, so look twice.
  bool awaits_undo = false;
  const auto look_for_undo = [&](const stream_state& state) {
    awaits_undo = awaits_undo || selects_unfinished_undo(state, about.settings());
  };
  const status known =
      search.with_subscription({about.name(), about.id()}, [&](const auto& state, const auto& s) {
        for (const auto& [time_ms, id] : s.ranges().by_time()) {
          if (ranges.size() > k_oldest_ranges_max) break;
          ranges.push_back(*s.ranges().find(id));
        }
        if (s.is_behind()) unscanned = unscanned_of(s);
        in_ranges = s.ranges().records();
        look_for_undo(state);
        return status();
      });
  if (!known) return {};  // it has just been deleted
  auto oldest = search.first_selected(about.settings(), unscanned);
  if (!oldest) return oldest.error();
  if (!*oldest) about.set_lag_records(in_ranges);  // the others have expired
  if (about.has_lag_records()) about.set_lag_records(std::max(about.lag_records(), in_ranges));
  search.with_state(look_for_undo);
  if (awaits_undo) {
    about.clear_lag_records();
    about.set_warning(fmt::format("An unfinished undo may bring back more of its records.{}{}",
                                  about.warning().empty() ? "" : " ", about.warning()));
  }
  std::uint64_t unseen_ms = UINT64_MAX;
  for (std::size_t i = 0; i < ranges.size() && !(*oldest && (*oldest)->time_ms < ranges[i].time_ms);
       ++i) {
    if (i == k_oldest_ranges_max) unseen_ms = ranges[i].time_ms;
    auto first = search.first_live(ranges[i].stream, ranges[i].next, ranges[i].end);
    if (!first) return first.error();
    if (auto& record = *first; record && record->is_estimate)
      record->time_ms = std::max(record->time_ms, ranges[i].time_ms);
    if (*first && (!*oldest || (*oldest)->stream == 0 || (*first)->time_ms <= (*oldest)->time_ms))
      *oldest = *first;
    if (*first && (*first)->time_ms == ranges[i].time_ms) break;
  }
  about.set_lag_ms(
      std::max(search.age_ms(*oldest), search.age_ms(oldest_record{.time_ms = unseen_ms})));
  if (!*oldest) return {};
  // A refusal would fail the whole list, and would clear the alerts that depend on the lag.
  if ((*oldest)->may_be_removed) {
    about.set_warning(
        fmt::format("The lag may be too high, because this node's files may still have records "
                    "that a compaction has removed. Ask another node.{}{}",
                    about.warning().empty() ? "" : " ", about.warning()));
  }
  search.with_state([&](const stream_state& state) {
    const auto* const s = state.find((*oldest)->stream);
    if (s == nullptr) return;
    v1::OldestRecord& record = *about.mutable_oldest();
    record.set_stream(s->name);
    record.set_offset((*oldest)->offset);
    record.set_timestamp_ms(static_cast<unix_ms>((*oldest)->time_ms));
    if (s->settings().retention_ms != 0) record.set_retention_ms(s->settings().retention_ms);
  });
  return {};
}

}  // namespace

status answer_query(consumer_search& search, const subscriptions_query& query) {
  if (search.must_be_quick() && query.with_lag)
    return error{errc::would_block, "finding a lag may be slow"};
  v1::SubscriptionList& list = *search.reply().mutable_subscriptions();
  status found = search.with_state([&](const stream_state& state) -> status {
    const auto add = [&](const auto&, const auto& s) {
      const v1::SubscriptionSettings& of = s->settings();
      if (query.name.empty() && !is_shown(query.page, proto::selector_of(of), of.has_prefix()))
        return false;
      auto& about = *list.add_subscriptions() = s->describe(state.applied().next_position.value());
      if (query.with_lag) about.set_warning(selection_warning(state, of, query.page));
      if (is_full_of_scheduled(s->ranges())) {
        about.set_schedule_full(true);
        about.set_warning(fmt::format("It {} {}{}{}", proto::full_schedule_text(about.delayed()),
                                      proto::k_full_schedule_advice,
                                      about.warning().empty() ? "" : " ", about.warning()));
      }
      return true;
    };
    if (fill_page(state.subscriptions().all(), query, list, add)) return {};
    return missing_or_awaited(state, missing_subscription({query.name}), query.page.shown.get());
  });
  if (!found || !query.with_lag) return found;
  for (v1::Subscription& about : *list.mutable_subscriptions()) {
    if (auto good = find_lag(search, about); !good) return good;
  }
  return {};
}

status answer_query(consumer_search& search, const pending_query& query) {
  std::uint64_t first_state = 0;
  std::pair<std::uint64_t, std::uint64_t> after;
  if (std::string_view rest = query.page.after;
      !rest.empty() && !(take_dotted(rest, first_state) && take_dotted(rest, after.first) &&
                         take_dotted(rest, after.second) && rest.empty()))
    return bad_after();
  v1::PendingList& list = *search.reply().mutable_pending();
  return search.with_subscription(query.of, [&](const stream_state& state, const subscription& s) {
    std::string last;
    for (const range_state wanted : {v1::PendingRow::PARKED, v1::PendingRow::DELAYED,
                                     v1::PendingRow::LEASED, v1::PendingRow::DYING}) {
      const auto number = static_cast<std::uint64_t>(wanted);
      if (number < first_state || (query.state != 0 && query.state != shown_state(wanted)))
        continue;
      const range_table::queue& queue = s.ranges().in(wanted);
      for (auto it = number == first_state ? queue.upper_bound(after) : queue.begin();
           it != queue.end(); ++it) {
        if (static_cast<std::uint32_t>(list.rows_size()) == query.page.limit) {
          list.set_next(last);
          return status();
        }
        *list.add_rows() = pending_row(state, *s.ranges().find(it->second));
        last = fmt::format("{}.{}.{}", number, it->first, it->second);
      }
    }
    return status();
  });
}

status answer_query(consumer_search& search, const log_cursors_query& query) {
  if (search.must_be_quick() && query.with_lag)
    return error{errc::would_block, "finding a lag may be slow"};
  v1::LogCursorList& list = *search.reply().mutable_log_cursors();
  std::vector<std::uint64_t> stored_positions;
  status found = search.with_state([&](const stream_state& state) -> status {
    const auto add = [&](const std::string& name, const log_cursor_table::cursor& known) {
      if (query.name.empty() && !is_shown(query.page, known.prefix, true)) return false;
      v1::LogCursor& cursor = *list.add_cursors();
      cursor.set_name(name);
      const log_jumps& jumps = state.breaks().jumps();
      cursor.set_position(known.shown(jumps).value());
      stored_positions.push_back(known.position);
      cursor.set_prefix(known.prefix);
      cursor.set_end_position(state.applied().next_position.value());
      if (const record_offset first = jumps.lowest(state.applied().first_position);
          known.position < first.value())
        cursor.set_expired_before(jumps.shown_limit(first).value());
      return true;
    };
    if (fill_page(state.log_cursors().all(), query, list, add)) return {};
    return missing_or_awaited(state, missing_log_cursor(query.name), query.page.shown.get());
  });
  if (!found || !query.with_lag) return found;
  auto position = stored_positions.begin();
  for (v1::LogCursor& cursor : *list.mutable_cursors()) {
    v1::SubscriptionSettings selection;
    selection.set_prefix(cursor.prefix());
    const auto oldest = search.first_unread(selection, {*position++, cursor.end_position()});
    if (!oldest) return oldest.error();
    cursor.set_lag_ms(search.age_ms(*oldest));
  }
  return {};
}

status answer_query(consumer_search& search, const stream_cursors_query& query) {
  if (search.must_be_quick()) return error{errc::would_block, "listing cursors may be slow"};
  std::string_view rest = query.page.after;
  cursor_table::cursor_map::key_type after;
  if (!rest.empty() && !take_dotted(rest, after.first)) return bad_after();
  after.second = rest;
  v1::StreamCursorList& list = *search.reply().mutable_stream_cursors();
  std::vector<std::uint64_t> streams;
  for (bool more = true; more;) {
    more = search.with_state([&](const stream_state& state) {
      auto it = state.all_cursors().upper_bound(after);
      for (std::size_t i = 0; i < search_budget(k_look_rows) && it != state.all_cursors().end();
           ++i, ++it) {
        if (streams.size() == query.page.limit) {
          list.set_next(fmt::format("{}.{}", after.first, after.second));
          return false;
        }
        after = it->first;
        const auto* const s = state.find(after.first);
        if (s == nullptr || s->importing || !is_shown(query.page, s->name, false)) continue;
        v1::StreamCursor& cursor = *list.add_cursors();
        cursor.set_stream(s->name);
        cursor.set_name(after.second);
        cursor.set_offset(it->second.offset.value());
        cursor.set_next_offset(s->next_offset);
        streams.push_back(s->id);
      }
      return it != state.all_cursors().end();
    });
  }
  auto stream = streams.begin();
  for (v1::StreamCursor& cursor : *list.mutable_cursors()) {
    const auto oldest = search.first_live(*stream++, cursor.offset(), cursor.next_offset());
    if (!oldest) return oldest.error();
    cursor.set_lag_ms(search.age_ms(*oldest));
  }
  return {};
}

}  // namespace cairn::actors
