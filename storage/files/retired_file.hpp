#pragma once
// DIR/retired: keeps a node retired across restarts (docs/internals/formats/hard_state.md).

#include "storage/base/retirement.hpp"
#include "storage/files/env.hpp"

namespace cairn::storage {

/// nullopt: there is no such file. Whatever it contains, the node is retired; a text that is not
/// understood gives the cause `unknown`. io_error.
[[nodiscard]] result<std::optional<retirement_facts>> read_retired_file(
    env& env, const std::string& directory);

/// Durable on return. Never creates `directory`. io_error; disk_full: it has tried to leave an
/// empty file, which needs no room.
[[nodiscard]] status write_retired_file(env& env, const std::string& directory,
                                        const retirement_facts& facts);

/// Durable on return; idempotent. io_error.
[[nodiscard]] status remove_retired_file(env& env, const std::string& directory);

/// True for the detail of an error that a deleted or renamed directory would cause.
[[nodiscard]] bool tells_of_missing_file(std::string_view detail);

}  // namespace cairn::storage
