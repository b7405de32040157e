// Commands and entries for tests.
#pragma once

#include "actors/raft/types.hpp"
#include "proto/command.hpp"

namespace cairn::testing {

/// An append of `bytes` as they are: the log does not look into records.
[[nodiscard]] inline proto::command append_of(std::string_view bytes,
                                              std::string_view stream = k_default_stream,
                                              std::uint32_t count = 1) {
  return {.stream = stream, .what = proto::op::append{as_byte_span(bytes), count}};
}

[[nodiscard]] inline append_item write_of(const proto::command& c) {
  return proto::encode_write({&c, 1});
}

[[nodiscard]] inline raft::entry entry_of_write(std::span<const proto::command> write,
                                                log_index index, record_offset position,
                                                unix_ms timestamp_ms, term_id term = term_id(1)) {
  const append_item item = proto::encode_write(write);
  return {index,        term,        raft::entry_kind::data, 0, item.record_count, position,
          timestamp_ms, item.payload};
}

}  // namespace cairn::testing
