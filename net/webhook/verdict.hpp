// What the end of a request means for its record and its subscription. Pure.
#pragma once

#include "net/outbound/poster.hpp"

namespace cairn::net::webhook {

struct verdict {
  enum kind : std::uint8_t {
    done,
    retry,        ///< uses an attempt
    unavailable,  ///< uses none, and the whole subscription waits
    gone,         ///< uses none, and pauses the subscription
  };
  kind what = done;
  std::string error{};                 ///< printable ASCII; empty if done
  std::chrono::milliseconds delay{0};  ///< from Retry-After; 0: the usual one
};

[[nodiscard]] verdict judge(const outbound::post_result& ended);

}  // namespace cairn::net::webhook
