// The states that a cluster has had. The model keeps all records and their fates; this keeps what
// the model overwrites. "At a position" means after the writes that end there or earlier.
#pragma once

#include "actors/state/stream_state.hpp"
#include "apps/sim/model/model.hpp"

namespace cairn::sim {

/// A value at each position. It starts as Value{}.
template <class Value>
class timeline {
public:
  /// @pre no later position has been set.
  void set(std::uint64_t position, const Value& value) {
    if (value != changes_.rbegin()->second) changes_[position] = value;
  }
  [[nodiscard]] const Value& at(std::uint64_t position) const {
    return std::prev(changes_.upper_bound(position))->second;
  }

private:
  std::map<std::uint64_t, Value> changes_{{0, Value{}}};
};

/// The cursors of a stream by name. They include the offsets of groups.
using cursor_offsets = std::map<std::string, std::uint64_t>;

[[nodiscard]] cursor_offsets cursors_in(const actors::stream_state& state,
                                        const actors::stream_state::stream& s);

/// Pure.
class cluster_past {
public:
  struct stream {
    std::string name{};
    std::uint64_t created = 0;
    std::uint64_t deleted = k_never;
    timeline<std::uint64_t> lowest{};   ///< inside an entry, it is that of the entry's end
    timeline<std::uint64_t> trimmed{};  ///< the highest trim that has raised `lowest`
    timeline<cursor_offsets> cursors{};
  };

  /// `records` outlives it.
  explicit cluster_past(const model& records) : model_(records) { note_streams(); }

  /// The next committed entry. @pre the model has applied it.
  void apply(const raft::entry& e);

  [[nodiscard]] const model& records() const { return model_; }
  /// By id, with the deleted ones.
  [[nodiscard]] const std::map<std::uint64_t, stream>& streams() const { return streams_; }
  [[nodiscard]] std::uint64_t end() const { return ends_.back().position; }
  [[nodiscard]] unix_ms end_ms() const { return state_.applied().timestamp_ms; }
  /// Where the write starts that has this position.
  [[nodiscard]] std::uint64_t start_of_write(std::uint64_t position) const;
  /// The time of the last write that ends there or earlier.
  [[nodiscard]] unix_ms time_at(std::uint64_t position) const;
  /// The end of the log after that millisecond.
  [[nodiscard]] std::uint64_t position_at(unix_ms time_ms) const;

private:
  struct write_end {
    std::uint64_t position = 0;
    unix_ms time_ms = 0;
  };

  void note_streams();

  const model& model_;
  actors::stream_state state_;
  std::map<std::uint64_t, stream> streams_;
  std::vector<write_end> ends_{{0, 0}};
};

}  // namespace cairn::sim
