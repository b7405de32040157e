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
};

/// Calls `apply` unless the user declines, and then prints `done` to stdout. A subject that may not
/// read the stream can still change it, but gets no count. @pre the session is connected
status run_removal(const removal& change, command_session& session,
                   const std::function<status(net::log_client&)>& apply, const std::string& done);

/// Tells how to undo a change. Make it before that change. `session` must outlive it.
class undo_hint {
public:
  /// An empty `stream` stands for the cluster.
  undo_hint(command_session& session, std::string stream);
  /// Prints to stderr. `has_removed`: the caller knows that records went.
  void say(bool has_removed) const;

private:
  command_session& session_;
  std::string stream_;
  std::optional<std::uint64_t> new_from_;  // a position; nothing: removals cannot be listed
};

}  // namespace cairn::cli
