#include "actors/subscriptions/gap_survey.hpp"

#include "proto/record_walk.hpp"

namespace cairn::actors {
namespace {

/// Beyond those of the pull, so that small pulls rarely need a survey. Its streams share them.
constexpr std::uint64_t k_records_ahead = 256;
constexpr std::uint64_t k_survey_bytes_max = 2 * proto::k_pull_bytes_max;

}  // namespace

gap_survey::gap_survey(const v1::ConsumerAnswer& granted, std::uint32_t records)
    : room_(std::min<std::uint64_t>(granted.gap_room(), proto::k_reported_gaps_max)) {
  for (const v1::Grant& grant : granted.leases())
    streams_[grant.stream_id()].wanted += records;
  // Gaps ahead may stay for long, so they must leave room for those that are needed now.
  if (granted.gap_room() < proto::k_known_gaps_max / 2) return;
  for (auto& [id, stream] : streams_)
    stream.wanted += k_records_ahead / streams_.size();
}

void gap_survey::add(const v1::Grant& grant, std::uint64_t offset, bool skips_bucket) {
  open_[{grant.stream_id(), offset}] = {&grant, skips_bucket};
}

std::optional<read_request> gap_survey::next_read() const {
  if (open_.empty() || room_ == 0 || bytes_ >= k_survey_bytes_max) return std::nullopt;
  const auto& [at, next] = *open_.begin();
  return read_from(*next.grant, at.second, streams_.at(at.first).wanted + 1,
                   proto::k_pull_bytes_max, next.skips_bucket);
}

void gap_survey::take(const read_outcome& got) {
  const auto [at, read] = *open_.begin();
  const auto [stream_id, from] = at;
  open_.erase(at);
  if (got.code != errc::none) return;
  const auto& page = got.as<records_reply>();
  surveyed_stream& of = streams_.at(stream_id);
  const std::uint64_t end = take_page(page, of);
  open_.erase(open_.begin(), open_.lower_bound({stream_id, end}));
  if (of.wanted > 0 && end > from && end < page.stable.value()) open_[{stream_id, end}] = read;
}

std::uint64_t gap_survey::take_page(const records_reply& page, surveyed_stream& of) {
  proto::record_walk walk(page.frames, page.start);
  std::uint64_t next = page.start.value();
  for (byte_span record; room_ > 0;) {
    const bool found = walk.next(record);
    if (!walk.ok()) break;
    const std::uint64_t end = (found ? walk.offset() : proto::place_after(walk, page)).value();
    if (end > next) {
      of.gaps.push_back({next, end});
      --room_;
    }
    if (!found || of.wanted == 0) return end;
    --of.wanted;
    bytes_ += record.size();
    next = end + 1;
  }
  return next;
}

void gap_survey::report(v1::ConsumerCommand::Acknowledge& to) const {
  for (const auto& [id, stream] : streams_) {
    if (stream.gaps.empty()) continue;
    v1::StreamGaps& found = *to.add_gaps();
    found.set_stream_id(id);
    proto::gap_list(stream.gaps).encode(*found.mutable_steps());
  }
}

}  // namespace cairn::actors
