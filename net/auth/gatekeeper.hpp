#pragma once
// Authentication and authorization for HTTP, gRPC, Kafka and the console.
//
//   caller who;  // may do everything while authentication is off
//   if (keeper) {
//     if (auto refused = keeper->authenticate({.door = "grpc", ...}, who)) return *refused;
//   }
//   if (auto refused = who.require(action::append, stream)) return *refused;
//
// Ask before looking the stream up, so that a refusal does not reveal whether it exists. Refusals
// are unauthenticated, forbidden, overloaded (too many forged tokens), too_large (the token) or
// unavailable (the provider's keys have never been fetched, or the state is not loaded). They go to
// the audit log, and so does each `manage` and `admin` that is allowed.

#include "net/auth/audit.hpp"
#include "net/auth/policy.hpp"
#include "net/service/failure.hpp"
#include "storage/base/shared_limit.hpp"

#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace cairn::net {

struct auth_config {
  std::string policy_file;
  std::string jwks_file;  ///< a path, or an https URL; empty: no token is valid
  std::string issuer = "cairn";
  std::string audience = "cairn";
  std::string jwks_ca_file{};  ///< for the URL; empty: the system's CAs

  [[nodiscard]] bool fetches_keys() const { return jwks_file.starts_with("https://"); }
};

/// The credentials of a request. A token takes precedence over a certificate, even if it is
/// invalid.
struct presented_identity {
  const char* door = "";                ///< a literal: "http", "grpc", "console"
  std::string_view address{};           ///< the client's IP address, without the port
  std::string_view request{};           ///< for the audit log: the path or method; no secrets
  std::string_view authorization{};     ///< "Bearer ...", or empty
  std::string_view certificate_name{};  ///< subject of a verified certificate, or empty
  std::int64_t certificate_expires_s = std::numeric_limits<std::int64_t>::max();
};

/// The same on all nodes.
[[nodiscard]] subject_id id_of_subject(std::string_view name);

class access_store;
class gatekeeper;
struct key_fetch;

/// Holds a request back while the key of its token is being fetched, so that the first token after
/// a rotation works. Never blocks. Used by one thread at a time, for one request at a time.
class key_wait {
public:
  /// Call it before gatekeeper::authenticate(). True: put the request aside, and call it again on
  /// each tick. That ends within 5 s. `keeper` may be null.
  [[nodiscard]] bool holds(const gatekeeper* keeper, std::string_view authorization);
  [[nodiscard]] bool is_waiting() const { return fetch_ != nullptr; }

private:
  std::shared_ptr<const key_fetch> fetch_;
  std::size_t known_header_ = 0;  // hash of the last token's header, if it needed no fetch
};

/// The sender of one request or call. Used by one thread at a time; its gatekeeper outlives it.
class caller {
public:
  /// Checks against the current policy, keys and time. `observe` and `admin` need no stream.
  [[nodiscard]] std::optional<failure> require(action what, std::string_view stream = {});
  /// The same for every possible name that begins with `prefix`.
  [[nodiscard]] std::optional<failure> require_all(action what, std::string_view prefix);
  /// Either of them, for a name that the client has not sent. Unless the subject may read it, a
  /// refusal says `called` instead, which is a literal. The audit log always has the name.
  [[nodiscard]] std::optional<failure> require_stored(action what, std::string_view name,
                                                      bool is_prefix, const char* called);
  /// Refuses a subject that has `what` for no stream. Ask before a large body is held in memory.
  [[nodiscard]] std::optional<failure> require_some(action what);
  /// Requires all five actions on all streams. The audit log has it as `admin`.
  [[nodiscard]] std::optional<failure> require_owner();
  /// unavailable: the node lacked the cluster's rules at the latest check, so may...() is false for
  /// every stream.
  [[nodiscard]] std::optional<failure> require_state() const;
  /// Repeats the latest check. Endless responses call it about once a second, so that they stop
  /// when a token expires or the policy changes. Cheap if neither has happened.
  [[nodiscard]] std::optional<failure> recheck();
  /// While this number stays the same, checks that have passed would pass again.
  [[nodiscard]] std::uint64_t revision() const;
  /// True if rules, keys or tokens have changed since the latest check. Takes no lock.
  [[nodiscard]] bool is_outdated() const;

