#include "apps/move/import_room.hpp"

#include "apps/move/kafka/reader.hpp"
#include "apps/move/run_builder.hpp"
#include "apps/move/settings.hpp"

namespace cairn::moving {

import_room::import_room(const move_job& job, const import_plan& plan) : job_(job), plan_(plan) {
  for (const auto& [name, topic] : plan.source) {
    const imported_settings own = import_settings(topic.config, 0);
    if (!backup::is_spared_copy(own.stream, &own.row)) counted_[name] = own.shows_log_time;
    for (std::uint32_t i = 0; std::cmp_less(i, topic.partitions); ++i)
      streams_.insert(partition_stream(proto::stream_of_topic(name), i));
  }
}

result<bool> import_room::is_needed() {
  if (job_.flags.force || counted_.empty()) return false;
  return job_.room.endangers_others(job_.cluster, streams_);
}

status import_room::check_pass(std::vector<offset_range> ranges) {
  if (const auto needed = is_needed(); !needed || !*needed)
    return needed ? status() : needed.error();
  std::erase_if(ranges,
                [this](const auto& one) { return !counted_.contains(one.partition.topic); });
  job_.report.say("Reading the new records once, to see if they fit the cluster's size limit.");
  std::vector<copy_place> places;
  places.reserve(ranges.size());
  for (const offset_range& one : ranges)
    places.push_back({places.size(), one.first, 0, counted_.at(one.partition.topic)});
  run_builder builder(backup::wall_clock_ms(), [this](const proto::saved_run& r) {
    rest_bytes_ += backup::bytes_on_disk(r.bytes.size(), 1);
    return status();
  });
  status read = read_kafka(job_.kafka, ranges, [&](auto i, auto offset, auto& record) {
    // The copy itself reports a record that Cairn cannot hold.
    return fault_of_record(record).empty() ? builder.add(places[i], offset, record) : status();
  });
  if (read) read = builder.flush();
  return read ? job_.room.check_cap(rest_bytes_, "nothing was imported: the copy") : read;
}

status import_room::check_page(std::string_view page) {
  if (const auto needed = is_needed(); !needed || !*needed)
    return needed ? status() : needed.error();
  const auto decoded = proto::decode_page({nullptr, as_byte_span(page)});
  if (!decoded) return decoded.error();
  std::map<std::uint64_t, std::uint64_t> by_stream;
  for (const proto::saved_run& r : decoded->runs)
    by_stream[r.stream] += backup::bytes_on_disk(r.bytes.size(), 1);
  std::uint64_t bytes = 0;
  for (const auto& [id, copy] : plan_.copies.partitions) {
    if (by_stream.contains(copy.id) && counted_.contains(id.topic)) bytes += by_stream.at(copy.id);
  }
  // Nothing was measured if the other streams got their first records during this pass.
  const std::string_view part = rest_bytes_ < bytes ? "next part" : "rest";
  rest_bytes_ -= std::min(rest_bytes_, bytes);
  return job_.room.check_cap(
      bytes + rest_bytes_,
      fmt::format("the import has stopped, and the same command resumes it: the {} of the copy",
                  part));
}

}  // namespace cairn::moving
