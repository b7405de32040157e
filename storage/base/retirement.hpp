#pragma once
// A retired node has left its cluster for good, but keeps running (docs/reference/cluster.md).

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

namespace cairn {

enum class retirement_cause : std::uint8_t {
  copy,      ///< another process with the same data is the member
  replaced,  ///< a recovered cluster has replaced this node's
  removed,   ///< from its cluster
  deleted,   ///< its data directory
  unknown,   ///< the file `retired` names no cause
};

/// The enumerator's name.
[[nodiscard]] std::string_view to_string(retirement_cause cause);
[[nodiscard]] retirement_cause retirement_cause_of(std::string_view name);

struct retirement_facts {
  retirement_cause cause = retirement_cause::unknown;
  std::string detail;  ///< how the node found out; one line, which may be empty

  /// Both are sentences without a capital or a final full stop.
  [[nodiscard]] std::string what() const;
  [[nodiscard]] std::string_view remedy() const;
  /// what() and remedy(), as clients get them.
  [[nodiscard]] std::string reason() const;
};

/// The facts of which `reason` is the reason(); nullopt for any other text.
[[nodiscard]] std::optional<retirement_facts> retirement_in(std::string_view reason);

/// Whether a node is retired. Copies share their state. Thread-safe.
class shared_retirement {
public:
  shared_retirement() = default;
  /// The first begin() calls `on_begin`, which must not block.
  explicit shared_retirement(std::function<void()> on_begin) {
    state_->on_begin = std::move(on_begin);
  }

  /// When it returns, the node acknowledges no further write. Only the first call counts. Never
  /// blocks. `detail` may come from another node: it is cut and cleaned.
  void begin(retirement_cause cause, std::string_view detail) const;

  /// Takes no lock.
  [[nodiscard]] bool is_retired() const { return state_->retired.load(std::memory_order_acquire); }
  /// @pre is_retired()
  [[nodiscard]] const retirement_facts& facts() const { return state_->facts; }
  /// Empty unless it is retired.
  [[nodiscard]] std::string reason() const { return is_retired() ? facts().reason() : ""; }

private:
  struct state {
    std::mutex mutex;
    retirement_facts facts;  // written once, before `retired`
    std::atomic<bool> retired = false;
    std::function<void()> on_begin;
  };
  std::shared_ptr<state> state_ = std::make_shared<state>();
};

}  // namespace cairn
