// The list of streams in a catalog. One that decodes has a floor for each stream, names no id
// twice, and gives a plan whose topics have all their partitions.
#include "actors/streams/read/stream_list.hpp"
#include "apps/backup/restore.hpp"

extern "C" int stream_list_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn;
  backup::restore_plan plan;
  std::size_t floors = 0;
  const auto take = [&](actors::stream_list_part& part) {
    floors += part.floors.size();
    return backup::add_to_plan(part.page, plan);
  };
  if (!actors::decode_stream_list(as_text(std::as_bytes(std::span(data, size))), take)) return 0;
  CAIRN_CHECK(plan.streams.size() == floors && !plan.streams.contains(storage::k_event_stream),
              "{} floors are not those of {} streams", floors, plan.streams.size());
  CAIRN_CHECK(backup::limit_plan(plan, "").ok(), "the empty prefix is refused");
  for (const auto& [first, ids] : plan.topics) {
    for (const std::uint64_t id : ids)
      CAIRN_CHECK(plan.streams.contains(id), "a topic lacks stream {}", id);
  }
  return 0;
}
