#pragma once

namespace cairn::apps {

/// Tells systemd that the ports are open, so that `systemctl start` returns (sd_notify(3)). Does
/// nothing without NOTIFY_SOCKET. Logs errors.
void notify_service_manager();

}  // namespace cairn::apps
