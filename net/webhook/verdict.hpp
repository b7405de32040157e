// What the end of a request means for its record and its subscription. Pure.
#pragma once

#include "net/outbound/poster.hpp"

namespace cairn::net::webhook {

struct verdict {
  enum kind : std::uint8_t {
    done,
    retry,        ///< uses an attempt
    unavailable,  ///< the whole subscription waits, unless `refusals` blames the record
    gone,         ///< uses none, and pauses the subscription
  };
  kind what = done;
  std::string error{};                 ///< printable ASCII; empty if done
  std::chrono::milliseconds delay{0};  ///< from Retry-After; 0: the usual one
  bool is_refusal = false;             ///< unavailable by the receiver's own answer
};

[[nodiscard]] verdict judge(const outbound::post_result& ended);

}  // namespace cairn::net::webhook
