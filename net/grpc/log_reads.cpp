// ReadLog, TailLog and ReadLast.
#include "net/grpc/methods.hpp"
#include "net/service/cursors.hpp"
#include "net/service/follower.hpp"
#include "net/service/last_records.hpp"
#include "net/service/names.hpp"
#include "proto/cairn/v1/api.pb.h"
#include "proto/record_filter.hpp"
#include "proto/record_walk.hpp"

#include <fmt/format.h>

namespace cairn::net::rpc {
namespace {

/// Writes the fields of a LogRecord. False if it is a malformed event.
bool put_log_record(std::string& out, const proto::record_walk& walk, byte_span record) {
  using entry = v1::LogRecord;
  const record_frame& frame = walk.frame();
  put_number(out, entry::kPositionFieldNumber, walk.position().value());
  put_bytes(out, entry::kStreamFieldNumber, frame.stream);
  if (!walk.is_event()) {
    put_stored_record(out, walk.offset(), frame.timestamp_ms, as_text(record));
    return true;
  }
  std::vector<proto::command> event;
  if (byte_span bytes = frame.payload.span(); !proto::next_write(bytes, event)) return false;
  put_number(out, entry::kTimestampMsFieldNumber, static_cast<std::uint64_t>(frame.timestamp_ms));
  if (const auto* const trim = event[0].as<proto::op::trim>()) {
    put_number(out, entry::kTrimmedBeforeFieldNumber, trim->before_offset);
  } else {
    put_number(out, entry::kDeletedFieldNumber, 1);
  }
  return true;
}

/// Sends one page each time it is called. It lives in call::next.
struct log_page_reader {
  follower pages;
  read_page wanted;  ///< the client's limits
  bool follows = false;
  bool first_page = true;
  record_offset asked_at{};

  void operator()(call& c) {
    if (!c.check(c.who.recheck())) return;
    const auto wait = follows && !first_page ? c.service().limits.event_comment : wanted.wait;
    const auto bytes = std::min(wanted.max_bytes, follows ? k_read_step_bytes : c.room_bytes());
    c.waits = follows || wait.count() > 0;
    asked_at = pages.next();
    pages.ask(wanted.max_records, bytes, wait, [this, &c](const outcome<records_reply>& got) {
      if (const auto* const reply = std::get_if<records_reply>(&got)) return on_reply(c, *reply);
      failure what = std::get<failure>(got);
      what.position = pages.asked_at();
      c.fail(what);
    });
  }

  void on_reply(call& c, const records_reply& reply) {
    std::string out;
    if (!c.check(put_records(out, reply, std::min(wanted.max_bytes, c.room_bytes())))) return;
    if (const auto expired = pages.take_expired())
      put_number(out, v1::ReadLogResponse::kExpiredBeforeFieldNumber, expired->value());
    if (const auto warning = follows ? pages.take_warning() : pages.warning(); !warning.empty())
      put_bytes(out, v1::ReadLogResponse::kWarningFieldNumber, warning);
    const bool has_passed = pages.is_filtered() && pages.next() > asked_at;
    if (!std::exchange(first_page, false) && !has_passed && out.empty()) return;
    if (pages.is_filtered()) {
      put_number(out, v1::ReadLogResponse::kFilteredFieldNumber, 1);
      put_number(out, v1::ReadLogResponse::kWhereSyntaxFieldNumber, proto::record_filter::k_syntax);
    }
    put_number(out, v1::ReadLogResponse::kNextPositionFieldNumber, pages.next().value());
    put_number(out, v1::ReadLogResponse::kEndPositionFieldNumber, pages.end_position().value());
    c.send_encoded(std::move(out));
    if (!follows) c.finish();
  }

