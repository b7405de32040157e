#include "net/http/api/record_response.hpp"

#include "net/http/api/handlers.hpp"
#include "net/text/json_out.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <limits>

namespace cairn::net {

namespace {

constexpr std::uint64_t k_unlimited = std::numeric_limits<std::uint64_t>::max();

bool is_header_safe(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c >= 0x20 && c < 0x7f; });
}

}  // namespace

void record_response::start(exchange& x, shape wanted) {
  if (auto* query = std::get_if<records_query>(&x.parameters.read.what)) query->stream = x.stream;
  auto response = std::make_unique<record_response>(x, wanted);
  x.waits = wanted == shape::events || x.parameters.read.page()->wait.count() > 0;
  response->ask(x.parameters.read.page()->wait);
  x.body = std::move(response);
}

record_response::record_response(exchange& x, shape wanted)
    : x_(x),
      shape_(wanted),
      pages_(x, x.parameters.read),
      records_left_(wanted == shape::events ? k_unlimited : x.parameters.read.page()->max_records),
      bytes_left_(wanted == shape::events ? k_unlimited : x.parameters.read.page()->max_bytes) {}

void record_response::ask(std::chrono::milliseconds wait) {
  pages_.ask(records_left_, std::min(bytes_left_, k_read_step_bytes), wait,
             [this, at = pages_.next()](const outcome<read_reply>& got) { on_reply(got, at); });
}

void record_response::on_reply(const outcome<read_reply>& got, record_offset asked_at) {
  x_.waits = shape_ == shape::events;
  if (const auto* failed = std::get_if<failure>(&got)) return fail(*failed);
  const auto& reply = std::get<read_reply>(got);
  if (sent_bytes_ > 0 && pages_.next() != asked_at) return x_.break_off();  // it was removed
  if (!reply.frames.empty()) {
    auto text =
        x_.context().records.add(x_.parameters.format, reply, records_left_, x_.service().now);
    if (!text) return fail({.code = text.code(), .detail = text.error().detail});
    text_ = *std::move(text);
  } else if (shape_ == shape::events) {
    if (x_.status == 0) begin_body();
    return x_.put(k_event_comment);
  } else {
    records_left_ = 0;
  }
  // Send now, before other replies can evict the text, so that every read makes progress.
  resume(x_);
}

bool record_response::complete() const {
  return records_left_ == 0 || (shape_ == shape::page && pages_.next() >= pages_.end());
}

bool record_response::has_next() {
  if (!pages_.asked_at()) return false;  // no record has reached the start time yet
  if (text_ && text_->has(pages_.next())) return true;
  auto found = x_.context().records.find(pages_.stream_id(), x_.parameters.format, pages_.next());
  if (!found) return false;
  text_ = std::move(found);
  return true;
}

void record_response::fill(std::string& piece, std::size_t bytes_max) {
  while (piece.size() < bytes_max && !complete() && has_next()) {
    std::string_view text = text_->of(pages_.next());
    if (first_ && x_.parameters.format == read_format::json) text.remove_prefix(1);  // the comma
    if (sent_bytes_ == 0) {
      if (text.size() > bytes_left_ && !first_) {
        records_left_ = 0;
        return;
      }
      bytes_left_ -= std::min<std::uint64_t>(text.size(), bytes_left_);
    }
    const std::string_view part = text.substr(sent_bytes_, bytes_max - piece.size());
    piece += part;
    sent_bytes_ += part.size();
    if (sent_bytes_ < text.size()) return;
    sent_bytes_ = 0;
    first_ = false;
    pages_.advance(text_->after(pages_.next()));
    records_left_ = bytes_left_ == 0 ? 0 : records_left_ - 1;
  }
}

