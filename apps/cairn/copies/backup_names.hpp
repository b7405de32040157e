// Checks and prints the names that backups and restores deal with.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::cli {

using copying::some_names;

/// Such as "2 subscriptions ('a', 'b') and 1 cursor on the log ('c')".
[[nodiscard]] std::string consumers_text(const backup::consumer_names& names,
                                         std::ptrdiff_t most = 10);
/// The warning for restore_options::before_writing. It has all names.
[[nodiscard]] std::string repeats_text(const backup::consumer_names& names);

/// The target with its absolute path. not_found; invalid_argument: it is a file, or probably a
/// mistyped command.
[[nodiscard]] result<std::string> full_target_name(const std::string& target, bool creates);

/// Such as "2026-12-24T18:00:00.000Z, 3 d 2 h ago".
[[nodiscard]] std::string taken_text(const backup::manifest& of);

/// Says which other targets this one contains, and how new their backups are. Empty: it has none.
/// Errors of the bucket.
[[nodiscard]] result<std::string> inner_targets_text(const std::string& target);

/// invalid_argument: --as would give one of the streams an invalid name. Warns on stderr if the
/// prefix or the new names are probably not the ones that were meant. `replaced` is what the
/// command calls the part of a name that --as replaces.
[[nodiscard]] status check_new_names(const backup::restore_plan& plan,
                                     const backup::restore_options& flags,
                                     std::string_view replaced);

/// What a restore or an undo prints with -o json.
[[nodiscard]] std::string summary_json(const backup::restore_summary& done);
/// already_exists: the restore has left out streams whose names are reserved.
[[nodiscard]] status check_reserved(const backup::restore_summary& done);

}  // namespace cairn::cli
