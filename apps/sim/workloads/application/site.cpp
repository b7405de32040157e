#include "apps/sim/workloads/application/site.hpp"

#include "apps/sim/cluster/bucket_advice.hpp"
#include "proto/cairn/v1/record.pb.h"
#include "proto/record_walk.hpp"

namespace cairn::sim {

site::site(std::uint64_t seed, counters& to)
    : random(seed), counts(to), node(std::make_unique<lone_node>(random.next(), k_epoch_ms)) {}

actors::read_outcome site::read(const read_request& request) const {
  return actors::stream_reader(node->store().streams(), node->store().reader())
      .read(request, false);
}

append_outcome site::write(const proto::command& c) const {
  return node->write(item_of(c));
}

append_outcome site::send(const v1::ConsumerCommand& c) const {
  return write({.what = proto::op::consumer{c.SerializeAsString()}});
}

append_outcome site::send(const v1::KafkaCommand& c) const {
  return write({.what = proto::op::kafka{c.SerializeAsString()}});
}

append_outcome site::append(proto::command c, std::uint32_t count) {
  v1::RecordBatch batch;
  for (std::uint32_t i = 0; i < count; ++i)
    batch.add_records()->set_value(std::to_string(++last_value));
  const std::string bytes = batch.SerializeAsString();
  c.what = proto::op::append{as_byte_span(bytes), count};
  c.may_create = first_partition_of(c.stream) == c.stream;
  append_outcome outcome = write(c);
  for (const v1::Record& one : batch.records()) {
    if (outcome.code == errc::none) told.appended[std::string(c.stream)].push_back(one.value());
  }
  return outcome;
}

std::vector<site::record> site::records_in(const records_reply& page, const std::string& stream) {
  std::vector<record> all;
  for (const record_frame& frame : page.frames) {
    const std::string& name = stream.empty() ? frame.stream : stream;
    if (frame.record_count == 0) {
      std::vector<proto::command> event;
      byte_span bytes = frame.payload.span();
      CAIRN_CHECK(proto::next_write(bytes, event), "an event is malformed");
      all.push_back({name, 0, frame.position.value(), {}, event[0].is<proto::op::remove>()});
      continue;
    }
    proto::record_walk walk(
        frame, stream.empty() ? frame.base_offset : std::max(frame.base_offset, page.start));
    for (proto::record_view one; walk.next(one);) {
      all.push_back({name, walk.offset().value(),
                     frame.position.value() + walk.offset().since(frame.base_offset),
                     std::string(as_text(one.value))});
    }
  }
  return all;
}

std::vector<site::record> site::records_of(const std::string& stream) const {
  std::vector<record> all;
  for (records_query query{.stream = stream, .may_be_missing = true};;) {
    const actors::read_outcome got = read({query});
    CAIRN_CHECK(got.code == errc::none, "cannot read '{}': {}", stream, got.detail);
    const auto& page = got.as<records_reply>();
    std::ranges::move(records_in(page, stream), std::back_inserter(all));
    if (page.searched_to >= page.bounds.next) return all;
    query.page.start = page.searched_to;
  }
}

void site::fail(std::string why) {
  if (failure.empty()) failure = std::move(why);
}

}  // namespace cairn::sim
