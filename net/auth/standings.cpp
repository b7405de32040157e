#include "net/auth/standings.hpp"

#include "net/auth/access_store.hpp"
#include "net/auth/issued_token.hpp"
#include "net/auth/key_fetcher.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <openssl/crypto.h>

namespace cairn::net {
namespace {

constexpr std::size_t k_remembered_max = 16'384;  // more than the cluster can issue
constexpr std::size_t k_remembered_bytes_max = 32 << 20;
constexpr std::size_t k_forgers_max = 4096;
constexpr unsigned k_forgeries_max = 50;  // per address and window
constexpr std::chrono::milliseconds k_forgery_window{5'000};

/// Google issues tokens under both spellings.
std::string_view canonical_issuer(std::string_view issuer) {
  return issuer == "accounts.google.com" ? "https://accounts.google.com" : issuer;
}

// The signature is good, so these are the provider's words.
std::string objection_to(const token_claims& claims, const auth_config& config) {
  if (canonical_issuer(claims.issuer) != canonical_issuer(config.issuer)) {
    return fmt::format("the token's 'iss' does not match --auth-issuer: it is '{}'",
                       clean_text(claims.issuer, 200));
  }
  if (std::ranges::count(claims.audiences, config.audience) > 0) return {};
  return fmt::format("the token's 'aud' does not match --auth-audience: it is '{}'",
                     clean_text(fmt::format("{}", fmt::join(claims.audiences, "', '")), 200));
}

// A failure is no forgery: it costs one hash, and is usually the retry of a revoked token.
std::optional<failure> verify_issued(const standings::sources& from, standing& made) {
  if (from.retired || (from.store && !from.is_loaded)) return from.unknown_state();
  const std::string id(id_of_issued_token(made.token));
  if (id.empty()) return unauthenticated("malformed token: expected cairn_ID_SECRET", true);
  const auto stored = from.store ? from.store->find_token(id) : std::nullopt;
  if (!stored || stored->hash() != sha256_of(made.token)) {
    return unauthenticated(fmt::format("the token {} has been revoked, has expired, is from "
                                       "another cluster, or has not reached this node yet",
                                       id),
                           true);
  }
  made.claims.subject = stored->subject();
  made.claims.id = id;
  made.expires_ms = stored->expires_ms();
  return std::nullopt;
}

/// An older copy of the file undoes revocations, and nothing else would tell.
void warn_of_lost_restrictions(const policy& before, const policy& now) {
  std::vector<std::string> lost;
  std::ranges::set_difference(before.file_rules(), now.file_rules(), std::back_inserter(lost));
  std::erase_if(lost, [](const std::string& rule) {
    return !rule.starts_with("r, ") && !(rule.starts_with("p, ") && rule.ends_with(", deny"));
  });
  if (lost.empty()) return;
  log_warning(log_component::node)
      .say(
          "--auth-policy: the new file lacks {} of the earlier revocations and denies, such as "
          "'{}'. That may give access; if it is a mistake, add them again.",
          lost.size(), lost.back());
}

}  // namespace

subject_id id_of_subject(std::string_view name) {
  return load_le<subject_id>(as_byte_span(sha256_of(name)).data());
}

failure standings::sources::unknown_state() const {
  if (retired) return {errc::unavailable, *retired};
  return {errc::unavailable,
          "this node has not yet loaded the cluster's rules and tokens; /readyz says why"};
}

failure unauthenticated(std::string detail, bool has_token) {
  return {.code = errc::unauthenticated,
          .detail = std::move(detail),
          .token = has_token ? token_fault::invalid : token_fault::none};
}

void standings::set(policy file) {
  auto next = std::make_shared<const policy>(std::move(file));
  if (const auto before = current().file) warn_of_lost_restrictions(*before, *next);
  const std::lock_guard lock(mutex_);
  sources_.file.swap(next);
  ++version_;
}

void standings::set(token_keys keys) {
  for (const std::string& why : keys.skipped())
    log_warning(log_component::node)
        .say("--auth-jwks: skipping {}. Its tokens are refused; replace or remove it.", why);
  auto next = std::make_shared<const token_keys>(std::move(keys));
  const std::lock_guard lock(mutex_);
  sources_.keys.swap(next);
  ++version_;
}

void standings::set(std::shared_ptr<const access_store> store) {
  const std::lock_guard lock(mutex_);
  sources_.store = std::move(store);
  ++version_;
}

void standings::store_changed() {
  const std::lock_guard lock(mutex_);
  sources_.is_loaded = true;
  ++version_;
}

void standings::retire(std::string reason) {
  auto next = std::make_shared<const std::string>(std::move(reason));
  const std::lock_guard lock(mutex_);
  sources_.retired.swap(next);
  ++version_;
}

standings::sources standings::current() const {
  const std::lock_guard lock(mutex_);
  return sources_;
}

std::shared_ptr<const policy> standings::all_rules(const sources& from) {
  if (!from.store) return from.file;
  if (!from.is_loaded) return nullptr;
  const std::lock_guard lock(merging_);
  if (merged_file_ == from.file && merged_revision_ == from.store->counts().revision)
    return merged_;
  const stored_rules stored = from.store->rules();
  auto both =
      stored.lines.empty() ? result<policy>(*from.file) : from.file->with_cluster(stored.lines);
  if (!both) {
    log_error(log_component::node)
        .say(
            "cannot use the cluster's rules: {}. Only the owners in --auth-policy have access; "
            "remove the rule.",
            both.error().detail);
  }
  merged_ = both ? std::make_shared<const policy>(*std::move(both)) : nullptr;
  merged_file_ = from.file;
  merged_revision_ = stored.revision;
  return merged_;
}

std::shared_ptr<const standing> standings::repeated(std::string_view token) const {
  if (token.empty()) return nullptr;  // all certificates have the same empty token
  std::unique_lock lock(mutex_);
  auto last = latest_;
  lock.unlock();
  if (!last || last->version != version_ || last->token.size() != token.size()) return nullptr;
  // This comparison takes the same time wherever the tokens differ.
  if (CRYPTO_memcmp(last->token.data(), token.data(), token.size()) != 0) return nullptr;
  return last;
}

standings::found standings::look_up(question asked) {
  if (auto same = repeated(asked.token)) return same;
  // By its hash, so that the timing of a comparison reveals nothing about a token.
  const std::string key =
      asked.token.empty() ? 'c' + std::string(asked.name) : 't' + sha256_of(asked.token);
  std::unique_lock lock(mutex_);
  if (std::exchange(remembered_version_, version_) != version_) {
    for (auto& [ignored, one] : remembered_)
      one.now = nullptr;
  }
  if (const auto known = remembered_.find(key); known != remembered_.end()) {
    latest_ = known->second.now;
    if (latest_) return latest_;
    asked.earlier = known->second.jwt;
  }
  // The version first: the store may be newer than it, but never older.
  auto made = std::make_shared<standing>();
  made->version = version_;
  const sources from = sources_;
  lock.unlock();

  if (from.is_loaded) made->access_epoch = from.store->counts().epoch;
  made->token = asked.token;
  made->claims.subject = asked.name;
  std::optional<failure> refused;
  if (asked.token.starts_with(k_issued_token_start)) {
    refused = verify_issued(from, *made);
  } else if (!asked.token.empty()) {
    refused = verify_jwt(asked, from, *made);
  }
  if (!refused) judge(from, *made);

  lock.lock();
  if (refused) {
    remembered_.erase(key);
    return *std::move(refused);
  }
  if (remembered_.size() >= k_remembered_max || remembered_bytes_ >= k_remembered_bytes_max) {
    remembered_.clear();
    remembered_bytes_ = 0;
  }
  const memory kept{made->jwt, made->version == version_ ? made : nullptr};
  if (remembered_.insert_or_assign(key, kept).second) remembered_bytes_ += asked.token.size();
  return made;
}

std::optional<failure> standings::refuse_forger(const std::string& address) {
  const std::lock_guard lock(mutex_);
  if (const auto now = std::chrono::steady_clock::now(); now >= window_end_) {
    forgeries_.clear();
    window_end_ = now + k_forgery_window;
  }
  const auto forged = forgeries_.find(address);
  if (forged == forgeries_.end() || forged->second < k_forgeries_max) return std::nullopt;
  failure many{.code = errc::overloaded, .detail = "too many invalid tokens from this address"};
  many.retry_after_ms = k_forgery_window.count();
  return many;
}

std::optional<failure> standings::verify_jwt(const question& asked, const sources& from,
                                             standing& made) {
  made.jwt = asked.earlier;
  if (made.jwt && made.jwt->keys == from.keys) return std::nullopt;
  const std::string address(asked.address);
  // Known tokens pass, so a forger does not lock out others behind the same address.
  if (auto many = made.jwt ? std::nullopt : refuse_forger(address)) return many;
  const auto payload = from.keys->verify(asked.token);
  if (!payload && asked.fetcher != nullptr) asked.fetcher->fetch_soon();
  // Its key may be new or just removed. That is no forgery, and has cost no signature check.
  const bool unknown_key =
      !payload && asked.fetcher != nullptr && from.keys->lacks_key_for(asked.token);
  if (unknown_key && from.keys->empty())
    return failure{errc::unavailable, "this node has not yet fetched the keys from --auth-jwks"};
  auto claims = payload ? parse_claims(*payload) : payload.error();
  if (claims) {
    made.jwt = std::make_shared<verified_jwt>(verified_jwt{*std::move(claims), from.keys});
    return std::nullopt;
  }
  const std::lock_guard lock(mutex_);
  if (!unknown_key && (forgeries_.size() < k_forgers_max || forgeries_.contains(address)))
    ++forgeries_[address];
  return unauthenticated(claims.error().detail, true);
}

void standings::judge(const sources& from, standing& made) {
  if (made.jwt) {
    made.claims = made.jwt->claims;
    made.expires_ms = std::clamp<std::int64_t>(made.claims.expires_s, 0, INT64_MAX / 1000) * 1000;
    made.objection = objection_to(made.claims, config_);
  }
  const auto all = all_rules(from);
  const policy& by = all ? *all : *from.file;
  if (!made.token.empty() && made.objection.empty() && by.is_revoked(made.claims.id))
    made.objection = "the token has been revoked";
  made.id = id_of_subject(made.claims.subject);
  // A retired node never hears of a later revocation, so the cluster's rules grant nothing there.
  const bool has_all = all && !from.retired;
  made.rights = (has_all ? *all : *from.file).rights_of(made.claims.subject);
  made.is_partial = !has_all && !(from.is_loaded && made.rights.is_owner());
}

}  // namespace cairn::net
