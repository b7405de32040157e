#include "apps/cairnd/service_manager.hpp"

#include "storage/base/log_line.hpp"

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

namespace cairn::apps {

// For this one datagram, libsystemd would load seven more libraries into the node.
void notify_service_manager() {
  const char* const path = std::getenv("NOTIFY_SOCKET");
  if (path == nullptr) return;
  sockaddr_un to{.sun_family = AF_UNIX, .sun_path = {}};
  const auto length = std::string_view(path).copy(to.sun_path, sizeof to.sun_path);
  if (to.sun_path[0] == '@') to.sun_path[0] = '\0';  // an abstract address
  constexpr std::string_view k_ready = "READY=1";
  const int sender = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (sender < 0 ||
      ::sendto(sender, k_ready.data(), k_ready.size(), 0, reinterpret_cast<const sockaddr*>(&to),
               static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length)) < 0) {
    const char* const cause = std::strerror(errno);
    log_warning(log_component::node).say("cannot send to NOTIFY_SOCKET {}: {}", path, cause);
  }
  if (sender >= 0) ::close(sender);
}

}  // namespace cairn::apps
