// What other commands need of `cairn settings`.
#pragma once

#include "apps/session/session.hpp"
#include "storage/base/cluster_settings.hpp"

namespace cairn::cli {

/// Says on stderr which of the cluster's settings will change. `change` applies the caller's plan
/// to the report's `set` or `members`. If the cluster may then keep less, it asks on a terminal,
/// unless --yes was given. It disconnects first, because an idle connection may close during the
/// question.
status confirm_settings(command_session& session,
                        const std::function<void(settings_report&)>& change);

}  // namespace cairn::cli
