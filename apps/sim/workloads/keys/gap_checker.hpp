// Checks the guarantees of transactions and compaction against the model.
#pragma once

#include "actors/state/stream_state.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "proto/cairn/v1/compaction.pb.h"

namespace cairn::sim {

/// A real state of its own says how far each round goes. The checker says whether it may go so far,
/// and the model which records die. The functions return the violated guarantee, or an empty
/// string.
class gap_checker {
public:
  /// `streams` and `counts` outlive it. Ages are checked only with `right_clocks`.
  gap_checker(model& streams, counters& counts, bool right_clocks)
      : model_(streams), counts_(counts), right_clocks_(right_clocks) {}

  /// The next committed entry. @pre the model has not applied it.
  [[nodiscard]] std::string foresee(const raft::entry& e);
  /// The same entry. @pre the model has applied it.
  [[nodiscard]] std::string apply(const raft::entry& e);
  /// A node has answered a records_query or a log_query. @pre without an error.
  [[nodiscard]] std::string saw_page(const read_request& asked, const actors::read_outcome& got);
  /// Reads the streams that have keys. @pre the node has applied all, and no transaction is open.
  [[nodiscard]] std::string check_states(const actors::log_store& node);

  [[nodiscard]] bool has_open() const;
  /// True if no round runs, `compact_within_ms` calls for none, and no stream is over its limit.
  [[nodiscard]] bool is_compacted() const;
  [[nodiscard]] std::uint64_t rounds() const { return state_.compaction().finished_round(); }
  /// For the report of a failure: the rounds and offsets, and what a node has stored.
  [[nodiscard]] std::string text() const;
  [[nodiscard]] std::string text_of(const actors::log_store& node) const;

private:
  /// The offsets or positions [from, to) of a page.
  struct window {
    std::uint64_t model_record::*unit;
    std::uint64_t from;
    std::uint64_t to;
    std::uint64_t applied_to;
    bool uncommitted;
  };

  [[nodiscard]] std::string judge_count(const v1::RetentionCount& count);
  [[nodiscard]] std::string check_stream(std::uint64_t id, const raft::entry& e);
  [[nodiscard]] std::string_view judge_round(std::uint64_t id, const stream_fates::offsets& to,
                                             const raft::entry& e);
  /// Takes the records of this stream out of `shown`.
  [[nodiscard]] std::string check_window(const model::stream& s, const window& page,
                                         std::map<std::uint64_t, model_record>& shown);

  model& model_;
  counters& counts_;
  const bool right_clocks_;
  actors::stream_state state_;
  actors::applied_entry applied_;
  std::map<std::uint64_t, std::map<std::uint64_t, unix_ms>> compacted_ms_;  // by stream and offset
};

}  // namespace cairn::sim
