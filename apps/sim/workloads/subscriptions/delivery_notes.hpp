// What the checker of subscriptions must know about records, beyond the model: when each is due,
// and which one each dead letter stands for.
#pragma once

#include "apps/sim/model/model.hpp"
#include "proto/subscriptions.hpp"

namespace cairn::sim {

/// Pure.
class delivery_notes {
public:
  /// The due time of a record whose header is no time.
  static constexpr std::uint64_t k_never_ms = UINT64_MAX;

  struct letter {
    std::string subscription;
    std::uint64_t stream = 0;  ///< of the original
    std::uint64_t offset = 0;
  };
  struct redriven {
    std::vector<letter> letters;
    std::uint64_t next_offset = 0;
  };

  /// `streams` outlives it.
  explicit delivery_notes(const model& streams) : model_(streams) {}

  /// A command that has succeeded.
  void take(const proto::command& c);
  /// 0: the record has no such header.
  [[nodiscard]] std::uint64_t due_ms(std::uint64_t stream, std::uint64_t offset) const;

  /// It is the newest record of k_dead_stream.
  void add_letter(letter stored);
  /// The subscription's letters that this command must use up. Moves its cursor.
  [[nodiscard]] redriven redrive(const std::string& name, const v1::ConsumerCommand::Redrive& c);

private:
  const model& model_;
  std::map<std::uint64_t, std::uint64_t> due_ms_;  // by value, so a dead letter has its original's
  // Of k_dead_stream, which is never deleted.
  std::map<std::uint64_t, letter> letters_;
  std::map<std::string, std::uint64_t> cursors_;
};

}  // namespace cairn::sim
