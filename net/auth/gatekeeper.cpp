#include "net/auth/gatekeeper.hpp"

#include "net/auth/key_fetcher.hpp"
#include "net/auth/token.hpp"
#include "net/tls/pem.hpp"
#include "net/tls/watched_files.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <ctime>
#include <mutex>
#include <unordered_map>
#include <variant>

namespace cairn::net {

namespace {

constexpr std::size_t k_remembered_max = 4096;  // tokens and certificates; also addresses
constexpr std::size_t k_remembered_bytes_max = 32 << 20;
constexpr long k_waiting_requests_max = 1024;  // for one fetch of the keys
constexpr std::int64_t k_issuer_ahead_s = 60;
constexpr unsigned k_forgeries_max = 50;  // per address and window
constexpr std::chrono::milliseconds k_forgery_window{5'000};

failure unauthenticated(std::string detail, bool has_token) {
  return {.code = errc::unauthenticated,
          .detail = std::move(detail),
          .token = has_token ? token_fault::invalid : token_fault::none};
}

/// Tokens are looked up by their hash, so the timing of a comparison reveals nothing about them.
std::string hash_of(std::string_view token) {
  static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  std::string hash(32, '\0');
  CAIRN_CHECK(
      EVP_Digest(token.data(), token.size(), writable_octets(hash), nullptr, sha256, nullptr) == 1,
      "SHA-256 is not available");
  return hash;
}

subject_id id_of_subject(std::string_view name) {
  return load_le<subject_id>(as_byte_span(hash_of(name)).data());
}

/// Empty if it is not "Bearer TOKEN".
std::string_view bearer_token_of(std::string_view authorization) {
  const auto scheme = authorization.substr(0, authorization.find(' '));
  return iequals(scheme, "Bearer") ? trimmed(authorization.substr(scheme.size())) : "";
}

/// Google issues tokens under both spellings.
std::string_view canonical_issuer(std::string_view issuer) {
  return issuer == "accounts.google.com" ? "https://accounts.google.com" : issuer;
}

}  // namespace

struct gatekeeper::impl {
  /// What one version of the files says about a token or certificate.
  struct standing {
    std::uint64_t version = 0;
    std::string token;  // empty for a certificate
    token_claims claims;
    subject_id id = k_no_subject;
    std::string objection;
    std::shared_ptr<const policy> rules;  // `rights` points into it
    subject_rights rights;
  };
  using found = std::variant<std::shared_ptr<const standing>, failure>;

  explicit impl(auth_config settings) : config(std::move(settings)) {}

  found look_up(std::string_view token, std::string_view name, const std::string& address);
  [[nodiscard]] std::string objection_to(const token_claims& claims, const policy& by) const;

  template <class T>
  result<bool> reload(watched_files& file, const std::string& path, std::shared_ptr<const T>& to) {
    return file.poll([&](const std::vector<std::string>& contents) -> status {
      auto parsed = T::parse(contents[0]);
      if (!parsed) return error{errc::invalid_argument, path + ": " + parsed.error().detail};
      replace(to, *std::move(parsed));
      return {};
    });
  }

  template <class T>
  void replace(std::shared_ptr<const T>& to, T value) {
    if constexpr (std::is_same_v<T, token_keys>) {
      for (const std::string& why : value.skipped())
        log_warning(log_component::node)
            .say("--auth-jwks: skipping {}. Its tokens are refused; replace or remove it.", why);
    }
    auto next = std::make_shared<const T>(std::move(value));
    const std::lock_guard lock(mutex);
    to.swap(next);
    ++version;
  }

  const auth_config config;
  watched_files policy_file{{config.policy_file}};
  watched_files jwks_file{{config.jwks_file}};
  std::atomic<std::uint64_t> version{0};
  std::atomic<std::uint64_t> refusals{0};

  std::mutex mutex;  // guards the rest
  std::shared_ptr<const policy> rules;
  std::shared_ptr<const token_keys> keys = std::make_shared<token_keys>();
  std::uint64_t remembered_version = 0;
  /// Null: it was valid with an earlier version of the files.
  std::unordered_map<std::string, std::shared_ptr<const standing>> remembered;
  std::size_t remembered_bytes = 0;                     // at least those of the tokens in it
  std::unordered_map<std::string, unsigned> forgeries;  // by address
  std::chrono::steady_clock::time_point window_end;

