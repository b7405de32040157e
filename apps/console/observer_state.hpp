#pragma once
// State shared by the observer's threads: link, hub and caller.

#include "actors/peer/peer_hub.hpp"
#include "actors/wire/peer_envelope.hpp"
#include "proto/cairn/v1/inspect.pb.h"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace cairn::console {

/// Thread-safe. Functions block only where documented.
class observer_state {
public:
  using time_point = std::chrono::steady_clock::time_point;

  struct node {
    std::string id;  ///< empty: none
    std::string address;
  };
  enum class dialled : std::uint8_t { linked, failed, late };
  enum class heard : std::uint8_t { answered, lost, late };

  /// Waiting calls end within k_look_pause after `stop` becomes true; may be null.
  explicit observer_state(const std::atomic<bool>* stop) : stop_(stop) {}
  static constexpr std::chrono::milliseconds k_look_pause{50};

  [[nodiscard]] bool stopped() const { return stop_ != nullptr && stop_->load(); }

  // --- from the hub ------------------------------------------------------------------------------
  /// Returns the id of a node whose link is superfluous, or an empty string.
  [[nodiscard]] std::string link(const actors::link_changed& change);
  void answer(const actors::peer_envelope& envelope);
  void dial_failed(const std::string& address, std::string reason);

  // --- for the asking thread ---------------------------------------------------------------------
  [[nodiscard]] node linked() const;
  /// The lost node, until another one has replaced it.
  [[nodiscard]] node lost() const;
  /// Peer addresses of the members, by node id.
  [[nodiscard]] std::map<std::string, std::string> members() const;

  void begin_dial(const std::string& address);
  /// Waits for a link, a failed dial (see reason()) or `end`.
  [[nodiscard]] dialled wait_dial(const std::string& address, time_point end);
  [[nodiscard]] std::string reason(const std::string& address) const;

  /// Returns an id for a new question. Its answer is kept until forget().
  [[nodiscard]] std::uint64_t begin_question();
  /// Waits for the answer, the loss of the link to `via`, or `end`.
  [[nodiscard]] heard wait_answer(std::uint64_t question, const std::string& via, time_point end,
                                  v1::InspectAnswer& to);
  void forget(std::uint64_t question);
  /// Waits for the loss of the link to `via`, or `end`.
  void wait_unlinked(const std::string& via, time_point end);

  [[nodiscard]] std::vector<std::string> take_notices();

private:
  /// @pre mutex_ is held
  void came_up(const node& fresh);
  /// False: `end` has passed, or `stop` is set. @pre `lock` holds mutex_
  template <class Condition>
  [[nodiscard]] bool wait(std::unique_lock<std::mutex>& lock, time_point end, Condition over);
  const std::atomic<bool>* const stop_;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  // All guarded by mutex_.
  node linked_;
  node lost_;
  std::map<std::string, std::string> members_;
  std::map<std::string, std::string> dials_;  // by address: error, or empty while dialling
  std::map<std::uint64_t, std::optional<v1::InspectAnswer>> questions_;
  std::uint64_t last_question_ = 0;
  std::vector<std::string> notices_;
};

}  // namespace cairn::console
