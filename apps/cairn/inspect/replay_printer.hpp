#pragma once
// Prints the steps of a replay as text or JSON.

#include "actors/recorder/explain.hpp"
#include "actors/recorder/replay.hpp"
#include "apps/session/context.hpp"

#include <map>
#include <optional>
#include <string>

namespace cairn::cli {

/// Which steps to show.
enum class replay_show : std::uint8_t {
  all,
  changes,    ///< steps with an explained change
  elections,  ///< steps with a change of leadership or votes
};

/// Names of nodes, from the configurations seen so far.
class node_names {
public:
  void learn(const raft::core& core);
  [[nodiscard]] std::string operator()(raft::node_id node) const;

private:
  std::map<raft::node_id, std::string> names_;
};

class replay_printer {
public:
  replay_printer(const actors::recorder_dump& dump, replay_show show, bool as_json, output& out)
      : dump_(dump), show_(show), as_json_(as_json), out_(out) {}

  /// Prints the recorded node, the time and the initial state.
  void head(const actors::replay& run);
  /// Learns node names from a step that is not shown.
  void pass(const actors::replay_step& step, const actors::replay& run);
  /// @returns false if the step is not to be shown.
  bool step(const actors::replay_step& step, const actors::replay& run);
  /// Prints the result. `mismatch` is empty if all outputs match the recording.
  void end(std::uint64_t steps, const std::string& mismatch, bool unfinished);
  /// Whether any step has been shown.
  [[nodiscard]] bool has_shown() const { return shown_; }
  /// Explains why no step was shown (on stderr if the output is JSON). `first_us` and `last_us`:
  /// times of the first and last step considered; nullopt: none.
  void nothing_shown(std::uint64_t step_count, std::optional<std::int64_t> first_us,
                     std::int64_t last_us);

private:
  void print(const actors::replay_step& step, const std::vector<actors::explained_change>& why);
  void print_json(const actors::replay_step& step,
                  const std::vector<actors::explained_change>& why);

  const actors::recorder_dump& dump_;
  const replay_show show_;
  const bool as_json_;
  output& out_;
  node_names names_;
  bool shown_ = false;
};

}  // namespace cairn::cli
