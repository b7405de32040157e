#include "net/auth/gatekeeper.hpp"

#include "net/auth/access_store.hpp"
#include "net/auth/issued_token.hpp"
#include "net/auth/key_fetcher.hpp"
#include "net/auth/standings.hpp"
#include "net/tls/pem.hpp"
#include "net/tls/watched_files.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr long k_waiting_requests_max = 1024;  // for one fetch of the keys
constexpr std::int64_t k_issuer_ahead_s = 60;

unix_ms time_of_day_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

/// Empty if it is not "Bearer TOKEN".
std::string_view bearer_token_of(std::string_view authorization) {
  const auto scheme = authorization.substr(0, authorization.find(' '));
  return iequals(scheme, "Bearer") ? trimmed(authorization.substr(scheme.size())) : "";
}

}  // namespace

struct gatekeeper::impl {
  explicit impl(auth_config settings) : config(std::move(settings)) {}

  template <class T>
  result<bool> reload(watched_files& file, const std::string& path) {
    return file.poll([&](const std::vector<std::string>& contents) -> status {
      auto parsed = T::parse(contents[0]);
      if (!parsed) return error{errc::invalid_argument, path + ": " + parsed.error().detail};
      known.set(*std::move(parsed));
      return {};
    });
  }

  const auth_config config;
  watched_files policy_file{{config.policy_file}};
  watched_files jwks_file{{config.jwks_file}};
  std::atomic<std::uint64_t> refusals{0};
  standings known{config};
  std::optional<key_fetcher> fetcher;  // thread-safe. Last, because its thread uses the others
};

struct caller::state {
  gatekeeper::impl* keeper = nullptr;
  const char* door = "";
  std::string address;
  std::string request;
  std::int64_t certificate_expires_s = 0;
  std::shared_ptr<const net::standing> standing;  // null: refused
  // The latest requirement.
  std::optional<action> what;
  std::string stream;
  bool is_prefix = false;
  bool needs_owner = false;      // for all requirements from then on
  const char* called = nullptr;  // null: the client has sent `stream`

  std::shared_ptr<const audit_facts> audited;

  [[nodiscard]] bool allows(action wanted) const {
    const auto& rights = standing->rights;
    return (is_prefix ? rights.decide_all(wanted, stream) : rights.decide(wanted, stream)).allowed;
  }

  [[nodiscard]] bool has_expired(unix_ms now_ms) const {
    return standing->token.empty() ? now_ms / 1000 >= certificate_expires_s
                                   : now_ms >= standing->expires_ms;
  }

  /// Without the cluster's rules, the file still lets an operator find out what is wrong. `admin`
  /// can then change only this node's log levels, until the log is open.
  [[nodiscard]] bool can_decide(action wanted) const {
    if (!standing) return false;
    if (!standing->is_partial || wanted == action::observe) return true;
    return wanted == action::admin && !needs_owner && !keeper->known.current().store->has_log();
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
    auto found = keeper->known.look_up({.token = token,
                                        .name = name,
                                        .address = address,
                                        .earlier = standing ? standing->jwt : nullptr,
                                        .fetcher = keeper->fetcher ? &*keeper->fetcher : nullptr});
    if (auto* const why = std::get_if<failure>(&found)) return refuse(std::move(*why));
    standing = std::get<0>(std::move(found));
    return check_validity();
  }

  std::optional<failure> check_validity() {
    const unix_ms now_ms = time_of_day_ms();
    const bool has_token = !standing->token.empty();
    std::string why = standing->objection;
    if (has_expired(now_ms)) {
      why = has_token ? "the token has expired" : "the certificate has expired";
    } else if (now_ms / 1000 + k_issuer_ahead_s < standing->claims.not_before_s) {
      why = "the token is not valid yet";
    }
    if (why.empty()) return std::nullopt;
    return refuse(unauthenticated(std::move(why), has_token));
  }

  std::optional<failure> refresh() {
    if (!standing) return unauthenticated("the token or certificate is not valid", false);
    if (standing->version == keeper->known.version()) return check_validity();
    return identify(standing->token, standing->claims.subject);
  }

  [[nodiscard]] failure why_no_owner() const {
    denial lacking{standing->claims.subject, to_string(action::admin)};
    for (const action one : k_all_actions) {
      if (is_about_streams(one) && !standing->rights.decide_all(one, {}).allowed)
        lacking = {standing->claims.subject, to_string(one), ""};
      if (!is_about_streams(one) && !standing->rights.decide(one, {}).allowed)
        lacking = {standing->claims.subject, to_string(one)};
    }
    return {.code = errc::forbidden,
            .detail = fmt::format("'{}' lacks the permission '{}' on **; only an owner, who has "
                                  "all five actions, may manage rules and tokens",
                                  lacking.subject, lacking.action),
            .denied = lacking};
  }

