// Durable Streams: GET and HEAD.
//
// Records are sent in batches: a response is one batch, an event stream has one in each data event.
// The end of a batch is chosen first, because headers name it. As in
// net/http/api/record_response.hpp, the records stay in the thread's cache, and a reader that
// stalls holds only one piece.
#include "net/http/durable/durable.hpp"
#include "net/http/durable/fields.hpp"
#include "net/records/durable_body.hpp"
#include "net/service/follower.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>

namespace cairn::net {
namespace {

/// The protocol counts intervals of 20 s since 2024-10-09.
std::uint64_t current_cursor() {
  using namespace std::chrono;
  const auto intervals = (system_clock::now() - sys_days(2024y / October / 9)) / 20s;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(intervals, 0));
}

class durable_reader final : public body_stream {
public:
  explicit durable_reader(exchange& x) : x_(x) {}

  [[nodiscard]] std::optional<problem> parse(check_input& in);
  void start();
  void resume(exchange&) override;
  void drain(exchange&) override;

private:
  enum class mode : std::uint8_t { catch_up, long_poll, events };

  void on_described(const stream_reply& reply);
  void renew() { x_.service().renew(x_.stream, stream_id_, info_.expiry); }
  [[nodiscard]] record_offset next() const { return pages_->next(); }
  void find_readable_end();
  void ask();
  void on_records(const records_reply& reply, record_offset asked_at);
  void send_piece();
  void fail(failure what);
  void begin_page(record_offset end);
  void begin_batch(std::string& piece);
  void fill(std::string& piece);
  void end_batch(std::string& piece);
  void add(std::string& piece, std::string_view data);
  void add_control(std::string& piece) const;
  [[nodiscard]] std::string page_lines() const;
  [[nodiscard]] std::string etag() const;

  [[nodiscard]] durable_offset offset_of(record_offset at) const {
    return {info_.fork.generation_at(at.value(), stream_id_), at.value()};
  }
  [[nodiscard]] bool is_final() const { return info_.closed && batch_end_ == end_; }
  [[nodiscard]] bool is_json() const { return kind_ == proto::value_kind::json; }
  [[nodiscard]] std::uint64_t cursor() const { return std::max(cursor_min_, current_cursor()); }

  exchange& x_;
  mode mode_ = mode::catch_up;
  std::optional<durable_offset> from_;  // nullopt: "now"
  std::uint64_t cursor_min_ = 0;
  std::string known_etags_;

  std::uint64_t stream_id_ = 0;
  durable_info info_;
  proto::value_kind kind_ = proto::value_kind::json;
  read_format format_ = read_format::bytes;
  record_offset end_;  // of the committed records, as the node last reported it
  // Empty unless compaction may change a page. It changes when records are gone from every node.
  std::string removals_;

