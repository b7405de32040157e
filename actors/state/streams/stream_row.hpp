// One stream as the state keeps it. docs/internals/formats/streams.md has its bytes.
#pragma once

#include "proto/command.hpp"
#include "storage/base/varint.hpp"
#include "storage/runs/run.hpp"

#include <memory>

namespace cairn::actors {

/// Change it only through stream_table::edit(). What is `mutable` is not saved in this row.
struct stream_row {
  /// Settings and floor of a stream. Most streams have none.
  struct limits {
    std::shared_ptr<const stream_settings> settings;  ///< null: the usual ones
    storage::run_floor floor;                         ///< from trims, and from earlier settings
    mutable unix_ms queued_ms = 0;                    ///< its place in the expiry_queue
    bool is_counted = false;                          ///< derived: see retention_table
  };

  /// Extra state of streams created through the Durable Streams protocol.
  struct protocol : durable_info {
    explicit protocol(durable_info info) : durable_info(std::move(info)) {}
    std::string last_seq;
    std::optional<proto::append_identity> closed_by;  ///< set if a producer closed the stream
    unix_ms used_ms = 0;
    mutable unix_ms read_ms = 0;  ///< see expiry_queue::note_read(); not replicated
  };

  std::string name;
  std::uint64_t id = 0;
  std::uint64_t next_offset = 0;
  std::uint64_t total_bytes = 0;    ///< of all its runs, live or not
  std::uint64_t last_position = 0;  ///< of its last run
  unix_ms created_ms = 0;
  unix_ms last_append_ms = 0;
  std::unique_ptr<limits> limited;
  std::unique_ptr<protocol> durable;
  mutable std::uint32_t cursor_count = 0;
  mutable bool changed = false;            ///< see stream_index
  mutable bool importing = false;          ///< it has a proto::k_restore_mark, and refuses appends
  mutable std::uint16_t memory_bytes = 0;  ///< see stream_index::measure()

  [[nodiscard]] bool is_counted() const { return limited && limited->is_counted; }
  [[nodiscard]] const stream_settings& settings() const {
    return limited && limited->settings ? *limited->settings : k_usual_settings;
  }
  limits& ensure_limits() {
    if (!limited) limited = std::make_unique<limits>();
    return *limited;
  }
};

/// Only the k_first_settings.
void put_first_settings(std::string& to, const stream_settings& settings);
[[nodiscard]] stream_settings take_first_settings(varint_reader& from);

void put_stream_row(std::string& to, const stream_row& s);
/// Reads what follows the name. Returns the settings, if the row has any, for the caller to share.
/// Fails `from` if the row is malformed.
[[nodiscard]] std::optional<stream_settings> take_stream_row(varint_reader& from, stream_row& s);

}  // namespace cairn::actors
