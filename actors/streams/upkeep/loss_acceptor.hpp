// Gives up the damaged records of a stopped node, and saves all others. Lost records get stand-ins
// (proto/lost_records.hpp). A damaged log is moved to cleaned segments as a whole, so no member
// ever has to apply a damaged entry. See docs/internals/adr/0028-two-copies.md.
#pragma once

#include "actors/state/stream_state.hpp"
#include "actors/streams/files/file_set.hpp"
#include "actors/streams/live/rewriter.hpp"
#include "storage/log/log_remains.hpp"

namespace cairn::actors {

struct stream_loss {
  struct offsets {
    std::uint64_t first = 0;
    std::uint64_t end = 0;
  };

  bool damaged = false;                                 ///< there is something to rewrite
  std::map<std::string, std::vector<offsets>> records;  ///< live ones, by stream
  /// Positions where readers of the log were told of a deletion or trim, which stays in effect.
  std::vector<std::uint64_t> events;
  /// The effect of the entry after this one is unknown, so it is dropped with all later ones.
  std::optional<applied_point> cut;
  /// The streams that the readable ones among the dropped entries name, and at least which offsets
  /// they lose. These offsets will be used again.
  std::map<std::string, offsets> dropped;
};

/// Only for the only member of a cluster. The log must not be open. Owner: one thread.
class loss_acceptor {
public:
  loss_acceptor(storage::env& env, const std::string& log_directory, std::uint64_t log_id)
      : files_(env, log_directory), directory_(log_directory), log_(env, log_directory, log_id) {}

  /// Reads everything, and says what accept() would give up. Call it once. corruption: the
  /// checkpoint or a run table is lost in all copies, so the loss is unknown. io_error.
  [[nodiscard]] result<stream_loss> assess();

  /// Durable on return. After a failure or a crash nothing more is lost, but the node may not start
  /// until this is done again. `configuration`: the members. disk_full, io_error.
  [[nodiscard]] status accept(const shared_bytes& configuration);

private:
  [[nodiscard]] status apply_rest(log_index last);
  [[nodiscard]] status note_dropped(log_index last);
  /// Passes the live runs to keep(). True if any is lost.
  [[nodiscard]] result<bool> keep_all(const storage::run_file& table, rewriter* to);
  [[nodiscard]] result<bool> keep_compressed(const storage::run_file& table,
                                             const storage::packed_runs& runs, rewriter* to);
  /// Without `to`, it only notes a loss. True if the run is lost.
  bool keep(storage::run r, byte_span found, rewriter* to);
  [[nodiscard]] status replace_table(std::size_t i);
  [[nodiscard]] status write_checkpoint();

  file_set files_;
  const std::string directory_;
  storage::log_remains log_;
  std::unique_ptr<stream_state> state_;  // includes the entries after the checkpoint
  std::vector<std::pair<storage::run, shared_bytes>> unsaved_;  // their runs; no bytes: lost
  std::set<std::uint64_t> damaged_files_;
  bool log_damaged_ = false;
  stream_loss loss_;
};

}  // namespace cairn::actors
