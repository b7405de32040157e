// Checks the names that `cairn backup` and `cairn restore` are given, before they change anything.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::cli {

/// The target with its absolute path. not_found; invalid_argument: it is a file, or probably a
/// mistyped command.
[[nodiscard]] result<std::string> full_target_name(const std::string& target, bool creates);

/// invalid_argument: --as would give one of the streams an invalid name.
[[nodiscard]] status check_new_names(const backup::restore_plan& plan,
                                     const backup::restore_options& flags);

}  // namespace cairn::cli
