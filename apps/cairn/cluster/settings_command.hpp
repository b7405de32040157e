// What other commands need of `cairn settings`.
#pragma once

#include "apps/session/context.hpp"
#include "storage/base/cluster_settings.hpp"

namespace cairn::cli {

/// Says on stderr which of the cluster's settings will change. `change` applies the caller's plan
/// to the report's `set` or `members`. If the cluster may then keep less, it asks on a terminal,
/// unless `confirmed`. exit_ok: go on. Otherwise it has printed why not.
[[nodiscard]] int confirm_settings(const global_options& global, bool confirmed,
                                   const std::function<void(settings_report&)>& change);

}  // namespace cairn::cli
