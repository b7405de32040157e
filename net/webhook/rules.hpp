// A node's allow list and keys, which the service and the pusher share.
#pragma once

#include "net/service/subscriptions.hpp"
#include "net/tls/watched_files.hpp"
#include "net/webhook/config.hpp"
#include "net/webhook/headers.hpp"
#include "net/webhook/signing.hpp"

namespace cairn::net::webhook {

/// Thread-safe once it has keys, which it gets from reload_keys() or use_own_key().
class rules final : public webhook_rules {
public:
  explicit rules(const config& settings)
      : allow(settings.allow), key_file_(settings.key_file), watched_({settings.key_file}) {}

  /// True if the key file has changed and is now in use. invalid_argument names it, and the old
  /// keys stay. One thread at a time.
  [[nodiscard]] result<bool> reload_keys();
  /// Takes a key that no other node has, from the file `path`. It is valid only while `is_alone`,
  /// or else the signatures would change with the leader.
  [[nodiscard]] status use_own_key(const std::string& path, std::function<bool()> is_alone);

  /// Also fails if the node has no valid key.
  [[nodiscard]] status check_url(const std::string& url) const override;
  /// From the first key.
  [[nodiscard]] std::string secret_for(std::string_view salt) const override;
  /// With the first key.
  [[nodiscard]] status seal_headers(std::string_view subscription,
                                    v1::ConsumerCommand::Define& define) const override;
  /// The user's headers for its requests. invalid_argument: none may be sent, because of
  /// check_url() or because no key fits.
  [[nodiscard]] result<outbound::field_list> headers_for(const v1::Subscription& about) const;
  /// The value of `webhook-signature`: one signature for each key.
  [[nodiscard]] std::string sign(std::string_view salt, const signed_content& content) const;
  /// Of the keys in use, separated by commas.
  [[nodiscard]] std::string fingerprints() const;

  const allow_list allow;

private:
  [[nodiscard]] status take_keys(std::string_view file);

  std::string key_file_;
  watched_files watched_;
  std::function<bool()> is_alone_;  // null: all nodes have the keys
  latest<std::vector<std::string>> keys_;
};

}  // namespace cairn::net::webhook