  /// Advances `pages` to the first record that is left out, or to the end of the search.
  status put_records(std::string& out, const records_reply& reply, std::uint64_t bytes_max) {
    std::string fields;
    std::uint32_t count = 0;
    proto::record_walk walk(reply.frames);
    for (byte_span record; !walk.at_end();) {
      const bool found = walk.next(record);
      if (!found && walk.ok()) break;  // only a gap was left
      pages.advance(walk.position());
      if (count++ == wanted.max_records) return {};
      fields.clear();
      if (!found || !put_log_record(fields, walk, record)) {
        return error{errc::corruption,
                     fmt::format("invalid record at position {}", pages.next().value())};
      }
      const std::size_t before = out.size();
      put_bytes(out, v1::ReadLogResponse::kRecordsFieldNumber, fields);
      if (before > 0 && out.size() > bytes_max) {
        out.resize(before);
        return {};
      }
    }
    // Without frames, the follower has moved by itself, or keeps a start time.
    if (!reply.frames.empty()) pages.advance(reply.searched_to);
    return {};
  }
};

void start_reading_log(call& c, bool follows) {
  v1::ReadLogRequest asked;
  if (!c.parse(c.take(), asked) || !c.check(check_selection(asked.prefix()))) return;
  log_query query{asked.prefix()};
  if (!take_amounts(c, {asked.limit(), asked.max_bytes(), asked.wait_ms()}, follows, query.page))
    return;
  if (asked.has_position()) query.page.start = record_offset(asked.position());
  if (asked.has_time_ms()) query.page.start = start_at_time{asked.time_ms()};
  if (asked.latest()) query.page.start = start_before_end{};
  if (asked.has_last()) query.page.start = start_at_last{asked.last()};
  if (asked.has_cursor()) query.page.start = start_at_cursor{asked.cursor()};
  const auto filter = filter_of({asked.where().begin(), asked.where().end()});
  if (!filter) return c.fail({filter.code(), filter.error().detail});
  const auto question = std::make_shared<read_request>(read_request{query, asked.linearizable()});
  const auto start = [&c, question, follows, where = *filter] {
    const scan_reach reach = follows ? scan_reach::endless : scan_reach::page;
    c.next = log_page_reader{
        .pages = {c, *question, where, reach}, .wanted = *question->page(), .follows = follows};
    c.next(c);
  };
  if (!asked.has_cursor()) {
    if (c.check(c.who.require_all(action::read, asked.prefix()))) start();
  } else if (c.check(check_stream_name(asked.cursor(), "cursor"))) {
    start_at_log_cursor(c, asked.cursor(), *question, asked.has_prefix(), start);
  }
}

void answer_last(call& c, const last_reply& reply, std::uint64_t bytes_max) {
  using response = v1::ReadLastResponse;
  std::string out;
  std::string fields;
  std::string_view end = reply.resume_after;
  proto::record_walk walk(reply.frames);
  for (std::size_t i = 0; i < reply.frames.size(); ++i) {
    fields.clear();
    if (byte_span record; !walk.next(record) || !put_log_record(fields, walk, record)) {
      return c.fail({errc::corruption,
                     fmt::format("invalid record at position {}", walk.position().value())});
    }
    const std::size_t before = out.size();
    put_bytes(out, response::kRecordsFieldNumber, fields);
    if (i == 0 || out.size() <= bytes_max) continue;
    out.resize(before);
    end = reply.frames[i - 1].stream;
    break;
  }
  put_number(out, response::kNextPositionFieldNumber, reply.position.value());
  if (!end.empty()) put_bytes(out, response::kNextFieldNumber, next_of_last(reply.position, end));
  c.send_encoded(std::move(out));
  c.finish();
}

}  // namespace

void read_last(call& c) {
  v1::ReadLastRequest asked;
  read_page page;
  if (!c.parse(c.take(), asked) ||
      !take_amounts(c, {asked.limit(), asked.max_bytes()}, false, page))
    return;
  const std::uint64_t bytes_max = std::min(page.max_bytes, c.room_bytes());
  last_query query{
      .prefix = asked.prefix(), .max_records = page.max_records, .max_bytes = bytes_max};
  if (!c.check(place_last(query, asked.after())) ||
      !c.check(c.who.require_all(action::read, query.prefix)))
    return;
  c.read(std::move(query), asked.linearizable(), [&c, bytes_max](const outcome<last_reply>& got) {
    if (const auto* const reply = std::get_if<last_reply>(&got))
      return answer_last(c, *reply, bytes_max);
    c.fail(failure_of_last(std::get<failure>(got)));
  });
}

void read_log(call& c) {
  start_reading_log(c, false);
}

void tail_log(call& c) {
  start_reading_log(c, true);
}

}  // namespace cairn::net::rpc
