// Reads a node's records while time stands still, to compare them with the model.
#pragma once

#include "actors/replica/log_store.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/read/stream_reader.hpp"
#include "apps/sim/model/model.hpp"
#include "apps/sim/model/records.hpp"

namespace cairn::sim {

inline void add_records(std::vector<model_record>& to, const record_frame& frame,
                        const std::string& stream) {
  proto::batch_reader reader(frame.payload.span());
  for (proto::record_view record; reader.next(record);) {
    const auto value = value_of(record);
    if (!value) return;
    const std::uint64_t i = reader.position() - 1;
    to.push_back({stream, frame.base_offset.value() + i, frame.position.value() + i, *value,
                  frame.timestamp_ms});
  }
}

/// A read gives up after wrong bytes from two packs, and the cache may still have those of more.
inline actors::read_outcome read_at_last(const actors::log_store& store,
                                         const read_request& request) {
  const actors::stream_reader reader(store.streams(), store.reader());
  for (int attempts = 10;; --attempts) {
    actors::read_outcome got = reader.read_history(request);
    if (got.code != errc::unavailable || attempts == 1) return got;
  }
}

inline result<shared_bytes> read_backup_page(const actors::log_store& store,
                                             const read_request& request) {
  const actors::read_outcome got = read_at_last(store, request);
  if (got.code != errc::none) return error{got.code, got.detail};
  return got.as<backup_reply>().page;
}

/// How many rows it has dropped when it loaded its state. No simulated fault may cause that.
inline std::uint64_t broken_rows_of(const actors::log_store& store) {
  return store.streams()->with_state(
      [](const actors::stream_state& state, const auto&) { return state.broken_rows(); });
}

/// The live records, at least up to position `end`.
inline result<std::vector<model_record>> read_log(const actors::log_store& store,
                                                  record_offset end) {
  std::vector<model_record> records;
  for (record_offset next; next < end;) {
    const auto got = read_at_last(store, {log_query{.page = {next}}});
    if (got.code != errc::none || got.as<records_reply>().searched_to <= next)
      return error{errc::unavailable, "cannot read the whole log: " + got.detail};
    for (const record_frame& frame : got.as<records_reply>().frames)
      add_records(records, frame, frame.stream);
    next = got.as<records_reply>().searched_to;
  }
  return records;
}

}  // namespace cairn::sim
