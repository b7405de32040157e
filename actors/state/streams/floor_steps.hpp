// Lets the floor of a topic follow its `retention_bytes` in steps. A Kafka consumer asks for the
// earliest offset, and then fetches it. If each append moved the floor, that offset would always be
// gone by then.
#pragma once

#include "actors/state/rows/row_table.hpp"

namespace cairn::actors {

/// Has only the streams whose floor lags behind the *exact* one, which the setting alone would
/// give. Invariants: kept <= named <= exact; none falls; and `kept` passes a value no sooner than
/// k_step_ms after `named` has. Pure. Owner: one thread at a time.
class floor_steps final : public state_table {
public:
  static constexpr unix_ms k_step_ms = 5000;

  struct lag {
    std::uint64_t kept_bytes = 0;   ///< the floor
    std::uint64_t named_bytes = 0;  ///< where Kafka's consumers are told to start
    std::uint64_t exact_bytes = 0;
    unix_ms due_ms = 0;  ///< the log's time of the next step
  };

  explicit floor_steps(table_list& tables)
      : state_table(tables),
        all_(tables, row_subkind::floor_step, state_part::streams, k_node_bytes<decltype(queue_)>) {
  }

  /// Null: its floor is exact. Valid until the next change.
  [[nodiscard]] const lag* find(std::uint64_t stream_id) const { return all_.find(stream_id); }
  [[nodiscard]] bool is_due(unix_ms log_ms) const {
    return !queue_.empty() && queue_.begin()->first <= log_ms;
  }

  /// An append has raised the exact floor.
  void raise(std::uint64_t stream_id, std::uint64_t from_bytes, std::uint64_t to_bytes,
             unix_ms log_ms);
  /// Takes the steps that are due.
  void advance(unix_ms log_ms);
  /// Makes the floor exact at once.
  void remove(std::uint64_t stream_id);

  status finish_restore() override;

private:
  struct format {
    using rows = id_table<lag>;
    static std::string save(const lag& now);
    static bool load(std::uint64_t number, std::string_view body, lag& now);
  };

  void put(std::uint64_t stream_id, const lag& now);

  row_table<format> all_;
  std::set<std::pair<unix_ms, std::uint64_t>> queue_;  // (due_ms, id) of each
};

}  // namespace cairn::actors
