#include "net/webhook/verdict.hpp"

#include "net/outbound/retry.hpp"
#include "storage/base/text.hpp"

namespace cairn::net::webhook {

verdict judge(const outbound::post_result& ended) {
  if (!ended.got)
    return {ended.connected ? verdict::retry : verdict::unavailable,
            clean_text(ended.got.error().detail)};
  const int code = ended.got->status;
  if (code / 100 == 2) return {};
  std::string error = fmt::format("the receiver answered {}", code);
  if (code == 410) return {verdict::gone, error + " Gone, so the subscription was paused"};
  if (code / 100 == 3) error += "; redirects are not followed, so change the webhook's URL";
  const bool is_busy = code == 429 || code == 502 || code == 503 || code == 504;
  return {is_busy ? verdict::unavailable : verdict::retry, std::move(error),
          outbound::retry_after(*ended.got).value_or(std::chrono::milliseconds(0)), is_busy};
}

}  // namespace cairn::net::webhook
