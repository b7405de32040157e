// The forks of Durable Streams. A deleted stream that still has forks *holds* its name. See
// docs/internals/adr/0042-durable-streams.md.
#pragma once

#include "actors/state/rows/row_table.hpp"
#include "actors/state/streams/stream_index.hpp"

namespace cairn::actors {

/// Pure. Owner: one thread at a time.
class fork_table final : public state_table {
public:
  /// Both outlive it.
  fork_table(table_list& tables, const stream_index& streams)
      : state_table(tables),
        streams_(streams),
        held_(tables, row_kind::held, state_part::streams, k_node_bytes<decltype(held_names_)>) {}

  [[nodiscard]] std::size_t held_count() const { return held_.size(); }
  [[nodiscard]] bool is_held(std::string_view name) const { return held_names_.contains(name); }
  [[nodiscard]] bool has_forks(std::uint64_t id) const { return fork_counts_.contains(id); }
  /// True if `s` has this offset from the stream with this id: it is a fork of it, directly or
  /// through other forks, and none of them has left its source before the offset.
  [[nodiscard]] bool inherits(const stream_row& s, std::uint64_t id, std::uint64_t offset) const;

  /// Counts a fork of this stream. Does nothing for 0.
  void add(std::uint64_t source_id) {
    if (source_id != 0) ++fork_counts_[source_id];
  }
  /// The stream is being deleted. Returns the ids of the streams whose names become free.
  [[nodiscard]] std::vector<std::uint64_t> remove(const stream_row& s, std::uint64_t rules);

  void count_memory(state_bytes& to) const override {
    to[state_part::streams] += fork_counts_.size() * k_node_bytes<decltype(fork_counts_)>;
  }
  status finish_restore() override;

private:
  struct held_name {
    std::string name;
    std::uint64_t source_id = 0;
    std::optional<std::uint64_t> fork_offset{};  // not known before cluster version 3
  };
  struct format {
    using rows = std::map<std::uint64_t, held_name>;
    static std::string save(const held_name& held);
    static bool load(std::uint64_t id, std::string_view body, held_name& held);
    static std::uint64_t heap_bytes(std::uint64_t /*id*/, const held_name& held) {
      return 2 * proto::heap_bytes(held.name);
    }
  };

  const stream_index& streams_;
  row_table<format> held_;  // by the stream's id
  std::set<std::string, std::less<>> held_names_;
  std::map<std::uint64_t, std::uint64_t> fork_counts_;  // by the source's id; held forks count
};

}  // namespace cairn::actors
