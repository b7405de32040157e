#include "apps/backup/s3/credentials.hpp"

#include "apps/backup/s3/endpoints.hpp"
#include "apps/backup/s3/retries.hpp"
#include "net/text/saved_text.hpp"

namespace cairn::s3 {
namespace {

constexpr std::chrono::milliseconds k_renewal_margin = std::chrono::minutes(15);
constexpr std::chrono::milliseconds k_renewal_pause = std::chrono::seconds(30);
constexpr std::chrono::milliseconds k_key_life_max = std::chrono::hours(12);

/// Reads the token each time, because Kubernetes replaces the file.
result<std::string> exchange_form(const web_identity& identity) {
  using net::outbound::percent_encoded;
  const auto bytes = read_small_file(identity.token_file);
  if (!bytes) return bytes.error();
  auto token = net::decode_saved_text(*bytes);
  if (!token)
    return error{token.code(), fmt::format("{}: {}", identity.token_file, token.error().detail)};
  std::erase_if(*token, [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; });
  if (token->empty()) return error{errc::invalid_argument, identity.token_file + " is empty"};
  return fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}"
      "&WebIdentityToken={}",
      percent_encoded(identity.role_arn), percent_encoded(identity.session_name),
      percent_encoded(*token));
}

}  // namespace

credentials::credentials(settings chosen, variables lookup)
    : settings_(std::move(chosen)), lookup_(std::move(lookup)), source_(settings_.credentials) {}

result<access_key> credentials::current(const patience& how, clock::time_point now) {
  std::unique_lock lock(mutex_);
  if (const auto* const key = std::get_if<access_key>(&source_.what)) return *key;
  const web_identity identity = std::get<web_identity>(source_.what);
  if (!lease_ || now >= lease_->expires_at) {
    lock.unlock();
    return renew(identity, how, now);
  }
  if (now >= lease_->renew_at && !is_renewing_.exchange(true)) {
    lease_->renew_at = std::min(now + k_renewal_pause, lease_->expires_at);
    renewer_ = std::jthread([this, identity, now] {
      // A failure is left to the caller that finds the key expired.
      static_cast<void>(renew(
          identity, {.network = {.interrupted = &ending_, .ca_file = settings_.ca_file}}, now));
      is_renewing_ = false;
    });
  }
  return lease_->key;
}

result<bool> credentials::replace(const access_key& refused, bool is_invalid, const patience& how) {
  if (latest() != refused) return true;  // another thread was faster
  auto again = load_settings(lookup_);
  std::unique_lock lock(mutex_);
  if (again) source_ = std::move(again->credentials);
  if (const auto* const key = std::get_if<access_key>(&source_.what)) return *key != refused;
  if (!is_invalid) return false;
  const web_identity identity = std::get<web_identity>(source_.what);
  lock.unlock();
  const auto fresh = renew(identity, how, clock::now());
  if (!fresh) return fresh.error();
  return true;
}

std::string credentials::origin() const {
  const std::lock_guard lock(mutex_);
  return source_.origin;
}

std::optional<access_key> credentials::latest() const {
  const std::lock_guard lock(mutex_);
  if (const auto* const key = std::get_if<access_key>(&source_.what)) return *key;
  return lease_ ? std::optional(lease_->key) : std::nullopt;
}

result<access_key> credentials::renew(const web_identity& identity, const patience& how,
                                      clock::time_point now) {
  const auto fresh = exchange(identity, how, now);
  if (!fresh) {
    // Callers take other codes for facts about their object.
    const bool passes = fresh.code() == errc::unavailable || fresh.code() == errc::timeout;
    return error{passes ? errc::unavailable : errc::io_error,
                 fmt::format("cannot get a key for the web identity: {}", fresh.error().detail)};
  }
  const std::lock_guard lock(mutex_);
  lease_ = *fresh;
  return fresh->key;
}

result<credentials::lease> credentials::exchange(const web_identity& identity, const patience& how,
                                                 clock::time_point now) const {
  using std::chrono::milliseconds;
  const auto url = sts_url(settings_);
  if (!url) return url.error();
  const auto form = exchange_form(identity);
  if (!form) return form.error();
  const net::outbound::request request{
      "POST", *url, {{"Content-Type", "application/x-www-form-urlencoded; charset=utf-8"}}, *form};
  net::outbound::client http(how.network);
  auto answer = http.send(request);
  for (attempts tries(how.attempts_max, how.network.interrupted); tries.wait_to_repeat(answer);)
    answer = http.send(request);
  if (!answer) return answer.error();
  if (answer->status != 200) {
    const refusal refused = parse_refusal(*answer);
    return error{refused.status >= 500 ? errc::unavailable : errc::io_error,
                 fmt::format("{}: {}", *url, refused.text())};
  }
  const auto got = parse_temporary_key(answer->body);
  if (!got) return error{errc::io_error, *url + ": malformed answer"};
  // By the server's clock, because ours may be wrong.
  const unix_ms issued_ms = date_of(*answer).value_or(
      std::chrono::system_clock::now().time_since_epoch() / milliseconds(1));
  const milliseconds life =
      std::clamp(milliseconds(got->expires_ms - issued_ms), milliseconds(0), k_key_life_max);
  return lease{got->key, now + life - std::min(life / 2, k_renewal_margin), now + life};
}

}  // namespace cairn::s3
