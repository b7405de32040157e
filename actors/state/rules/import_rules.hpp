// The commands of a restore. Pure. See docs/internals/adr/0060-backups.md.
#pragma once

#include "actors/state/rules/write_step.hpp"
#include "proto/backup_page.hpp"

namespace cairn::actors {

/// A refusal keeps what the command has done so far: every step can be repeated.
[[nodiscard]] append_outcome import_page(state_tables& state, const write_step& at);
/// Its step `open`.
[[nodiscard]] append_outcome open_imports(state_tables& state, const proto::backup_page& page,
                                          const write_step& at);

}  // namespace cairn::actors