  std::optional<failure> check_requirement() {
    if (auto refused = refresh(); refused || !what) return refused;
    if (!can_decide(*what)) return keeper->known.current().unknown_state();
    if (needs_owner && !standing->rights.is_owner()) return refuse(why_no_owner());
    if (allows(*what)) return std::nullopt;
    if (const auto from = keeper->known.current(); from.retired) return from.unknown_state();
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

std::optional<failure> caller::require_owner() {
  if (state_) state_->needs_owner = true;
  return require(action::admin);
}

std::optional<failure> caller::require_state() const {
  if (state_ && state_->standing && state_->standing->is_partial)
    return state_->keeper->known.current().unknown_state();
  return std::nullopt;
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
  const bool has_ended = !state_->standing || state_->has_expired(time_of_day_ms());
  return has_ended ? UINT64_MAX : state_->keeper->known.version();
}

bool caller::may(action what, std::string_view stream) const {
  return !state_ ||
         (state_->can_decide(what) && state_->standing->rights.decide(what, stream).allowed);
}

bool caller::may_all(action what, std::string_view prefix) const {
  return !state_ ||
         (state_->can_decide(what) && state_->standing->rights.decide_all(what, prefix).allowed);
}

bool caller::is_outdated() const {
  return state_ &&
         (!state_->standing || state_->standing->version != state_->keeper->known.version());
}

bool caller::is_owner() const {
  return state_ && state_->can_decide(action::read) && state_->standing->rights.is_owner();
}

std::uint64_t caller::access_epoch() const {
  return state_ && state_->standing ? state_->standing->access_epoch : 0;
}

std::string_view caller::token_id() const {
  return state_ && state_->standing ? state_->standing->claims.id : std::string_view();
}

std::optional<unix_ms> caller::token_expires_ms() const {
  if (!state_ || !state_->standing || state_->standing->token.empty()) return std::nullopt;
  return state_->standing->expires_ms;
}

caller caller::snapshot() const {
  caller copy;
  if (state_) copy.state_ = std::make_shared<state>(*state_);
  return copy;
}

bool caller::may_some(action what, std::string_view prefix) const {
  return !state_ ||
         (state_->can_decide(what) && state_->standing->rights.allows_some(what, prefix));
}

std::string caller::private_hash(std::string_view text) const {
  return sha256_of(fmt::format("{}\n{}", subject(), text));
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
                         [&self](const token_keys& keys) { self.known.set(keys); });
  }
  if (auto loaded = made->reload_keys(); !loaded) return loaded.error();
  return made;
}

std::optional<policy> gatekeeper::whole_policy() const {
  const auto from = impl_->known.current();
  const auto all = from.store ? impl_->known.all_rules(from) : nullptr;
  return all ? std::optional(*all) : std::nullopt;
}

policy gatekeeper::file_policy() const {
  return *impl_->known.current().file;
}

void gatekeeper::use_store(std::shared_ptr<const access_store> store) {
  impl_->known.set(std::move(store));
}

void gatekeeper::store_changed() {
  impl_->known.store_changed();
}

void gatekeeper::retire(std::string reason) {
  impl_->known.retire(std::move(reason));
}

const access_store& gatekeeper::store() const {
  const access_store* const store = impl_->known.current().store.get();
  CAIRN_CHECK(store != nullptr, "the gatekeeper has no store");
  return *store;
}

void gatekeeper::start_fetching(std::string cache_path) {
  if (impl_->fetcher) impl_->fetcher->start(std::move(cache_path));
}

result<bool> gatekeeper::reload_policy() {
  return impl_->reload<policy>(impl_->policy_file, impl_->config.policy_file);
}

result<bool> gatekeeper::reload_keys() {
  if (impl_->config.jwks_file.empty()) return false;
  if (impl_->fetcher) return impl_->fetcher->poll();
  return impl_->reload<token_keys>(impl_->jwks_file, impl_->config.jwks_file);
}

gatekeeper::file_hashes gatekeeper::fingerprints() const {
  const standings::sources now = impl_->known.current();
  return {now.file->fingerprint(), now.keys->fingerprints()};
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
    if (token.empty() || token.starts_with(k_issued_token_start) || header == known_header_)
      return false;
    if (!keeper->impl_->known.current().keys->lacks_key_for(token)) {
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