  std::optional<key_fetcher> fetcher;  // thread-safe. Last, because its thread uses the others
};

std::string gatekeeper::impl::objection_to(const token_claims& claims, const policy& by) const {
  // The signature is good, so these are the provider's words.
  if (canonical_issuer(claims.issuer) != canonical_issuer(config.issuer)) {
    return fmt::format("the token's 'iss' does not match --auth-issuer: it is '{}'",
                       clean_text(claims.issuer, 200));
  }
  if (std::ranges::count(claims.audiences, config.audience) == 0) {
    return fmt::format("the token's 'aud' does not match --auth-audience: it is '{}'",
                       clean_text(fmt::format("{}", fmt::join(claims.audiences, "', '")), 200));
  }
  return by.is_revoked(claims.id) ? "the token has been revoked" : "";
}

gatekeeper::impl::found gatekeeper::impl::look_up(std::string_view token, std::string_view name,
                                                  const std::string& address) {
  const std::string key = token.empty() ? 'c' + std::string(name) : 't' + hash_of(token);
  std::unique_lock lock(mutex);
  if (std::exchange(remembered_version, version) != version) {
    for (auto& entry : remembered)
      entry.second = nullptr;
  }
  const auto known = remembered.find(key);
  if (known != remembered.end() && known->second) return known->second;
  if (const auto now = std::chrono::steady_clock::now(); now >= window_end) {
    forgeries.clear();
    window_end = now + k_forgery_window;
  }
  // Known tokens pass, so a forger does not lock out others behind the same address.
  const auto forged = forgeries.find(address);
  if (!token.empty() && known == remembered.end() && forged != forgeries.end() &&
      forged->second >= k_forgeries_max) {
    failure many{.code = errc::overloaded, .detail = "too many invalid tokens from this address"};
    many.retry_after_ms = k_forgery_window.count();
    return many;
  }
  auto made = std::make_shared<standing>();
  made->version = version;
  made->rules = rules;
  const auto trusted = keys;
  lock.unlock();

  made->claims.subject = name;
  if (!token.empty()) {
    const auto payload = trusted->verify(token);
    if (!payload && fetcher) fetcher->fetch_soon();
    // Its key may be new or just removed. That is no forgery, and has cost no signature check.
    const bool unknown_key = !payload && fetcher && trusted->lacks_key_for(token);
    if (unknown_key && trusted->empty()) {
      return failure{errc::unavailable, "this node has not yet fetched the keys from --auth-jwks"};
    }
    auto claims = payload ? parse_claims(*payload) : payload.error();
    if (!claims) {
      lock.lock();
      remembered.erase(key);
      if (!unknown_key && (forgeries.size() < k_remembered_max || forgeries.contains(address)))
        ++forgeries[address];
      return unauthenticated(claims.error().detail, true);
    }
    made->token = token;
    made->claims = *std::move(claims);
    made->objection = objection_to(made->claims, *made->rules);
  }
  made->id = id_of_subject(made->claims.subject);
  made->rights = made->rules->rights_of(made->claims.subject);
  lock.lock();
  if (remembered.size() >= k_remembered_max || remembered_bytes >= k_remembered_bytes_max) {
    remembered.clear();
    remembered_bytes = 0;
  }
  remembered_bytes += token.size();
  if (made->version == version) remembered[key] = made;
  return made;
}

struct caller::state {
  gatekeeper::impl* keeper = nullptr;
  const char* door = "";
  std::string address;
  std::string request;
  std::int64_t certificate_expires_s = 0;
  std::shared_ptr<const gatekeeper::impl::standing> standing;  // null: refused
  // The latest requirement.
  std::optional<action> what;
  std::string stream;
  bool is_prefix = false;
  const char* called = nullptr;  // null: the client has sent `stream`

  std::shared_ptr<const audit_facts> audited;

  [[nodiscard]] bool allows(action wanted) const {
    const auto& rights = standing->rights;
    return (is_prefix ? rights.decide_all(wanted, stream) : rights.decide(wanted, stream)).allowed;
  }

  [[nodiscard]] std::int64_t expires_s() const {
    return standing->token.empty() ? certificate_expires_s : standing->claims.expires_s;
  }

  [[nodiscard]] audit_facts facts() const {
    return {.subject = standing ? standing->claims.subject : "",
            .token_id = standing ? standing->claims.id : "",
            .action = what ? to_string(*what) : "",
            .stream = stream,
            .is_prefix = is_prefix,
            .door = door,
            .request = request,
            .address = address};
  }

  void audit(std::string_view text) {
    audited = std::make_shared<const audit_facts>(facts());
    audit_allowed(*audited, text);
  }

  failure refuse(failure why) {
    ++keeper->refusals;
    audit_refused(facts(), why.detail);
    if (why.code != errc::forbidden) standing = nullptr;
    return why;
  }

  std::optional<failure> identify(std::string_view token, std::string_view name) {
    auto found = keeper->look_up(token, name, address);
    if (auto* const why = std::get_if<failure>(&found)) return refuse(std::move(*why));
    standing = std::get<0>(std::move(found));
    return check_validity();
  }