// Sends one piece, or asks the node for the records that it needs.
void record_response::resume(exchange&) {
  std::string& piece = x_.context().scratch;
  piece.clear();
  if (x_.status == 0 && x_.parameters.format == read_format::json) {
    piece +=
        of_log() ? R"({"records":[)" : fmt::format(R"({{"stream":"{}","records":[)", x_.stream);
  }
  fill(piece, x_.context().unsent.piece_bytes());
  if (complete()) {
    append_page_end(piece);
    // An empty NDJSON page can report its progress only in headers.
    if (x_.status == 0)
      return x_.answer(200, content_type(), piece,
                       of_log()
                           ? fmt::format("Cairn-Next-Position: {}\r\nCairn-End-Position: {}\r\n",
                                         pages_.next().value(), pages_.end().value())
                           : "");
    x_.put(piece);
    return x_.finish_stream();
  }
  if (x_.status == 0) begin_body();
  if (!piece.empty()) return x_.put(piece);
  const bool evicted = text_ && text_->ends.empty();
  text_.reset();
  if (evicted) return x_.wait_for_cache();
  ask(shape_ == shape::events ? x_.service().limits.event_comment : std::chrono::milliseconds(0));
}

std::string_view record_response::content_type() const {
  if (shape_ == shape::events) return "text/event-stream";
  if (x_.parameters.format == read_format::bytes) {
    return is_header_safe(text_->content_type) ? text_->content_type : k_bytes_type;
  }
  const bool lines = shape_ == shape::page && x_.parameters.format == read_format::ndjson;
  return lines ? "application/x-ndjson" : k_json_type;
}

void record_response::begin_body() {
  std::optional<std::uint64_t> length;
  if (shape_ == shape::record) length = text_->of(pages_.next()).size();
  x_.begin_stream(200, content_type(), shape_ == shape::events ? "Cache-Control: no-store\r\n" : "",
                  length);
}

void record_response::append_page_end(std::string& piece) const {
  if (x_.parameters.format != read_format::json) return;
  piece += of_log() ? "],\"next_position\":" : "],\"next_offset\":";
  append_number(piece, pages_.next().value());
  piece += of_log() ? ",\"end_position\":" : ",\"end_offset\":";
  append_number(piece, pages_.end().value());
  piece += "}\n";
}

void record_response::fail(const failure& what) {
  x_.cancel();
  const char* const unit = of_log() ? "position" : "offset";
  problem told = x_.about(what);
  if (x_.status == 0) {
    if (const auto* offset = std::get_if<record_offset>(&x_.parameters.read.page()->start)) {
      told = std::move(told).with_fact(unit, offset->value());
    }
    // proglog has one status for all offsets that are out of range.
    if (x_.parameters.format == read_format::proglog && told.status == 410) told.status = 404;
    return x_.fail(told);
  }
  // The status has been sent. After half a record, or in NDJSON, only closing the connection can
  // signal an error.
  if (sent_bytes_ > 0 || x_.parameters.format == read_format::ndjson) return x_.break_off();
  // A JSON page ends early, and the request for its next_offset gets the error.
  std::string last;
  append_page_end(last);
  if (shape_ == shape::events) {
    told = std::move(told).with_fact(unit, pages_.next().value());
    last = "event: error\ndata: " + to_json(told, write_outcome::not_a_write) + "\n";
  }
  x_.put(last);
  x_.finish_stream();
}

void record_response::drain(exchange& x) {
  if (!x.waits) return;
  if (x.status == 0) return fail({.code = errc::unavailable, .detail = "the node is stopping"});
  records_left_ = 1;  // finish the record that has been started
  if (sent_bytes_ > 0) return;
  x.cancel();
  x.finish_stream();
}

void record_response::cut_short(exchange& x) {
  if (sent_bytes_ > 0 && has_next()) {
    records_left_ = 1;
    std::string rest;
    fill(rest, x.service().limits.output_chunk_bytes);
    x.put(rest);
  }
  fail({.code = errc::overloaded,
        .detail = fmt::format("the client stopped reading; connect again with from={}",
                              pages_.next().value())});
}

}  // namespace cairn::net
