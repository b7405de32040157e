#pragma once
// The real inspector: links to a node as an observer (docs/internals/protocol/peer.md), and to
// another one if that fails.

#include "apps/console/inspector.hpp"
#include "net/tls/credentials.hpp"

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::console {

struct observer_config {
  std::vector<std::string> addresses;        ///< peer addresses, "host:port", tried in order
  std::chrono::milliseconds dial{1'500};     ///< per address, including the handshake
  std::chrono::milliseconds silence{3'000};  ///< without any message: the link is lost
  /// Set to true to abort waiting calls (unavailable, "interrupted"). Must outlive the observer;
  /// may be null.
  const std::atomic<bool>* interrupted = nullptr;
  std::shared_ptr<const net::tls_credentials> tls;  ///< null: plain text
};

/// The default peer port, then those of scripts/up.
[[nodiscard]] std::vector<std::string> default_addresses();
/// Parses "host:port,host:port". invalid_argument names the invalid part.
[[nodiscard]] result<std::vector<std::string>> parse_addresses(std::string_view list);

class observer : public inspector {
public:
  /// Does not dial yet. Makes the process ignore SIGPIPE (see apps/peer/peer_hub.hpp).
  /// @pre config.addresses is not empty
  [[nodiscard]] static result<std::unique_ptr<observer>> start(observer_config config);
  ~observer() override;
  observer(const observer&) = delete;
  observer& operator=(const observer&) = delete;

  /// Links to the first address that answers; tries each once. Does nothing if already linked.
  /// unavailable: none answered within `deadline`; the detail says why each one failed.
  [[nodiscard]] status connect(std::chrono::milliseconds deadline);

  /// If the node disconnects, asks another member within the same deadline; questions that change
  /// something (trace) fail with outcome_unknown instead. Dials known members first and, if there
  /// was a link before, keeps trying until `deadline`.
  [[nodiscard]] result<v1::InspectAnswer> ask(const std::string& node, v1::InspectRequest question,
                                              std::chrono::milliseconds deadline) override;
  [[nodiscard]] std::vector<result<v1::InspectAnswer>> ask_each(
      std::vector<asked> questions) override;
  [[nodiscard]] std::string via() const override;
  [[nodiscard]] std::vector<std::string> take_notices() override;

private:
  class impl;
  explicit observer(std::unique_ptr<impl> state);
  std::unique_ptr<impl> impl_;
};

}  // namespace cairn::console
