// Consume, ConsumeStream, Read and Tail.
#include "net/grpc/methods.hpp"
#include "net/service/follower.hpp"
#include "net/service/names.hpp"
#include "proto/cairn/v1/api.pb.h"
#include "proto/log/v1/log.pb.h"
#include "proto/record_filter.hpp"
#include "proto/record_walk.hpp"

#include <fmt/format.h>

namespace cairn::net::rpc {

namespace {

/// Sends one page of records each time it is called. It lives in call::next.
struct page_reader {
  follower pages;
  read_page wanted;      ///< the client's limits
  bool proglog = false;  ///< a ConsumeResponse for each record, instead of a ReadResponse
  bool follows = false;
  bool first_page = true;
  std::optional<record_offset> wait_at{};  ///< the stream's end, while it is below the start
  record_offset asked_at{};

  void operator()(call& c) {
    if (!c.use_stream()) return;
    const auto wait =
        follows && (proglog || !first_page) ? c.service().limits.event_comment : wanted.wait;
    const auto bytes = std::min(wanted.max_bytes, follows ? k_read_step_bytes : c.room_bytes());
    c.waits = follows || wait.count() > 0;
    if (const auto end = std::exchange(wait_at, {})) {
      return c.read(records_query{.stream = c.stream, .page = {*end, 1, 1, wait}},
                    [this, &c](const outcome<records_reply>& got) {
                      if (const auto* failed = std::get_if<failure>(&got)) on_failure(c, *failed);
                    });
    }
    asked_at = pages.next();
    pages.ask(wanted.max_records, bytes, wait, [this, &c](const outcome<records_reply>& got) {
      if (const auto* failed = std::get_if<failure>(&got)) return on_failure(c, *failed);
      on_reply(c, std::get<records_reply>(got));
    });
  }

  void on_failure(call& c, failure what) {
    if (proglog && follows && what.code == errc::offset_not_written && what.bounds) {
      // proglog waits for any future offset. Its clients rely on that when a follower lags.
      wait_at = std::min(what.bounds->next, pages.next());
      return;
    }
    what.offset = pages.asked_at();
    c.fail(what);
  }

  void on_reply(call& c, const records_reply& reply) {
    std::string out;
    if (!c.check(put_records(out, reply, std::min(wanted.max_bytes, c.room_bytes())))) return;
    if (const auto warning = follows ? pages.take_warning() : pages.warning(); !warning.empty())
      put_bytes(out, v1::ReadResponse::kWarningFieldNumber, warning);
    const bool has_passed = pages.is_filtered() && pages.next() > asked_at;
    if (!proglog && (first_page || has_passed || !out.empty())) {
      using page = v1::ReadResponse;
      put_number(out, page::kStreamIdFieldNumber, reply.stream_id);
      put_bytes(out, page::kStreamFieldNumber, c.stream);
      put_number(out, page::kNextOffsetFieldNumber, pages.next().value());
      put_number(out, page::kEndOffsetFieldNumber, pages.end().value());
      if (pages.is_filtered()) {
        put_number(out, page::kFilteredFieldNumber, 1);
        put_number(out, page::kWhereSyntaxFieldNumber, proto::record_filter::k_syntax);
      }
      std::string prefix;
      put_prefix(prefix, out.size());
      out.insert(0, prefix);
    }
    first_page = false;
    c.send_framed(std::move(out));
    if (!follows) c.finish();
  }

  /// Advances `pages`.
  status put_records(std::string& out, const records_reply& reply, std::uint64_t bytes_max) {
    std::string scratch;
    std::uint32_t count = 0;
    proto::record_walk walk(reply.frames, reply.start);
    for (byte_span record; walk.next(record);) {
      const std::size_t before = out.size();
      if (!put_record(out, scratch, walk, record)) return damaged();
      if (before > 0 && out.size() > bytes_max) {
        out.resize(before);
        return {};
      }
      pages.advance(walk.next_offset());
      if (++count >= wanted.max_records || out.size() >= bytes_max) break;
    }
    // Without frames, the follower has moved by itself, or keeps a start time.
    if (!reply.frames.empty()) pages.advance(proto::place_after(walk, reply));
    return walk.ok() ? status() : damaged();
  }

