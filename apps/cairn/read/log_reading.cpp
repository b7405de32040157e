// Prints the records of all streams, of a prefix or of a topic, in commit order.
#include "apps/cairn/read/reading.hpp"
#include "net/text/rfc3339.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

struct log_place {
  net::read_from from;
  std::string prefix;
};

// A cursor brings its prefix, unless --prefix is given.
result<log_place> place_in_log(net::log_client& client, const reading_plan& plan) {
  if (!plan.start.cursor.empty()) {
    const auto cursor = client.log_cursor(plan.start.cursor);
    if (!cursor) return cursor.error();
    return log_place{{cursor->position}, plan.prefix.value_or(cursor->prefix)};
  }
  const auto from = start_in_log(client, plan.start);
  if (!from) return from.error();
  return log_place{*from, plan.prefix.value_or("")};
}

result<log_place> open_log_cursor(const reading_plan& plan, command_session& session) {
  net::log_client& client = session.client();
  const auto cursor = client.log_cursor(plan.cursor);
  if (cursor) {
    if (plan.prefix.value_or(cursor->prefix) == cursor->prefix) {
      mention_unused_start(plan, session);
      return log_place{{cursor->position}, cursor->prefix};
    }
    // It would move past records that were not printed.
    return error{errc::invalid_argument,
                 fmt::format("the cursor {} is for the prefix '{}': leave out --prefix",
                             cursor->name, cursor->prefix)};
  }
  if (cursor.code() != errc::not_found) return cursor.error();
  const auto place = place_in_log(client, plan);
  if (!place) return place.error();
  const auto position = position_in_log(client, place->prefix, {place->from});
  if (!position) return position.error();
  if (auto good = client.set_log_cursor(plan.cursor, {*position, place->prefix}); !good)
    return good.error();
  return log_place{{*position}, place->prefix};
}

// Prints no more than `left` records, and lowers it. Returns where the log continues after them.
result<log_place> print_last(net::log_client& client, const std::string& prefix,
                             record_printer& printer, std::uint64_t& left) {
  const auto position = client.read_last(prefix, [&](const net::stored_record& record) {
    printer.print(record);
    return --left > 0;
  });
  if (!position) return position.error();
  return log_place{{*position}, prefix};
}

result<log_place> open_log(const reading_plan& plan, command_session& session,
                           record_printer& printer, std::uint64_t& left) {
  if (!plan.from_last)
    return plan.cursor.empty() ? place_in_log(session.client(), plan)
                               : open_log_cursor(plan, session);
  auto place = print_last(session.client(), plan.prefix.value_or(""), printer, left);
  if (!plan.follow) left = 0;
  return place;
}

// True if a filtered page that ends at `to` may have passed records, and not only empty positions.
bool has_passed_records(net::log_client& client, const std::string& prefix,
                        const net::read_call& call, std::uint64_t to) {
  if (call.where.empty() || call.from.offset >= to) return false;
  const auto first = client.read_log(prefix, {.from = call.from, .limit = 1},
                                     [](const net::stored_record&) { return true; });
  return !first || first->count > 0;
}

// Each record is judged by itself: a restore or an undo puts old timestamps after newer ones.
bool is_in_period(const net::stored_record& record, const reading_plan& plan) {
  const auto time = net::parse_time(record.timestamp);
  return !time || (*time >= plan.since.value_or(*time) && (!plan.until || *time < *plan.until));
}

}  // namespace

status print_log_records(const reading_plan& plan, command_session& session) {
  net::log_client& client = session.client();
  output out;
  record_printer printer(plan.format, out);
  auto left = plan.limit;
  const auto place = open_log(plan, session, printer, left);
  out.flush();
  if (!place) return place.error();
  std::unique_ptr<net::log_client> saver;
  if (!plan.cursor.empty()) {
    auto opened = session.open(side_client::ignores_signals);
    if (!opened) return session.usage(opened.error().detail);
    saver = *std::move(opened);
  }
  auto saved = place->from.offset;
  const bool has_period = !saver && (plan.since || plan.until);
  net::read_call call{.from = place->from, .linearizable = true, .where = plan.where};
  std::optional<std::uint64_t> end;
  filter_warning warning;
  while (left > 0) {
    call.limit = has_period ? k_page_records : std::min(left, k_page_records);
    const auto page = client.read_log(place->prefix, call, [&](const net::stored_record& record) {
      if (has_period && (left == 0 || !is_in_period(record, plan))) return true;
      printer.print(record);
      // Deletions and trims pass every filter, but are not what it looks for.
      if (left > 0 && (plan.where.empty() || record.event.empty())) --left;
      return true;
    });
    out.flush();
    if (!page) return page.error();
    warning.add_page(page->warning, page->fields_found);
    // A move takes a position itself, so an idle follower must not move after every wait.
    if (saver && (page->count > 0 || page->expired_before != 0 || !plan.follow ||
                  has_passed_records(client, place->prefix, call, page->next_position))) {
      const net::log_cursor_change move{.position = page->next_position, .expected = saved};
      if (auto moved = saver->set_log_cursor(plan.cursor, move); !moved)
        return session.report(moved.error(), saver.get());
      saved = page->next_position;
    }
    if (!end) end = page->end_position;
    if (page->next_position >= end) warning.show();
    if (!plan.follow && page->next_position >= end) break;
    // A start time holds until a record has reached it.
    const bool too_early =
        call.from.time && page->count == 0 && page->next_position >= page->end_position;
    call.from = too_early ? place->from : net::read_from{page->next_position};
    call.linearizable = false;
    if (plan.follow || call.where.empty())
      call.wait = saver && !call.where.empty() ? k_filtered_poll : k_long_poll;
  }
  printer.finish();
  warning.show();
  return {};
}

}  // namespace cairn::cli
