// GET /v1/log/last.
#include "net/http/api/handlers.hpp"
#include "net/http/api/json_members.hpp"
#include "net/service/last_records.hpp"

namespace cairn::net {
namespace {

/// Reads a page in steps, and sends it in pieces. As in record_response, the text of a step is in
/// the thread's record_cache, so a client that stops reading costs one piece of memory.
///
/// Invariant: `left_` asks for what has not been sent whole.
class last_response final : public body_stream {
public:
  explicit last_response(exchange& x)
      : x_(x), left_(std::get<last_query>(x.parameters.read.what)) {}

  void ask() {
    last_query step = left_;
    step.max_bytes = std::min(step.max_bytes, k_read_step_bytes);
    // Few records fit into a step if they are in large batches. Looking up more would be wasted.
    if (step_records_ > 0)
      step.max_records = std::min(step.max_records, static_cast<std::uint32_t>(4 * step_records_));
    x_.read(std::move(step), std::exchange(x_.parameters.read.linearizable, false),
            [this](outcome<last_reply> got) {
              if (auto* const reply = std::get_if<last_reply>(&got))
                return on_reply(std::move(*reply));
              fail(failure_of_last(std::get<failure>(got)));
            });
  }

  void resume(exchange& /*x*/) override {
    std::string& piece = x_.context().scratch;
    piece = x_.status == 0 ? R"({"records":[)" : "";
    fill(piece, x_.context().unsent.piece_bytes());
    if (is_last_page_ || left_.max_records == 0) return finish(piece);
    if (x_.status == 0) x_.begin_stream(200, k_json_type);
    if (!piece.empty()) return x_.put(piece);
    const bool evicted = text_ && text_->ends.empty();
    text_.reset();
    if (evicted) return x_.wait_for_cache();
    ask();
  }

private:
  void on_reply(last_reply reply) {
    if (sent_bytes_ > 0) {
      // Streams that were created since may come before the record that is half sent, and may even
      // fill the step. Their records are after the list's position.
      auto& frames = reply.frames;
      std::erase_if(frames, [this](const record_frame& one) { return one.stream < started_in_; });
      const bool is_there = frames.empty()
                                ? !reply.resume_after.empty() && reply.resume_after < started_in_
                                : frames[0].position == started_;
      if (!is_there) return x_.break_off();  // the record was removed
    }
    left_.position = reply.position;
    step_end_ = reply.resume_after;
    step_records_ = reply.frames.size();
    number_ = 0;
    if (reply.frames.empty()) {
      pass_step();
      return is_last_page_ ? resume(x_) : ask();
    }
    const records_reply page{.frames = std::move(reply.frames), .searched_to = reply.position};
    auto text = x_.context().records.add(read_format::json, page, step_records_, x_.service().now);
    if (!text) return fail({.code = text.code(), .detail = text.error().detail});
    text_ = *std::move(text);
    resume(x_);  // before other replies can evict the text
  }

  void fill(std::string& piece, std::size_t bytes_max) {
    while (piece.size() < bytes_max && text_ && number_ < text_->ends.size()) {
      const std::string_view record = text_->at(number_).substr(is_first_ ? 1 : 0);  // the comma
      if (!is_first_ && record.size() > left_.max_bytes) {
        left_.max_records = 0;
        return;
      }
      const std::string_view part = record.substr(sent_bytes_, bytes_max - piece.size());
      piece += part;
      sent_bytes_ += part.size();
      if (sent_bytes_ < record.size()) {
        started_ = text_->positions[number_];
        started_in_ = text_->stream_at(number_);
        return;
      }
      sent_bytes_ = 0;
      is_first_ = false;
      --left_.max_records;
      left_.max_bytes -= std::min<std::uint64_t>(left_.max_bytes, record.size());
      left_.after = text_->stream_at(number_);
      if (++number_ == step_records_) pass_step();
    }
  }

  void pass_step() {
    left_.after = step_end_;
    is_last_page_ = step_end_.empty();
  }

  void finish(std::string& piece) {
    const record_offset position = left_.position.value_or(record_offset{});
    piece += ']';
    member(piece, "next_position", position.value());
    if (!is_last_page_) member(piece, "next", next_of_last(position, left_.after));
    piece += "}\n";
    if (x_.status == 0) return x_.answer(200, k_json_type, piece);
    x_.put(piece);
    x_.finish_stream();
  }

  // A page that has records ends early, and the request for the next one gets the error.
  void fail(const failure& what) {
    if (is_first_ || sent_bytes_ > 0) return x_.fail(what);
    std::string piece;
    finish(piece);
  }

  exchange& x_;
  last_query left_;
  bool is_first_ = true;  // no record has been sent whole
  bool is_last_page_ = false;
  record_cache::text_ptr text_;  // of the step's first records
  std::size_t step_records_ = 0;
  std::string step_end_;
  std::size_t number_ = 0;      // of the next record in `text_`
  std::size_t sent_bytes_ = 0;  // of that record
  record_offset started_;       // its position, if some are sent
  std::string started_in_;      // its stream, likewise
};

}  // namespace

std::optional<problem> check_read_last(exchange& x, check_input& in) {
  if (auto wrong = check_json_only(x, in)) return wrong;
  auto& query = x.parameters.read.what.emplace<last_query>();
  query.prefix = in.query.take("prefix").value_or("");
  if (auto wrong = place_last(query, in.query.take("after").value_or(""))) return wrong;
  if (auto wrong = x.who.require_all(action::read, query.prefix)) return wrong;
  std::uint64_t limit = k_read_limit_default;
  if (auto wrong = in.query.take_number("limit", 1, k_read_limit_max, limit)) return wrong;
  query.max_records = static_cast<std::uint32_t>(limit);
  query.max_bytes = k_read_bytes_default;
  if (auto wrong = in.query.take_number("max_bytes", 1, k_read_bytes_max, query.max_bytes))
    return wrong;
  return take_consistency(x, in.query);
}

void run_read_last(exchange& x, const request_head& /*head*/, std::string_view /*body*/) {
  auto response = std::make_unique<last_response>(x);
  response->ask();
  x.body = std::move(response);
}

}  // namespace cairn::net
