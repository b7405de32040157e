#include "apps/cairn/consumers/offset_position.hpp"

#include "storage/base/topic.hpp"

#include <fmt/format.h>

namespace cairn::cli {

// Only reads of the log show positions. The record's time says where to look.
result<std::uint64_t> position_of_offset(net::log_client& client, const std::string& stream,
                                         std::uint64_t offset) {
  std::optional<net::stored_record> known;
  const auto keep = [&known](const net::stored_record& record) {
    known = record;
    return true;
  };
  net::read_call one{.stream = stream, .from = {offset}, .limit = 1, .linearizable = true};
  auto page = client.read(one, keep);
  if (page && !known && offset > 0) {  // at the end of the stream
    one.from.offset = offset - 1;
    page = client.read(one, keep);
  }
  if (!page) return page.error();
  const std::string prefix = std::string(first_partition_of(stream)) + k_partition_mark;
  std::optional<std::uint64_t> position;
  const auto look = [&](const net::stored_record& record) {
    if (record.event.empty() && record.stream == stream && record.offset == known->offset)
      position = record.position + (known->offset < offset ? 1 : 0);
    return !position;
  };
  for (net::read_from from{.time = known ? known->timestamp : ""}; known;) {
    const auto read = client.read_log(prefix, {.from = from, .linearizable = true}, look);
    if (!read) return read.error();
    if (position) return *position;
    if (read->next_position >= read->end_position.value_or(0)) break;
    from = {read->next_position};
  }
  return error{errc::not_found,
               fmt::format("cannot find offset {0} of {1}: see 'cairn streams describe {1}'",
                           offset, stream)};
}

}  // namespace cairn::cli
