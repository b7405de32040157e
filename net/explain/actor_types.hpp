#pragma once
// What the consoles call each kind of actor, as ARCHITECTURE.md does. Pure.

#include <string>
#include <string_view>

namespace cairn::console {

struct actor_type {
  std::string_view kind;     ///< as a node reports it
  std::string_view name;     ///< "LogActor"
  std::string_view purpose;  ///< fits on a line of 80 columns after the name
};

/// A kind that this release does not know is its own name, and has no purpose; that result points
/// into `kind`.
[[nodiscard]] actor_type actor_type_of(std::string_view kind);

/// "default/17" for the segment "default/00000000000000000017", whose end a narrow column would
/// cut.
[[nodiscard]] std::string short_actor_name(std::string name);

}  // namespace cairn::console