  bool put_record(std::string& out, std::string& fields, const proto::record_walk& at,
                  byte_span encoded) const {
    fields.clear();
    if (!proglog) {
      put_stored_record(fields, at.offset(), at.frame().timestamp_ms, as_text(encoded));
      put_bytes(out, v1::ReadResponse::kRecordsFieldNumber, fields);
      return true;
    }
    using consumed = proglog::v1::Record;
    proto::record_view record;
    if (!proto::decode_record(encoded, record)) return false;
    put_bytes(fields, consumed::kValueFieldNumber, as_text(record.value));
    put_number(fields, consumed::kOffsetFieldNumber, at.offset().value());
    put_number(fields, consumed::kTermFieldNumber, at.frame().term.value());
    const auto length_bytes = google::protobuf::io::CodedOutputStream::VarintSize64(fields.size());
    put_prefix(out, 1 + length_bytes + fields.size());
    put_bytes(out, proglog::v1::ConsumeResponse::kRecordFieldNumber, fields);
    return true;
  }

  [[nodiscard]] error damaged() const {
    return {errc::corruption, fmt::format("invalid record at offset {}", pages.next().value())};
  }
};

void start_consuming(call& c, bool follows) {
  proglog::v1::ConsumeRequest asked;
  if (!c.parse(c.take(), asked) || !c.use_stream()) return;
  records_query request{c.stream};
  request.page.start = record_offset(asked.offset());
  request.page.max_records = follows ? k_read_limit_max : 1;
  request.needs_record = !follows;
  request.page.max_bytes =
      2 * k_read_bytes_default;  // usually a whole frame, so that it is read once
  c.next = page_reader{
      .pages = {c, {request}}, .wanted = request.page, .proglog = true, .follows = follows};
  c.next(c);
}

status at_most(std::string_view field, std::uint64_t value, std::uint64_t most) {
  if (value <= most) return {};
  return error{errc::invalid_argument,
               fmt::format("{} is {}; the limit is {}", field, value, most)};
}

void start_reading(call& c, bool follows) {
  v1::ReadRequest asked;
  if (!c.parse(c.take(), asked) || !c.use_stream(asked.stream())) return;
  records_query request{c.stream};
  if (!take_amounts(c, {asked.limit(), asked.max_bytes(), asked.wait_ms()}, follows, request.page))
    return;
  if (asked.has_offset()) request.page.start = record_offset(asked.offset());
  if (asked.has_time_ms()) request.page.start = start_at_time{asked.time_ms()};
  if (asked.latest() || asked.has_last()) request.page.start = start_before_end{asked.last()};
  if (asked.has_cursor()) request.page.start = start_at_cursor{asked.cursor()};
  if (asked.has_cursor() && !c.check(check_stream_name(asked.cursor(), "cursor"))) return;
  request.may_be_missing = asked.may_be_missing();
  request.stream_id = asked.stream_id();
  const auto filter = filter_of({asked.where().begin(), asked.where().end()});
  if (!filter) return c.fail({filter.code(), filter.error().detail});
  const scan_reach reach = follows ? scan_reach::endless : scan_reach::page;
  c.next = page_reader{.pages = {c, {request, asked.linearizable()}, *filter, reach},
                       .wanted = request.page,
                       .follows = follows};
  c.next(c);
}

}  // namespace

bool take_amounts(call& c, read_amounts asked, bool follows, read_page& page) {
  page.max_records = static_cast<std::uint32_t>(follows ? k_read_limit_max : k_read_limit_default);
  if (asked.limit != 0) page.max_records = asked.limit;
  page.max_bytes = asked.max_bytes != 0 ? asked.max_bytes : k_read_bytes_default;
  page.wait = std::chrono::milliseconds(asked.wait_ms);
  return c.check(at_most("limit", asked.limit, k_read_limit_max)) &&
         c.check(at_most("max_bytes", asked.max_bytes, k_read_bytes_max)) &&
         c.check(at_most("wait_ms", asked.wait_ms, follows ? 0 : k_read_wait_ms_max));
}

void put_stored_record(std::string& out, record_offset offset, unix_ms timestamp_ms,
                       std::string_view record) {
  using stored = v1::StoredRecord;
  put_number(out, stored::kOffsetFieldNumber, offset.value());
  put_number(out, stored::kTimestampMsFieldNumber, static_cast<std::uint64_t>(timestamp_ms));
  put_bytes(out, stored::kRecordFieldNumber, record);
}

void consume(call& c) {
  start_consuming(c, false);
}

void consume_stream(call& c) {
  start_consuming(c, true);
}

void read(call& c) {
  start_reading(c, false);
}

void tail(call& c) {
  start_reading(c, true);
}

}  // namespace cairn::net::rpc
