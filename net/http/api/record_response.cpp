#include "net/http/api/record_response.hpp"

#include "net/http/api/event_id.hpp"
#include "net/http/api/handlers.hpp"
#include "net/outbound/url.hpp"
#include "net/text/json_out.hpp"
#include "proto/record_filter.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <limits>

namespace cairn::net {

namespace {

constexpr std::uint64_t k_unlimited = std::numeric_limits<std::uint64_t>::max();

bool is_header_safe(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c >= 0x20 && c < 0x7f; });
}

/// A stream name or a prefix as a part of a URL. Some clients would turn a plus into a space.
std::string name_in_url(std::string_view name) {
  std::string escaped;
  for (const char& c : name)
    escaped += c == '/' ? "%2F" : c == '+' ? "%2B" : std::string_view(&c, 1);
  return escaped;
}

scan_reach reach_of(const exchange& x, record_response::shape wanted) {
  if (wanted == record_response::shape::events) return scan_reach::endless;
  return x.parameters.to_the_end ? scan_reach::end : scan_reach::page;
}

}  // namespace

void record_response::start(exchange& x, shape wanted, std::string_view content_type,
                            std::string_view link_prefix) {
  if (auto* query = std::get_if<records_query>(&x.parameters.read.what)) query->stream = x.stream;
  auto response = std::make_unique<record_response>(x, wanted, content_type, link_prefix);
  x.waits = wanted == shape::events || x.parameters.read.page()->wait.count() > 0;
  response->ask(x.parameters.read.page()->wait);
  x.body = std::move(response);
}

record_response::record_response(exchange& x, shape wanted, std::string_view content_type,
                                 std::string_view link_prefix)
    : x_(x),
      shape_(wanted),
      content_type_(content_type),
      link_prefix_(link_prefix),
      pages_(x, x.parameters.read, x.parameters.filter, reach_of(x, wanted)),
      left_(full_allowance()),
      measuring_(wanted == shape::page && !x.parameters.to_the_end) {}

record_response::allowance record_response::full_allowance() const {
  if (shape_ == shape::events || x_.parameters.to_the_end) return {k_unlimited, k_unlimited};
  return {x_.parameters.read.page()->max_records, x_.parameters.read.page()->max_bytes};
}

void record_response::ask(std::chrono::milliseconds wait) {
  pages_.ask(left_.records, std::min(left_.bytes, k_read_step_bytes), wait,
             [this, at = pages_.next()](const outcome<records_reply>& got) { on_reply(got, at); });
}

void record_response::on_reply(const outcome<records_reply>& got, record_offset asked_at) {
  x_.waits = shape_ == shape::events;
  if (const auto* failed = std::get_if<failure>(&got)) return on_failure(*failed);
  const auto& reply = std::get<records_reply>(got);
  if (sent_bytes_ > 0 && pages_.next() != asked_at) return x_.break_off();  // it was removed
  const auto expired = pages_.take_expired();
  if (expired) expired_before_ = expired;
  // It is too late for the header. The request that resumes gets it.
  if (expired && x_.status != 0 && x_.parameters.format == read_format::ndjson)
    return x_.break_off();
  // Clients page until they reach Cairn-Next-Offset, and would spin at an open transaction.
  x_.parameters.readable_end =
      reply.stable < reply.bounds.next ? std::optional(pages_.end()) : std::nullopt;
  if (x_.parameters.to_the_end && !page_end_) page_end_ = pages_.end();
  if (!reply.frames.empty()) {
    auto text =
        x_.context().records.add(x_.parameters.format, reply, left_.records, x_.service().now);
    if (!text) return on_failure({.code = text.code(), .detail = text.error().detail});
    text_ = *std::move(text);
  } else if (shape_ != shape::events && !page_end_) {
    left_.records = 0;
  } else if (pages_.is_filtered() && x_.service().now - x_.started > filter_scan::k_budget_time) {
    x_.waits = true;  // a long scan may write nothing, and must still end when its client leaves
  }
  if (shape_ == shape::events) {
    const std::string events = events_before(reply, expired.has_value());
    if (x_.status == 0) begin_body();
    if (!events.empty()) x_.put(events);
    if (reply.frames.empty()) return;
  }
  if (measuring_) return measure();
  // Send now, before other replies can evict the text, so that every read makes progress.
  resume(x_);
}

std::string record_response::events_before(const records_reply& page, bool has_expired) {
  std::string text;
  // Before the id, so that a client that resumes with that has seen it.
  if (has_expired) {
    text = fmt::format("event: expired\ndata: {{\"expired_before\":{}}}\n\n",
                       page.first_position.value());
  }
  // Without this id, a client that reconnects before its first record would start anew.
  if (x_.status == 0 || has_expired) text += announce_place();
  if (const std::string warning = sent_bytes_ == 0 ? pages_.take_warning() : ""; !warning.empty())
    text += fmt::format(": warning: {}\n\n", warning);
  if (page.frames.empty()) text += pages_.is_cut_off() ? ": no leader\n\n" : k_event_comment;
  return text;
}

