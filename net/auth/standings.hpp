#pragma once
// Finds out whom a token or certificate stands for, and with which rights. Private to net/auth.

#include "net/auth/gatekeeper.hpp"
#include "net/auth/token.hpp"

#include <atomic>
#include <chrono>
#include <mutex>
#include <unordered_map>
#include <variant>

namespace cairn::net {

class key_fetcher;

/// A JWT with a good signature.
struct verified_jwt {
  token_claims claims;
  std::shared_ptr<const token_keys> keys;  ///< one of them has signed it
};

/// What the policy, the keys and the cluster say about a token or certificate. Immutable.
struct standing {
  std::uint64_t version = 0;       ///< it holds while standings::version() has this value
  std::uint64_t access_epoch = 0;  ///< of the store; 0: there is none
  std::string token;               ///< empty for a certificate
  token_claims claims;
  unix_ms expires_ms = INT64_MAX;  ///< of a token
  subject_id id = k_no_subject;
  std::string objection;  ///< why the token is not valid; empty: it is, apart from its times
  subject_rights rights;
  bool is_partial = false;                  ///< `rights` lacks the cluster's rules
  std::shared_ptr<const verified_jwt> jwt;  ///< null: it is none
};

[[nodiscard]] failure unauthenticated(std::string detail, bool has_token);

/// Remembers what it has found. It checks a signature again only when the keys have changed.
/// Thread-safe.
///
/// The store calls store_changed() under its own lock, so it is never asked under `mutex_`.
class standings {
public:
  using found = std::variant<std::shared_ptr<const standing>, failure>;
  struct question {
    std::string_view token{};  ///< empty: `name` is that of a certificate
    std::string_view name{};
    std::string_view address{};
    std::shared_ptr<const verified_jwt> earlier{};  ///< of the same token; may be null
    key_fetcher* fetcher = nullptr;                 ///< null: the keys come from a file
  };
  struct sources {
    std::shared_ptr<const policy> file;
    std::shared_ptr<const token_keys> keys = std::make_shared<token_keys>();
    std::shared_ptr<const access_store> store;     ///< null: the files alone count
    bool is_loaded = false;                        ///< the store may be asked
    std::shared_ptr<const std::string> retired{};  ///< the reason; null: the node is not retired

    /// The refusal of a node that does not know the cluster's rules and tokens.
    [[nodiscard]] failure unknown_state() const;
  };

  /// `config` outlives it. Set a policy before the first question.
  explicit standings(const auth_config& config) : config_(config) {}

  // Each raises version().
  void set(policy file);
  void set(token_keys keys);
  void set(std::shared_ptr<const access_store> store);
  void store_changed();
  void retire(std::string reason);

  [[nodiscard]] std::uint64_t version() const { return version_; }
  [[nodiscard]] sources current() const;
  /// The rules of the file and the cluster. Null: the latter are not known. The first call after a
  /// change of either indexes them all.
  [[nodiscard]] std::shared_ptr<const policy> all_rules(const sources& from);
  /// Only tokens can fail: unauthenticated, overloaded or unavailable.
  [[nodiscard]] found look_up(question asked);

private:
  struct memory {
    std::shared_ptr<const verified_jwt> jwt;
    std::shared_ptr<const standing> now;  // null: the version has changed
  };

  /// Saves the hash of a token that is sent many times in a row. Null: look it up by its hash.
  [[nodiscard]] std::shared_ptr<const standing> repeated(std::string_view token) const;
  [[nodiscard]] std::optional<failure> refuse_forger(const std::string& address);
  [[nodiscard]] std::optional<failure> verify_jwt(const question& asked, const sources& from,
                                                  standing& made);
  void judge(const sources& from, standing& made);

  const auth_config& config_;
  std::atomic<std::uint64_t> version_{0};  // changes under mutex_

  std::mutex merging_;  // guards the next three
  std::shared_ptr<const policy> merged_;
  std::shared_ptr<const policy> merged_file_;
  std::uint64_t merged_revision_ = 0;

  mutable std::mutex mutex_;  // guards the rest
  sources sources_;
  std::uint64_t remembered_version_ = 0;
  std::unordered_map<std::string, memory> remembered_;
  std::shared_ptr<const standing> latest_;               // found in remembered_; may be outdated
  std::size_t remembered_bytes_ = 0;                     // at least those of their tokens
  std::unordered_map<std::string, unsigned> forgeries_;  // by address
  std::chrono::steady_clock::time_point window_end_;
};

}  // namespace cairn::net
