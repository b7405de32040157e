#include "apps/backup/s3/requests.hpp"

#include "apps/backup/s3/endpoints.hpp"
#include "apps/backup/s3/retries.hpp"

namespace cairn::s3 {
namespace {

using namespace std::chrono_literals;

/// Servers allow 5 to 15 minutes.
constexpr unix_ms k_skew_ms_max = 4 * 60'000;

net::outbound::options network_of(const settings& chosen, const std::atomic<bool>& stop) {
  return {.connect_timeout = chosen.is_urgent ? 3s : 10s,
          .stall_timeout = chosen.is_urgent ? 3s : 30s,
          .total_timeout = chosen.is_urgent ? 20s : 600s,
          .interrupted = &stop,
          .ca_file = chosen.ca_file};
}

unix_ms local_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / 1ms;
}

bool is_redirect(const refusal& refused) {
  return refused.status == 301 || refused.status == 302 || refused.status == 307;
}

/// MinIO forgets a key when it expires.
bool is_about_key(const refusal& refused) {
  return refused.code == "ExpiredToken" || refused.code == "TokenRefreshRequired" ||
         refused.code == "InvalidToken" || refused.code == "InvalidTokenId" ||
         refused.code == "InvalidAccessKeyId";
}

/// Callers take other codes for facts about their object.
error without_answer(const error& cause) {
  if (cause.code == errc::unavailable || cause.code == errc::timeout)
    return {errc::unavailable, cause.detail};
  return {errc::io_error, cause.code == errc::unauthenticated
                              ? cause.detail + ". For a private CA, set AWS_CA_BUNDLE"
                              : cause.detail};
}

}  // namespace

bucket_client::bucket_client(std::string bucket, const settings& chosen,
                             std::shared_ptr<credentials> keys,
                             std::shared_ptr<storage::silence_watch> watch,
                             const std::atomic<bool>& stop)
    : bucket_(std::move(bucket)),
      settings_(chosen),
      credentials_(std::move(keys)),
      patience_{network_of(chosen, stop), chosen.attempts_max},
      watch_(std::move(watch)),
      http_(network_of(chosen, stop)) {
  http_.settings().answer_bytes_max = storage::k_object_bytes_max;
}

result<net::outbound::answer> bucket_client::call(const unsigned_request& what) {
  storage::silence_watch::request waiting(*watch_);
  // The first bytes of each attempt only fill buffers, even if the server is silent.
  http_.settings().on_progress = [&] {
    if (storage::silence_watch::clock::now() > sent_at_ + 1s) waiting.progressed();
  };
  auto answer = repeat(what);
  http_.settings().on_progress = nullptr;
  answer.code() == errc::unavailable ? waiting.gave_up() : waiting.progressed();
  if (answer.code() == errc::not_found && (what.key.empty() || what.method == "PUT"))
    return error{errc::io_error, answer.error().detail};  // it has asked for no object
  if (answer && !what.key.empty() && !answer->body.empty() &&
      answer->field("content-type").value_or("").starts_with("text/html"))
    return error{errc::io_error, fmt::format("the answer is a web page. {}", k_not_the_bucket)};
  return answer;
}

result<net::outbound::answer> bucket_client::repeat(const unsigned_request& what) {
  attempts tries(settings_.attempts_max, http_.settings().interrupted);
  for (corrections made;;) {
    const auto key = credentials_->current(patience_);
    if (!key) return key.error();
    auto answer = send(what, *key);
    if (answer && answer->status / 100 == 2) return answer;
    if (!answer) {
      if (tries.wait_to_repeat(answer)) continue;
      return without_answer(answer.error());
    }
    const refusal refused = parse_refusal(*answer);
    if (!made.region && correct_region(refused, *key)) {
      made.region = true;
    } else if (!made.time && correct_time(refused)) {
      made.time = true;
    } else if (!made.key && (is_about_key(refused) || refused.status == 403)) {
      made.key = true;
      const auto replaced = credentials_->replace(*key, is_about_key(refused), patience_);
      if (!replaced) return replaced.error();
      if (!*replaced && !tries.wait_to_repeat(answer)) return explain(refused);
    } else if (!tries.wait_to_repeat(answer)) {
      return explain(refused);
    }
  }
}