  std::optional<failure> check_validity() {
    const std::int64_t now = std::time(nullptr);
    const bool has_token = !standing->token.empty();
    std::string why = standing->objection;
    if (now >= expires_s()) {
      why = has_token ? "the token has expired" : "the certificate has expired";
    } else if (now + k_issuer_ahead_s < standing->claims.not_before_s) {
      why = "the token is not valid yet";
    }
    if (why.empty()) return std::nullopt;
    return refuse(unauthenticated(std::move(why), has_token));
  }

  std::optional<failure> refresh() {
    if (!standing) return unauthenticated("the token or certificate is not valid", false);
    if (standing->version == keeper->version) return check_validity();
    return identify(standing->token, standing->claims.subject);
  }

  std::optional<failure> check_requirement() {
    if (auto refused = refresh(); refused || !what) return refused;
    if (allows(*what)) return std::nullopt;
    const bool hides = called != nullptr && !allows(action::read);
    failure why{.code = errc::forbidden,
                .detail = sentence("lacks", hides),
                .stream = is_prefix || hides ? "" : stream,
                .denied = denial{standing->claims.subject, to_string(*what)}};
    if (is_prefix && !hides && is_about_streams(*what)) why.denied->prefix = stream;
    return refuse(std::move(why));
  }

  std::optional<failure> require(action wanted, std::string_view name, bool all,
                                 const char* unsent = nullptr) {
    // A refusal names what a rule can name.
    if (all && !topic_of_prefix(name).empty())
      return require(wanted, topic_of_prefix(name), false, unsent);
    called = unsent;
    what = wanted;
    stream = is_about_streams(wanted) ? name : std::string_view();
    is_prefix = all;
    if (auto refused = check_requirement()) return refused;
    if (wanted == action::manage || wanted == action::admin) {
      audit(sentence("uses"));
    }
    return std::nullopt;
  }