std::string record_response::announce_place() {
  announced_ = pages_.next();
  const auto stream_id = of_log() ? std::nullopt : std::optional(pages_.stream_id());
  return fmt::format("id: {}\n\n", event_id_of({pages_.start(), stream_id}));
}

void record_response::on_failure(const failure& what) {
  if (!measuring_ || left_.first) return fail(what);
  send_measured(true);  // the request for the next page gets the error
}

void record_response::measure() {
  if (left_.first) page_start_ = pages_.next();
  while (!complete() && text_ && text_->has(pages_.next()) && admit_record())
    pass_record();
  if (complete() || full_allowance().bytes - left_.bytes > k_read_bytes_default)
    return send_measured(complete());
  measured_.push_back(std::move(text_));
  ask({});
}

void record_response::send_measured(bool end_known) {
  measuring_ = false;
  if (end_known) page_end_ = pages_.next();
  if (!left_.first) {
    pages_.advance(page_start_);
    left_ = full_allowance();
  }
  if (!measured_.empty()) {
    if (text_) measured_.push_back(std::move(text_));
    std::ranges::reverse(measured_);
    text_ = std::move(measured_.back());
    measured_.pop_back();
  }
  resume(x_);
}

bool record_response::complete() const {
  return left_.records == 0 ||
         (shape_ == shape::page && pages_.next() >= page_end_.value_or(pages_.page_end()));
}

bool record_response::has_next() {
  if (!pages_.asked_at()) return false;  // no record has reached the start time yet
  while (text_ && !text_->has(pages_.next()) && !measured_.empty()) {
    if (text_->ends.empty()) {  // evicted; in the log, a later text would skip its records
      measured_.clear();
    } else {
      text_ = std::move(measured_.back());
      measured_.pop_back();
      if (text_->has(pages_.next())) pages_.advance(text_->exact(pages_.next()));
    }
  }
  if (text_ && text_->has(pages_.next())) return true;
  // What others have read may be newer than a revocation. A read of its own checks that.
  if (pages_.may_be_removed() || x_.who.is_outdated()) return false;
  auto found = x_.context().records.find(pages_.stream_id(), x_.parameters.format, pages_.next());
  if (!found) return false;
  text_ = std::move(found);
  return true;
}

std::string_view record_response::next_text() const {
  const bool without_comma = left_.first && x_.parameters.format == read_format::json;
  return text_->of(pages_.next()).substr(without_comma ? 1 : 0);
}

bool record_response::admit_record() {
  const std::uint64_t size = next_text().size();
  if (size > left_.bytes && !left_.first) {
    left_.records = 0;
    return false;
  }
  left_.bytes -= std::min(size, left_.bytes);
  return true;
}

void record_response::pass_record() {
  left_.first = false;
  left_.records = left_.bytes == 0 ? 0 : left_.records - 1;
  if (!pages_.is_filtered()) return pages_.advance(text_->after(pages_.next()));
  announced_ = text_->exact(pages_.next()).next();
  const record_offset next = text_->after(pages_.next());
  if (measuring_) measured_to_ = next;
  pages_.advance(page_end_ && next >= measured_to_ ? std::max(next, *page_end_) : next);
}

void record_response::fill(std::string& piece, std::size_t bytes_max) {
  while (piece.size() < bytes_max && !complete() && has_next()) {
    if (sent_bytes_ == 0 && !admit_record()) return;
    const std::string_view text = next_text();
    const std::string_view part = text.substr(sent_bytes_, bytes_max - piece.size());
    piece += part;
    sent_bytes_ += part.size();
    if (sent_bytes_ < text.size()) return;
    sent_bytes_ = 0;
    pass_record();
  }
}

// Sends one piece, or asks the node for the records that it needs.
void record_response::resume(exchange&) {
  std::string& piece = x_.context().scratch;
  piece.clear();
  if (x_.status == 0 && x_.parameters.format == read_format::json) {
    piece += of_log() ? R"({"records":[)"
                      : fmt::format(R"({{"stream":"{}","stream_id":{},"records":[)", x_.stream,
                                    pages_.stream_id());
  }
  fill(piece, x_.context().unsent.piece_bytes());
  if (complete()) {
    append_page_end(piece);
    if (x_.status == 0) {
      // An empty NDJSON page can report its progress only in headers.
      const std::string lines =
          of_log() ? fmt::format("Cairn-Next-Position: {}\r\nCairn-End-Position: {}\r\n",
                                 pages_.next().value(), shown_end().value())
                   : stream_id_line(pages_.stream_id()) + resume_line(pages_.next());
      if (pages_.is_cut_off()) x_.close_if_leaderless();
      return x_.answer(200, content_type(), piece, lines + link_line() + warning_lines());
    }
    x_.put(piece);
    return x_.finish_stream();
  }
  if (x_.status == 0) begin_body();
  // Otherwise a client that reconnects would have the same records examined again.
  if (piece.empty() && shape_ == shape::events && pages_.is_filtered() && sent_bytes_ == 0 &&
      pages_.next() > announced_)
    piece = announce_place();
  if (!piece.empty()) return x_.put(piece);
  const bool evicted = text_ && text_->ends.empty();
  text_.reset();
  if (evicted) return x_.wait_for_cache();
  ask(shape_ == shape::events ? x_.service().limits.event_comment : std::chrono::milliseconds(0));
}