result<net::outbound::answer> bucket_client::call_once(const unsigned_request& what,
                                                       std::chrono::milliseconds timeout) {
  const auto key = credentials_->latest();
  if (!key) return error{errc::unavailable, "there is no key"};
  const net::outbound::options usual = http_.settings();
  http_.settings().total_timeout = timeout;
  http_.settings().interrupted = nullptr;
  auto answer = send(what, *key);
  http_.settings() = usual;
  return answer;
}

result<net::outbound::answer> bucket_client::send(const unsigned_request& what,
                                                  const access_key& key) {
  sent_at_ = storage::silence_watch::clock::now();
  return http_.send(signed_request(what, *bucket_url(settings_, bucket_), settings_.region, key,
                                   (local_ms() + skew_ms_) / 1000));
}

bool bucket_client::correct_region(const refusal& refused, const access_key& key) {
  if (!is_redirect(refused) && refused.status != 400) return false;
  settings moved = settings_;
  moved.region = refused.region;
  // The answer to HeadBucket names the region, whatever its status.
  if (moved.region.empty() &&
      (is_redirect(refused) || refused.code == "IllegalLocationConstraintException")) {
    if (const auto head = send({"HEAD"}, key)) moved.region = parse_refusal(*head).region;
  }
  if (moved.region.empty() || moved.region == settings_.region || !bucket_url(moved, bucket_))
    return false;
  settings_ = std::move(moved);
  return true;
}

// Servers differ in the code that they give, so any refusal of the signature counts.
bool bucket_client::correct_time(const refusal& refused) {
  if ((refused.status != 400 && refused.status != 403) || !refused.server_ms) return false;
  const unix_ms skew_ms = *refused.server_ms - local_ms();
  if (refused.code != "RequestTimeTooSkewed" && std::abs(skew_ms - skew_ms_) < k_skew_ms_max)
    return false;
  skew_ms_ = skew_ms;
  return true;
}

error bucket_client::explain(const refusal& refused) const {
  std::string text = refused.text();
  if (refused.status == 404 && refused.code == "NoSuchKey") return {errc::not_found, text};
  if (refused.code == "NoSuchBucket") return {errc::invalid_argument, text};
  // Ceph sends QuotaExceeded, and MinIO XMinioAdminBucketQuotaExceeded.
  if (refused.status == 507 || (refused.code.ends_with("QuotaExceeded") && !is_transient(refused)))
    return {errc::disk_full, text};
  const auto advise = [&text](std::string_view advice) {
    text += fmt::format("{} {}", text.ends_with('.') ? "" : ".", advice);
  };
  if (refused.status / 100 == 3) {
    advise(refused.region.empty()
               ? "Redirects are not followed; check the endpoint's URL"
               : fmt::format("The bucket is in {}; use that region's endpoint", refused.region));
  } else if (refused.code == "RequestTimeTooSkewed") {
    advise("Check the clocks of this machine and of the server");
  } else if (refused.code == "SignatureDoesNotMatch") {
    advise(fmt::format("Check {}. A proxy must pass on the Host header and the path unchanged",
                       credentials_->origin()));
  } else if (refused.code == "InvalidObjectState") {
    advise("The object is archived; restore it, and remove that lifecycle rule");
  } else if (refused.code == "AccessDenied") {
    // Without the permission to list, a missing object is denied too.
    advise(fmt::format("Check {}, and its permissions to list, get, put and delete",
                       credentials_->origin()));
  } else if (refused.status == 403 || is_about_key(refused)) {
    advise(fmt::format("Check {}", credentials_->origin()));
  } else if (refused.status == 413 && refused.code.empty()) {
    advise("A proxy refuses large uploads; for nginx, set client_max_body_size 0");
  } else if (refused.status == 404) {
    advise(k_not_the_bucket);
  }
  if (refused.status == 416) return {errc::offset_not_written, text};
  return {is_transient(refused) ? errc::unavailable : errc::io_error, text};
}

}  // namespace cairn::s3
