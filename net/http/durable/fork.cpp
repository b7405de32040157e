#include "net/http/durable/fork.hpp"

#include "proto/record_walk.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>

namespace cairn::net {

fork_copy::fork_copy(exchange& x, durable_fields& fields, proto::batch_encoder& to,
                     std::function<void()> done)
    : x_(x), fields_(fields), to_(to), done_(std::move(done)), sub_left_(fields.sub_offset) {
  x.read(fields.fork_offset.value_or(durable_offset{}).query(fields.source), true,
         [this](const outcome<stream_reply>& got) { on_reply(got); });
}

template <class Reply>
void fork_copy::on_reply(const outcome<Reply>& got) {
  const auto* const reply = std::get_if<Reply>(&got);
  const std::optional<failure> failed = reply == nullptr ? std::get<failure>(got) : take(*reply);
  if (failed) {
    problem told = durable_problem(*failed, fields_.source);
    if (failed->code == errc::stream_deleted) told.status = 409;
    return x_.fail(told);
  }
  if (complete()) return done_();
  pages_->advance(next_);
  pages_->ask(k_read_limit_max, k_read_step_bytes, {},
              [this](const outcome<records_reply>& page) { on_reply(page); });
}

std::optional<failure> fork_copy::take(const stream_reply& reply) {
  const stream_info& source = reply.info;
  const std::string& type = source.durable.content_type;
  if (fields_.content_type.empty()) fields_.content_type = type;
  if (fields_.expiry == stream_expiry{}) fields_.expiry = source.durable.expiry;
  if (type.empty() || !iequals(media_type_of(type), media_type_of(fields_.content_type))) {
    return failure{errc::content_type_mismatch,
                   fmt::format("a fork needs the content type of its source, and '{}' has {}",
                               source.name, type.empty() ? "none" : type)};
  }
  if (source.estimated) {
    return failure{errc::unavailable, fmt::format("{}the start of '{}' is unknown; try again",
                                                  k_bucket_read_failed, source.name)};
  }
  const auto found = fields_.fork_offset ? fields_.fork_offset->find_in(reply) : source.bounds.next;
  if (const auto* failed = std::get_if<failure>(&found)) return *failed;
  const std::uint64_t end = std::get<record_offset>(found).value();
  point_ = {source.stream_id, end, sub_left_,
            source.durable.fork.generation_at(end, source.stream_id)};
  first_ = next_ = source.bounds.lowest;
  pages_.emplace(x_,
                 read_request{records_query{
                     .stream = fields_.source, .stream_id = source.stream_id, .durable = true}});
  // The copy is one batch.
  if (end - first_.value() > k_batch_records_max) {
    return failure{errc::too_large,
                   fmt::format("a fork copies at most {} records; fork at an earlier offset",
                               k_batch_records_max)};
  }
  return std::nullopt;
}

std::optional<failure> fork_copy::take(const records_reply& reply) {
  for (const record_frame& frame : reply.frames) {
    if (complete() || is_past_append_) break;
    // It has no gaps: a stream with a content type takes neither compaction nor transactions.
    proto::record_walk walk(frame, next_);
    const record_offset before = next_;
    for (proto::record_view record; !complete() && walk.next(record); next_ = walk.next_offset())
      copy(walk.offset(), record);
    if (next_ == before || !walk.ok())
      return failure{errc::corruption, fmt::format("record {} is malformed", next_.value())};
    is_past_append_ = next_.value() > point_.offset && frame.rest_count == 0;
  }
  if (!complete() && (reply.frames.empty() || is_past_append_)) {
    return failure{errc::invalid_argument,
                   fmt::format("Stream-Fork-Sub-Offset {} is beyond the end of the append",
                               point_.sub_offset)};
  }
  if (to_.size_bytes() > x_.service().limits.body_bytes) {
    return failure{errc::too_large,
                   fmt::format("a fork copies at most {} bytes; fork at an earlier offset",
                               x_.service().limits.body_bytes)};
  }
  return memory_.set(x_.context().fork_bytes, x_.who.id(), to_.size_bytes());
}

void fork_copy::copy(record_offset offset, proto::record_view record) {
  if (offset.value() >= point_.offset) {
    const bool json = record.kind == proto::value_kind::json;
    if (!json && record.value.size() > sub_left_) record.value = record.value.first(sub_left_);
    sub_left_ -= json ? 1 : record.value.size();
  }
  std::vector<proto::header_view> headers;
  for (const proto::header_view& header : record.headers)
    headers.push_back(header);
  to_.append({record.value, record.key, headers, record.kind, record.content_type,
              record.producer_time_ms, record.tombstone});
}

}  // namespace cairn::net
