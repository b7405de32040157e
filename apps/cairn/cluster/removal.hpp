#pragma once
// Runs the commands that can remove records. On a terminal it asks first, and everywhere it says on
// stderr how many went. The counts are for people: other writers and clocks can make them inexact.

#include "apps/session/session.hpp"

#include <boost/json/object.hpp>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace cairn::cli {

/// A change of one stream: a deletion, a trim, or new settings.
struct removal {
  std::string stream;
  bool deletes = false;
  std::optional<std::uint64_t> before_offset{};
  net::setting_values settings{};
  bool confirmed = false;  ///< --yes
};

/// Calls `apply` unless the user declines, and returns the exit code. Prints `done` to stdout after
/// a success. A subject that may not read the stream can still change it, but gets no count.
[[nodiscard]] int run_removal(const removal& change, const global_options& global,
                              const std::function<status(net::log_client&)>& apply,
                              const std::string& done);

/// Passes on the rows of GET /v1/removals, the newest first, while `take` returns true.
[[nodiscard]] status visit_removals(net::log_client& client, const std::string& prefix,
                                    const std::function<bool(const boost::json::object&)>& take);
/// Nothing: the cluster does not tell.
[[nodiscard]] std::optional<std::uint64_t> cluster_setting_of(net::log_client& client,
                                                              std::string_view name);

/// Tells how to undo a change. Make it before that change. `client` must outlive it.
class undo_hint {
public:
  /// An empty `stream` stands for the cluster.
  undo_hint(net::log_client& client, std::string stream);
  /// Prints to stderr. `has_removed`: the caller knows that records went.
  void say(const global_options& global, bool has_removed) const;

private:
  net::log_client& client_;
  std::string stream_;
  std::optional<std::uint64_t> new_from_;  // a position; nothing: removals cannot be listed
};

[[nodiscard]] bool can_ask_user();
/// exit_ok if user_agrees(). Otherwise it says that nothing was changed.
[[nodiscard]] int confirm(const std::string& question);

}  // namespace cairn::cli