  [[nodiscard]] std::string sentence(std::string_view verb, bool hides = false) const {
    const auto text = fmt::format("'{}' {} the permission '{}'", standing->claims.subject, verb,
                                  to_string(*what));
    if (!is_about_streams(*what)) return text;
    if (hides) return text + " for " + called;
    if (is_prefix && stream.empty()) return text + " for all streams";
    return fmt::format("{} for {} '{}'", text,
                       is_prefix ? "all streams that begin with" : "the stream", stream);
  }
};

std::optional<failure> caller::require(action what, std::string_view stream) {
  return state_ ? state_->require(what, stream, false) : std::nullopt;
}

std::optional<failure> caller::require_all(action what, std::string_view prefix) {
  return state_ ? state_->require(what, prefix, true) : std::nullopt;
}

std::optional<failure> caller::require_stored(action what, std::string_view name, bool is_prefix,
                                              const char* called) {
  return state_ ? state_->require(what, name, is_prefix, called) : std::nullopt;
}

std::optional<failure> caller::require_some(action what) {
  if (may_some(what, {})) return std::nullopt;
  auto refused = require_all(what, {});
  // Naming all streams would make an administrator grant too much.
  if (refused && refused->denied) {
    refused->detail = fmt::format("'{}' lacks the permission '{}': it has it for no stream",
                                  refused->denied->subject, refused->denied->action);
    refused->denied->prefix.reset();
  }
  return refused;
}

void caller::audit(std::string_view text) const {
  if (state_) state_->audit(text);
}

const audit_facts* caller::audited() const {
  return state_ ? state_->audited.get() : nullptr;
}

std::optional<failure> caller::recheck() {
  return state_ ? state_->check_requirement() : std::nullopt;
}

std::uint64_t caller::revision() const {
  if (!state_) return 0;
  const bool has_ended = !state_->standing || std::time(nullptr) >= state_->expires_s();
  return has_ended ? UINT64_MAX : state_->keeper->version.load();
}

bool caller::may(action what, std::string_view stream) const {
  return !state_ || (state_->standing && state_->standing->rights.decide(what, stream).allowed);
}

bool caller::may_all(action what, std::string_view prefix) const {
  return !state_ || (state_->standing && state_->standing->rights.decide_all(what, prefix).allowed);
}

std::optional<std::int64_t> caller::token_expires_s() const {
  if (!state_ || !state_->standing || state_->standing->token.empty()) return std::nullopt;
  return state_->standing->claims.expires_s;
}

caller caller::snapshot() const {
  caller copy;
  if (state_) copy.state_ = std::make_shared<state>(*state_);
  return copy;
}

bool caller::may_some(action what, std::string_view prefix) const {
  return !state_ || (state_->standing && state_->standing->rights.allows_some(what, prefix));
}

std::string caller::private_hash(std::string_view text) const {
  return hash_of(fmt::format("{}\n{}", subject(), text));
}

std::string_view caller::subject() const {
  return state_ && state_->standing ? state_->standing->claims.subject : std::string_view();
}

subject_id caller::id() const {
  return state_ && state_->standing ? state_->standing->id : k_no_subject;
}

gatekeeper::gatekeeper(auth_config config) : impl_(std::make_unique<impl>(std::move(config))) {}
gatekeeper::~gatekeeper() = default;

result<std::shared_ptr<gatekeeper>> gatekeeper::open(auth_config config) {
  std::shared_ptr<gatekeeper> made(new gatekeeper(std::move(config)));
  if (auto loaded = made->reload_policy(); !loaded) return loaded.error();
  if (impl& self = *made->impl_; self.config.fetches_keys()) {
    if (auto usable = check_ca_file(self.config.jwks_ca_file); !usable) return usable.error();
    self.fetcher.emplace(self.config.jwks_file, self.config.jwks_ca_file,
                         [&self](const token_keys& keys) { self.replace(self.keys, keys); });
  }
  if (auto loaded = made->reload_keys(); !loaded) return loaded.error();
  return made;
}

std::map<subject_id, caller> gatekeeper::find_subjects(const std::set<subject_id>& ids) const {
  std::unique_lock lock(impl_->mutex);
  const auto rules = impl_->rules;
  lock.unlock();
  std::map<subject_id, caller> found;
  for (const std::string_view name : rules->names()) {
    const subject_id id = id_of_subject(name);
    if (!ids.contains(id)) continue;
    const auto state = found[id].state_ = std::make_shared<caller::state>();
    state->keeper = impl_.get();
    state->standing = std::get<0>(impl_->look_up({}, name, {}));  // only tokens can fail
  }
  return found;
}

void gatekeeper::start_fetching(std::string cache_path) {
  if (impl_->fetcher) impl_->fetcher->start(std::move(cache_path));
}

result<bool> gatekeeper::reload_policy() {
  return impl_->reload(impl_->policy_file, impl_->config.policy_file, impl_->rules);
}

result<bool> gatekeeper::reload_keys() {
  if (impl_->config.jwks_file.empty()) return false;
  if (impl_->fetcher) return impl_->fetcher->poll();
  return impl_->reload(impl_->jwks_file, impl_->config.jwks_file, impl_->keys);
}

gatekeeper::file_hashes gatekeeper::fingerprints() const {
  std::unique_lock lock(impl_->mutex);
  const auto rules = impl_->rules;
  const auto keys = impl_->keys;
  lock.unlock();
  return {rules->fingerprint(), keys->fingerprints()};
}

std::uint64_t gatekeeper::refusals() const {
  return impl_->refusals;
}

std::optional<failure> gatekeeper::authenticate(const presented_identity& from, caller& who) const {
  who.state_ = std::make_shared<caller::state>();
  caller::state& state = *who.state_;
  state.keeper = impl_.get();
  state.door = from.door;
  state.address = from.address;
  state.request = from.request;
  state.certificate_expires_s = from.certificate_expires_s;
  if (from.authorization.empty()) {
    if (is_subject_name(from.certificate_name)) return state.identify({}, from.certificate_name);
    return state.refuse(
        unauthenticated("this node needs a bearer token or a client certificate", false));
  }
  const auto token = bearer_token_of(from.authorization);
  if (token.empty()) {
    return state.refuse(unauthenticated("expected 'Authorization: Bearer TOKEN'", false));
  }
  if (token.size() > k_token_bytes_max) {
    return state.refuse({.code = errc::too_large,
                         .detail = "the token has more than 32 KiB",
                         .token = token_fault::too_long});
  }
  return state.identify(token, {});
}

bool key_wait::holds(const gatekeeper* keeper, std::string_view authorization) {
  if (keeper == nullptr || !keeper->impl_->fetcher) return false;
  if (!fetch_) {
    const auto token = bearer_token_of(authorization);
    const auto header = std::hash<std::string_view>{}(token.substr(0, token.find('.')));
    if (token.empty() || header == known_header_) return false;
    std::unique_lock lock(keeper->impl_->mutex);
    const auto keys = keeper->impl_->keys;
    lock.unlock();
    if (!keys->lacks_key_for(token)) {
      known_header_ = header;
      return false;
    }
    fetch_ = keeper->impl_->fetcher->fetch_now(header);
    if (fetch_.use_count() > k_waiting_requests_max) fetch_ = nullptr;
  }
  if (fetch_ && (fetch_->done || std::chrono::steady_clock::now() >= fetch_->wait_until))
    fetch_ = nullptr;
  return is_waiting();
}

}  // namespace cairn::net