  /// Adds to the audit log what an allowed request is about, if its path does not say.
  void audit(std::string_view text) const;
  /// Of its latest `allowed` line in the audit log, and valid until the next. Null: it has none.
  [[nodiscard]] const audit_facts* audited() const;

  /// For filtering lists: no lock, no allocation, no audit.
  [[nodiscard]] bool may(action what, std::string_view stream = {}) const;
  [[nodiscard]] bool may_all(action what, std::string_view prefix) const;
  /// A copy whose may...() can be called on another thread while this one is still in use.
  [[nodiscard]] caller snapshot() const;
  /// For groups in lists: see subject_rights::allows_some().
  [[nodiscard]] bool may_some(action what, std::string_view prefix) const;
  /// SHA-256 of the subject and `text`: no other subject can get the same 32 bytes.
  [[nodiscard]] std::string private_hash(std::string_view text) const;
  /// Empty while authentication is off.
  [[nodiscard]] std::string_view subject() const;
  /// False while authentication is off.
  [[nodiscard]] bool is_owner() const;
  /// See proto::command. As of the latest check.
  [[nodiscard]] std::uint64_t access_epoch() const;
  /// Empty: it has no token, or one without an id.
  [[nodiscard]] std::string_view token_id() const;
  /// Nothing: it has no token.
  [[nodiscard]] std::optional<unix_ms> token_expires_ms() const;
  /// The same on all nodes. k_no_subject if subject() is empty.
  [[nodiscard]] subject_id id() const;

private:
  friend class gatekeeper;
  struct state;
  std::shared_ptr<state> state_;  // copies share it
};

/// Thread-safe, except for reloading.
class gatekeeper {
public:
  /// invalid_argument names the file, and the line or key.
  [[nodiscard]] static result<std::shared_ptr<gatekeeper>> open(auth_config config);
  ~gatekeeper();

  /// Sets `who`, which has no permissions after a refusal. Verified signatures are cached.
  [[nodiscard]] std::optional<failure> authenticate(const presented_identity& from,
                                                    caller& who) const;

  /// From now on the cluster's rules and tokens count too. Until the first store_changed(), issued
  /// tokens and all requests about streams are unavailable. Call it once.
  void use_store(std::shared_ptr<const access_store> store);
  /// Call it when the store is loaded, its rules change or a token goes, and before a later record
  /// can be read. Quick, and does not ask the store.
  void store_changed();
  /// From now on only the policy file counts, and only its owners reach streams. All others, and
  /// all issued tokens, get unavailable with `reason`. Known revocations still hold. Quick.
  void retire(std::string reason);
  /// @pre use_store() has been called.
  [[nodiscard]] const access_store& store() const;

  [[nodiscard]] policy file_policy() const;
  /// With the cluster's rules. Nothing: they are not loaded.
  [[nodiscard]] std::optional<policy> whole_policy() const;

  /// If the keys come from a URL: takes the last good ones from the file `cache_path`, and starts
  /// a thread that fetches them and keeps that file. Call it once.
  void start_fetching(std::string cache_path);

  /// Return true if the file has changed and is now in use. They fail like open(), and then keep
  /// the old version. Call them regularly, from one thread. For a URL, reload_keys() only
  /// reports how the latest fetch went.
  [[nodiscard]] result<bool> reload_policy();
  [[nodiscard]] result<bool> reload_keys();

  struct file_hashes {
    std::string policy;
    std::string keys;  ///< empty: it has none
  };
  /// Of the policy file and the keys that are in use, to compare nodes.
  [[nodiscard]] file_hashes fingerprints() const;

  /// Requests refused since the start, over all protocols.
  [[nodiscard]] std::uint64_t refusals() const;

private:
  friend class caller;
  friend class key_wait;
  struct impl;
  explicit gatekeeper(auth_config config);
  std::unique_ptr<impl> impl_;
};

}  // namespace cairn::net