  record_offset batch_start_;
  record_offset batch_end_;
  std::optional<follower> pages_;  // once the stream is known; at batch_end_ between batches
  std::size_t sent_bytes_ = 0;     // of the next record
  bool in_batch_ = false;          // the start of the batch has been sent
  bool has_record_ = false;        // so has one of its records
  record_cache::text_ptr text_;
  event_data_writer event_;
};

std::optional<problem> durable_reader::parse(check_input& in) {
  if (x_.method == http_method::head) return std::nullopt;
  const auto offset = in.query.take("offset");
  from_ = durable_offset::parse(offset.value_or("-1"));
  if (!from_ && offset != "now") {
    return bad_argument(fmt::format(
        "query parameter 'offset' is '{}'; expected -1, now or a Stream-Next-Offset", *offset));
  }
  known_etags_ = field_of(in.head, "If-None-Match").value_or("");
  const auto live = in.query.take("live");
  if (!live) return std::nullopt;
  if (live != "sse" && live != "long-poll")
    return bad_argument(
        fmt::format("query parameter 'live' is '{}'; expected sse or long-poll", *live));
  if (!offset) return bad_argument("query parameter 'live' needs 'offset'");
  mode_ = live == "sse" ? mode::events : mode::long_poll;
  x_.waits = mode_ == mode::events;
  // A new cursor gives a new URL, so that a cache cannot repeat an empty response forever.
  const auto given = parse_exact_u64(in.query.take("cursor").value_or(""));
  if (given >= current_cursor() && given < k_setting_max)
    cursor_min_ = *given + 1 + x_.context().next_span_id() % 180;
  return std::nullopt;
}

// "Up to date" must include what other nodes have acknowledged, so this asks the leader.
void durable_reader::start() {
  stream_query query = from_.value_or(durable_offset{}).query(x_.stream);
  query.estimate = !from_ || from_->generation != 0;  // otherwise it starts at the lowest offset
  x_.read(std::move(query), true, [this](const outcome<stream_reply>& got) {
    if (const auto* failed = std::get_if<failure>(&got)) return fail(*failed);
    on_described(std::get<stream_reply>(got));
  });
}

void durable_reader::on_described(const stream_reply& reply) {
  const stream_info& stream = reply.info;
  const auto found = from_ ? from_->find_in(reply) : stream.stable_offset;
  if (const auto* failed = std::get_if<failure>(&found)) return fail(*failed);
  batch_start_ = batch_end_ = std::get<record_offset>(found);
  pages_.emplace(x_, read_request{records_query{.stream = x_.stream,
                                                .stream_id = stream.stream_id,
                                                .page = {batch_start_},
                                                .durable = true}});
  end_ = std::max(stream.stable_offset, batch_start_);
  if (stream.settings.compact != 0 || stream.compacted_offset.value() != 0)
    removals_ =
        fmt::format(":r{}.{}", stream.compacted_offset.value(), stream.purged_offset.value());
  stream_id_ = stream.stream_id;
  info_ = stream.durable;
  if (info_.content_type.empty()) {  // its records may have any type, so each becomes an object
    info_.content_type = k_json_type;
    format_ = read_format::json;
  }
  kind_ = kind_of_stream(info_.content_type);
  if (x_.method == http_method::head) {
    std::string lines = end_lines(offset_of(end_), info_.closed) + "Cache-Control: no-store\r\n";
    if (auto ttl_s = info_.expiry.ttl_s) {
      if (const auto limit_ms = stream.settings.expire_ms)
        ttl_s = std::min(*ttl_s, limit_ms / 1000);
      lines += fmt::format("Stream-TTL: {}\r\n", *ttl_s);
    }
    if (info_.expiry.at_ms != 0)
      lines += fmt::format("Stream-Expires-At: {}\r\n", utc_text(info_.expiry.at_ms));
    return x_.begin_stream(200, info_.content_type, lines);
  }
  renew();
  if (mode_ == mode::events) {
    next() == end_ ? on_records({.closed = info_.closed, .stable = end_}, next()) : ask();
  } else if (mode_ == mode::long_poll && next() == end_ && !x_.service().draining) {
    x_.waits = true;
    ask();
  } else if (next() == end_ || stream.bytes <= k_read_bytes_max) {
    if (reply.uses_bucket && next() < end_) return find_readable_end();
    begin_page(end_);
  } else {
    ask();  // the size of the rest is unknown, so send the result of one read
  }
}

// The headers name the page's end, so it must not reach into a pack that cannot be read. This also
// brings the records into the node's cache.
void durable_reader::find_readable_end() {
  pages_->ask(k_read_limit_max, k_read_step_bytes, {}, [this](const outcome<records_reply>& got) {
    const auto* const reply = std::get_if<records_reply>(&got);
    if (reply == nullptr && next() == batch_start_) return fail(std::get<failure>(got));
    if (reply != nullptr && reply->uses_bucket && reply->searched_to > reply->start) {
      pages_->advance(reply->searched_to);
      if (next() < end_) return find_readable_end();
    }
    const record_offset end = reply == nullptr ? next() : end_;
    pages_->advance(batch_start_);
    begin_page(end);
  });
}

void durable_reader::ask() {
  const gateway_limits& limits = x_.service().limits;
  auto wait = mode_ == mode::events ? limits.event_comment : limits.long_poll;
  // A reader that waits keeps the stream alive.
  if (const auto ttl_s = info_.expiry.ttl_s)
    wait = std::min(wait, std::chrono::milliseconds(std::max<std::uint64_t>(*ttl_s, 1) * 500));
  // The rest may be a gap, and the read would wait behind it.
  if (next() < end_) wait = {};
  pages_->ask(k_read_limit_max, k_read_step_bytes, wait,
              [this, at = next()](const outcome<records_reply>& got) {
                if (const auto* failed = std::get_if<failure>(&got)) return fail(*failed);
                on_records(std::get<records_reply>(got), at);
              });
}

/// Responses and events have whole appends: those that end in the page, or else its only one.
record_offset end_of_appends(const records_reply& page) {
  if (page.frames.empty()) return page.searched_to;
  const auto end_of = [](const record_frame& f) {
    return f.base_offset.plus(f.record_count).plus(f.rest_count);
  };
  const record_offset last = end_of(page.frames.back());
  if (last <= page.searched_to) return page.searched_to;
  const auto first = std::ranges::find(page.frames, last, end_of);
  return first == page.frames.begin() ? last : first->base_offset;
}

void durable_reader::on_records(const records_reply& reply, record_offset asked_at) {
  renew();
  if (sent_bytes_ > 0 && next() != asked_at) return x_.break_off();  // it was removed
  const record_offset last = std::max(next(), end_of_appends(reply));
  if (!reply.frames.empty()) {
    auto text = x_.context().records.add(format_, reply, k_batch_records_max, x_.service().now);
    if (!text) return fail({text.code(), text.error().detail});
    text_ = *std::move(text);
  }
  if (next() < batch_end_) return resume(x_);
  if (asked_at < batch_end_) {  // the batch ends with a gap
    pages_->advance(batch_end_);
    return send_piece();
  }
  end_ = std::max(reply.stable, next());
  info_.closed = reply.closed;
  if (mode_ != mode::events) return begin_page(last);
  if (x_.status == 0) {  // only now, so that a failure of the first read gets its status
    std::string lines = "Cache-Control: no-cache\r\nX-Accel-Buffering: no\r\n";
    if (kind_ == proto::value_kind::bytes) lines += "Stream-SSE-Data-Encoding: base64\r\n";
    x_.begin_stream(200, "text/event-stream", lines);
  }
  batch_start_ = std::exchange(batch_end_, last);
  if (next() < batch_end_) return resume(x_);
  std::string control;
  add_control(control);
  x_.put(control);
}

void durable_reader::fail(failure what) {
  // The reader reconnects and then gets the error.
  if (mode_ == mode::events && x_.status != 0 && !in_batch_) return x_.finish_stream();
  if (what.code == errc::stream_deleted && stream_id_ != 0) what.code = errc::not_found;
  x_.fail(durable_problem(std::move(what), x_.stream));
}

void durable_reader::begin_page(record_offset end) {
  batch_end_ = end;
  x_.waits = false;
  if (next() == end && mode_ == mode::long_poll) return x_.answer(204, {}, {}, page_lines());
  if (from_ && (known_etags_ == "*" || known_etags_.find(etag()) != std::string::npos))
    return x_.answer(304, {}, {}, page_lines());
  if (next() == end) return x_.answer(200, info_.content_type, is_json() ? "[]" : "", page_lines());
  resume(x_);
}

std::string durable_reader::etag() const {
  // A 304 response cannot remove Stream-Up-To-Date, so the tag depends on it.
  return fmt::format(R"("{}:{}:{}{}{}")", stream_id_, batch_start_.value(), batch_end_.value(),
                     removals_,
                     is_final()          ? ":c"
                     : batch_end_ < end_ ? ":m"
                                         : "");
}

std::string durable_reader::page_lines() const {
  std::string lines = end_lines(offset_of(batch_end_), is_final());
  const bool polls = mode_ == mode::long_poll;
  if (batch_end_ == end_) lines += "Stream-Up-To-Date: true\r\n";
  if (polls && !is_final()) lines += fmt::format("Stream-Cursor: {}\r\n", cursor());
  if (!from_ || (polls && batch_start_ == batch_end_)) return lines + "Cache-Control: no-store\r\n";
  // Limit caching: "-1" may soon mean another stream, and a catch-up read must not get an outdated
  // end.
  const bool lasts = removals_.empty() && from_->generation == stream_id_ &&
                     (polls || batch_end_ < end_ || is_final());
  return lines + fmt::format("ETag: {}\r\nCache-Control: {}, {}\r\n", etag(),
                             x_.service().config.keeper ? "private" : "public",
                             lasts ? "max-age=60, stale-while-revalidate=300" : "no-cache");
}

// Sends one piece, or asks the node for the records that it needs.
void durable_reader::resume(exchange&) {
  if (next() == batch_end_) {
    text_.reset();
    const bool old = x_.service().now - x_.started >= x_.service().limits.event_stream_age;
    return is_final() || old || x_.service().draining ? x_.finish_stream() : ask();
  }
  if (!text_ || !text_->has(next())) {
    const bool evicted = text_ && text_->ends.empty();
    // A stream with a content type is never compacted.
    const bool shares = format_ == read_format::bytes || !pages_->may_be_removed();
    text_ = shares ? x_.context().records.find(stream_id_, format_, next()) : nullptr;
    if (!text_) return evicted ? x_.wait_for_cache() : ask();
  }
  send_piece();
}

void durable_reader::send_piece() {
  std::string& piece = x_.context().scratch;
  piece.clear();
  if (!in_batch_) begin_batch(piece);
  fill(piece);
  if (next() == batch_end_) end_batch(piece);
  if (x_.status == 0) {
    if (!in_batch_) return x_.answer(200, info_.content_type, piece, page_lines());
    x_.begin_stream(200, info_.content_type, page_lines());
  }
  x_.put(piece);
  if (!in_batch_ && mode_ != mode::events) return x_.finish_stream();
  if (piece.empty()) ask();  // all records were empty; without output, resume() is not called
}

void durable_reader::begin_batch(std::string& piece) {
  in_batch_ = true;
  has_record_ = false;
  if (mode_ == mode::events) event_.begin(piece, kind_ == proto::value_kind::bytes);
  if (is_json()) add(piece, "[");
}

void durable_reader::fill(std::string& piece) {
  // Small steps, because a line end grows to six bytes in an event.
  constexpr std::size_t k_step_bytes = 1024;
  const std::size_t bytes_max = x_.context().unsent.piece_bytes();
  while (piece.size() < bytes_max && next() < batch_end_ && text_->has(next())) {
    std::string_view record = text_->of(next());
    if (format_ == read_format::json) record.remove_prefix(1);  // the comma
    if (is_json() && sent_bytes_ == 0 && std::exchange(has_record_, true)) add(piece, ",");
    add(piece, record.substr(sent_bytes_, k_step_bytes));
    sent_bytes_ += k_step_bytes;
    if (sent_bytes_ < record.size()) continue;
    sent_bytes_ = 0;
    pages_->advance(std::min(text_->after(next()), batch_end_));
  }
}

void durable_reader::end_batch(std::string& piece) {
  in_batch_ = false;
  if (is_json()) add(piece, "]");
  if (mode_ != mode::events) return;
  event_.end(piece);
  add_control(piece);
}

void durable_reader::add(std::string& piece, std::string_view data) {
  if (mode_ == mode::events) return event_.add(piece, data);
  piece += data;
}

void durable_reader::add_control(std::string& piece) const {
  piece.append("event: control\ndata:{\"streamNextOffset\":\"").append(offset_of(next()).text());
  if (!is_final()) piece.append(R"(","streamCursor":")").append(std::to_string(cursor()));
  piece += next() == end_ ? R"(","upToDate":true)" : "\"";
  piece += is_final() ? ",\"streamClosed\":true}\n\n" : "}\n\n";
}

void durable_reader::drain(exchange&) {
  if (!x_.waits || stream_id_ == 0 || next() < batch_end_) return;
  x_.cancel();
  if (mode_ == mode::events) return x_.finish_stream();
  begin_page(next());
}

}  // namespace

std::optional<problem> check_durable_read(exchange& x, check_input& in) {
  x.body = std::make_unique<durable_reader>(x);
  return static_cast<durable_reader&>(*x.body).parse(in);
}

void run_durable_read(exchange& x, const request_head&, std::string_view) {
  static_cast<durable_reader&>(*x.body).start();
}

}  // namespace cairn::net