std::string record_response::resume_line(record_offset at) const {
  if (shape_ != shape::page || x_.parameters.format != read_format::ndjson || of_log()) return {};
  return fmt::format("Cairn-Resume-Offset: {}\r\n", at.value());
}

std::string record_response::warning_lines() const {
  std::string lines = pages_.is_cut_off() ? "Cairn-No-Leader: true\r\n" : "";
  if (expired_before_)
    lines += fmt::format("Cairn-Expired-Before: {}\r\n", expired_before_->value());
  if (shape_ == shape::events) return lines;
  if (pages_.has_found_fields()) lines += "Cairn-Fields-Found: true\r\n";
  const std::string warning = x_.parameters.format == read_format::json ? "" : pages_.warning();
  if (!warning.empty()) lines += fmt::format("Cairn-Warning: {}\r\n", warning);
  return lines;
}

std::string record_response::link_line() const {
  if (!page_end_ || *page_end_ >= pages_.end() || x_.parameters.to_the_end) return {};
  std::string target;
  if (const auto* const log = x_.parameters.read.as<log_query>()) {
    target = fmt::format("/v1/log/records?from={}", page_end_->value());
    if (!log->prefix.empty()) target += "&prefix=" + name_in_url(log->prefix);
  } else {
    target = fmt::format("/v1/streams/{}/records?from={}&stream_id={}", name_in_url(x_.stream),
                         page_end_->value(), pages_.stream_id());
  }
  const allowance asked = full_allowance();
  if (asked.records != k_read_limit_default) target += fmt::format("&limit={}", asked.records);
  if (asked.bytes != k_read_bytes_default) target += fmt::format("&max_bytes={}", asked.bytes);
  if (const filter_ptr& filter = x_.parameters.filter) {
    for (const std::string& condition : filter->conditions())
      target += "&where=" + outbound::percent_encoded(condition);
  }
  return fmt::format("Link: <{}{}>; rel=\"next\"\r\n", link_prefix_, target);
}

std::string_view record_response::content_type() const {
  if (x_.parameters.format != read_format::bytes) return content_type_;
  return is_header_safe(text_->content_type) ? text_->content_type : k_bytes_type;
}

void record_response::begin_body() {
  std::optional<std::uint64_t> length;
  if (shape_ == shape::record) length = text_->of(pages_.next()).size();
  std::string lines = link_line();
  linked_ = !lines.empty();
  lines += stream_id_line(pages_.stream_id()) + warning_lines();
  if (page_end_) lines += resume_line(*page_end_);
  if (shape_ == shape::events) lines += "Cache-Control: no-store\r\n";
  x_.begin_stream(200, content_type(), lines, length);
}

void record_response::append_page_end(std::string& piece) const {
  if (x_.parameters.format != read_format::json) return;
  piece += of_log() ? "],\"next_position\":" : "],\"next_offset\":";
  append_number(piece, pages_.next().value());
  piece += of_log() ? ",\"end_position\":" : ",\"end_offset\":";
  append_number(piece, shown_end().value());
  if (expired_before_) piece += fmt::format(",\"expired_before\":{}", expired_before_->value());
  if (const std::string warning = pages_.warning(); !warning.empty()) {
    piece += ",\"warning\":";
    append_json_string(piece, warning);
  }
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
  // The status has been sent. After half a record, in NDJSON, or if the Link would skip records,
  // only closing the connection can signal an error.
  if (sent_bytes_ > 0 || linked_ || x_.parameters.format == read_format::ndjson)
    return x_.break_off();
  // A JSON page ends early, and the request for its next_offset gets the error.
  std::string last;
  append_page_end(last);
  if (shape_ == shape::events && what.code == errc::unavailable && x_.excluded()) {
    // Only a comment: the client must reconnect, as when a node stops. It then gets the 503.
    last = fmt::format(": {}\n\n", what.detail);
  } else if (shape_ == shape::events) {
    told = std::move(told).with_fact(unit, pages_.next().value());
    last = "event: error\ndata: " + to_json(told, write_outcome::not_a_write) + "\n";
  }
  x_.put(last);
  x_.finish_stream();
}

void record_response::drain(exchange& x) {
  if (!x.waits) return;
  if (x.status == 0) return fail({.code = errc::unavailable, .detail = "the node is stopping"});
  if (shape_ != shape::events) return x.break_off();  // it must not look complete
  left_.records = 1;                                  // finish the record that has been started
  if (sent_bytes_ > 0) return;
  x.cancel();
  x.finish_stream();
}

void record_response::cut_short(exchange& x) {
  if (sent_bytes_ > 0 && has_next()) {
    left_.records = 1;
    std::string rest;
    fill(rest, x.service().limits.output_chunk_bytes);
    x.put(rest);
  }
  fail({.code = errc::overloaded,
        .detail = fmt::format("the client stopped reading; connect again with from={}",
                              pages_.next().value())});
}

}  // namespace cairn::net
