#include "net/webhook/rules.hpp"

#include "storage/base/invalid.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::net::webhook {

status rules::take_keys(std::string_view file) {
  auto keys = parse_keys(file);
  if (!keys) return invalid("the webhook key file {}: {}", key_file_, keys.error().detail);
  keys_.set(*keys);
  log_info(log_component::node)
      .say("the webhook keys in {} have the fingerprints {}", key_file_, fingerprints());
  if (std::ranges::any_of(*keys, [](const auto& key) { return key.size() < k_good_key_bytes; })) {
    log_warning(log_component::node)
        .say(
            "{} has a webhook key of less than {} bytes. Whoever guesses it can forge signatures. "
            "Make one with 'openssl rand -hex 32'.",
            key_file_, k_good_key_bytes);
  }
  return {};
}

std::string rules::fingerprints() const {
  const auto keys = keys_.get();
  std::string all;
  for (const std::string& key : *keys)
    all += (all.empty() ? "" : ", ") + fingerprint_of(key);
  return all;
}

result<bool> rules::reload_keys() {
  return watched_.poll([this](const auto& contents) { return take_keys(contents[0]); });
}

status rules::use_own_key(const std::string& path, std::function<bool()> is_alone) {
  key_file_ = path;
  is_alone_ = std::move(is_alone);
  const auto file = read_small_file(path);
  return file ? take_keys(*file) : file.error();
}

status rules::check_url(const std::string& url) const {
  if (is_alone_ && !is_alone_()) {
    return invalid(
        "webhook: all nodes of a cluster need the same --webhook-key-file; to keep the present "
        "secrets, use copies of webhook.key from the first node's data directory");
  }
  const auto where = allow.check_url(url);
  return where ? status() : invalid("webhook.url: {}", where.error().detail);
}

std::string rules::secret_for(std::string_view salt) const {
  return secret_text(derive_secret(keys_.get()->at(0), salt));
}

status rules::seal_headers(std::string_view subscription,
                           v1::ConsumerCommand::Define& define) const {
  v1::Webhook& webhook = *define.mutable_settings()->mutable_webhook();
  outbound::field_list given;
  for (const v1::WebhookHeaders::Field& one : webhook.headers().fields())
    given.emplace_back(one.name(), one.value());
  const auto headers = normal_headers(std::move(given));
  if (!headers) return invalid("webhook.headers: {}", headers.error().detail);
  webhook.clear_headers();
  webhook.clear_header_names();
  webhook.set_sealed_headers("");
  if (headers->empty()) return {};
  for (const auto& [name, value] : *headers)
    webhook.add_header_names(name);
  const auto keys = keys_.get();
  for (const std::string& key : *keys) {
    const auto sealed = seal(derive_header_key(key, subscription), *headers);
    if (!sealed) return sealed.error();
    if (&key == &keys->front()) {
      webhook.set_sealed_headers(*sealed);
    } else {  // an old key may have leaked, so it must not open new headers
      define.add_same_headers(sealed->substr(0, k_tag_bytes));
    }
  }
  return {};
}

result<outbound::field_list> rules::headers_for(const v1::Subscription& about) const {
  const v1::Webhook& webhook = about.settings().webhook();
  if (const status good = check_url(webhook.url()); !good) return good.error();
  if (!webhook.has_sealed_headers()) return outbound::field_list();
  const auto keys = keys_.get();
  for (const std::string& key : *keys) {
    if (auto headers = unseal(derive_header_key(key, about.name()), webhook.sealed_headers()))
      return *std::move(headers);
  }
  return invalid(
      "no webhook key fits the webhook's headers; set them again, or add the old key to "
      "--webhook-key-file");
}

std::string rules::sign(std::string_view salt, const signed_content& content) const {
  const auto keys = keys_.get();
  std::string all;
  for (const std::string& key : *keys)
    all += (all.empty() ? "" : " ") + signature_of(derive_secret(key, salt), content);
  return all;
}

}  // namespace cairn::net::webhook
