#include "proto/subscriptions.hpp"

#include "storage/base/invalid.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <array>
#include <charconv>

namespace cairn::proto {

v1::SubscriptionSettings default_settings() {
  v1::SubscriptionSettings settings;
  settings.set_from(v1::SubscriptionSettings::EARLIEST);
  settings.set_order(v1::SubscriptionSettings::STREAM);
  settings.set_lease_ms(30'000);
  settings.set_max_attempts(10);
  settings.set_retry_ms(1000);
  settings.set_retry_max_ms(600'000);
  settings.set_paused(false);
  return settings;
}

v1::SubscriptionSettings changed_settings(v1::SubscriptionSettings settings,
                                          const v1::SubscriptionSettings& change) {
  if (change.has_webhook() && !settings.has_webhook()) {
    settings.mutable_webhook()->set_concurrency(16);
    settings.mutable_webhook()->set_timeout_ms(15'000);
  }
  const bool sets_headers = change.webhook().has_sealed_headers();
  if (sets_headers) settings.mutable_webhook()->clear_header_names();
  if (change.has_from_position() || change.has_from_time_ms()) settings.clear_from();
  settings.MergeFrom(change);
  if (sets_headers && change.webhook().sealed_headers().empty())
    settings.mutable_webhook()->clear_sealed_headers();
  if (settings.dead_letter().empty()) settings.clear_dead_letter();
  if (change.has_webhook() && change.webhook().ByteSizeLong() == 0) settings.clear_webhook();
  return settings;
}

status check_range(std::string_view field, std::uint64_t value, std::uint64_t low,
                   std::uint64_t high) {
  if (value >= low && value <= high) return {};
  return invalid("{}: is {}, but must be from {} to {}", field, value, low, high);
}

v1::SeekOptions start_of(const v1::SubscriptionSettings& settings) {
  v1::SeekOptions start;
  if (settings.has_from_position()) start.set_from_position(settings.from_position());
  if (settings.has_from_time_ms()) start.set_from_time_ms(settings.from_time_ms());
  if (settings.has_from() || start.ByteSizeLong() == 0) start.set_from(settings.from());
  return start;
}

status check_start(const v1::SeekOptions& start) {
  const std::array given{start.has_from(), start.has_from_position(), start.has_from_time_ms()};
  if (std::ranges::count(given, true) != 1)
    return invalid("give exactly one of from, from_position and from_time");
  if (!v1::SubscriptionSettings::Start_IsValid(start.from()))
    return invalid("from: expected earliest or latest");
  return {};
}

std::string_view redelivery_feature_in(const v1::ConsumerCommand& c) {
  const v1::SubscriptionRow& row = c.restore().subscription();
  const v1::SubscriptionSettings& settings = c.has_create()   ? c.create().settings()
                                             : c.has_change() ? c.change().settings()
                                                              : row.settings();
  if (settings.has_from_position()) return "from_position";
  if (settings.has_from_time_ms()) return "from_time";
  if (settings.has_due_header()) return "due_header";
  if (settings.webhook().has_sealed_headers()) return "webhook.headers";
  if (!topic_of_prefix(c.has_cursor() ? c.cursor().change().prefix() : settings.prefix()).empty())
    return "a prefix for a whole topic";
  if (c.has_seek() || row.from_ms() != 0 || row.splits_run()) return "a seek";
  if (c.has_redrive() || std::ranges::any_of(c.restore().ranges(), &v1::RangeRow::redriven))
    return "a redrive";
  const auto delays = [](const v1::Ack& ack) { return ack.action() == v1::Ack::DELAY; };
  return std::ranges::any_of(c.acknowledge().acks(), delays) ? "the action delay" : "";
}

std::string full_schedule_text(std::uint64_t jobs) {
  static_assert(k_ranges_max == 100'000 && k_cluster_ranges_max == 1'000'000);
  return fmt::format(
      "has {} delayed jobs waiting for their time, and is at the limit of rows (100,000, or "
      "1,000,000 in the cluster). It does not reach later jobs, even if they are due.",
      jobs);
}

status check_settings(const v1::SubscriptionSettings& settings) {
  constexpr std::uint64_t k_concurrency_max = 256;
  constexpr std::uint64_t k_timeout_ms_max = 300'000;
  constexpr std::size_t k_due_header_bytes_max = 255;
  if (settings.has_stream() == settings.has_prefix())
    return invalid("give either stream or prefix; the prefix \"\" selects all streams");
  if (auto good = check_start(start_of(settings)); !good) return good;
  if (const std::string& name = settings.due_header();
      settings.has_due_header() && (name.empty() || name.size() > k_due_header_bytes_max)) {
    return invalid("due_header: expected the name of a header, of 1 to {} bytes",
                   k_due_header_bytes_max);
  }
  if (!v1::SubscriptionSettings::Order_IsValid(settings.order()))
    return invalid("order: expected stream or none");
  for (status good : {check_range("lease_ms", settings.lease_ms(), k_lease_ms_min, k_lease_ms_max),
                      check_range("max_attempts", settings.max_attempts(), 1, k_attempts_max),
                      check_range("retry_ms", settings.retry_ms(), 0, k_delay_ms_max),
                      check_range("retry_max_ms", settings.retry_max_ms(), 0, k_delay_ms_max)}) {
    if (!good) return good;
  }
  if (settings.has_dead_letter() && selects(settings, settings.dead_letter())) {
    return invalid(
        "dead_letter: the subscription would deliver its own dead letters from '{}'; choose a "
        "stream that it does not select",
        settings.dead_letter());
  }
  if (!settings.has_webhook()) return {};
  const v1::Webhook& webhook = settings.webhook();
  if (webhook.url().empty()) return invalid("webhook.url: missing field");
  if (auto good = check_range("webhook.concurrency", webhook.concurrency(), 1, k_concurrency_max);
      !good)
    return good;
  return check_range("webhook.timeout_ms", webhook.timeout_ms(), 1, k_timeout_ms_max);
}

bool selects(const v1::SubscriptionSettings& settings, std::string_view stream) {
  if (!settings.has_prefix()) return stream == settings.stream();
  return prefix_selects(settings.prefix(), stream) && !stream.starts_with('_');
}

void hide_secrets(v1::Subscription& about) {
  about.clear_salt();
  about.clear_tenant();
  if (!about.settings().has_webhook()) return;
  about.mutable_settings()->mutable_webhook()->clear_headers();
  about.mutable_settings()->mutable_webhook()->clear_sealed_headers();
}

std::string short_error(std::string_view text) {
  std::size_t size = std::min(text.size(), k_error_bytes_max);
  while (size > 0 && size < text.size() && (static_cast<unsigned char>(text[size]) >> 6U) == 2)
    --size;
  return std::string(text.substr(0, size));
}

std::string lease_id::text() const {
  std::array<char, k_text_bytes_max + 1> text{};
  char* next = text.data();
  for (const std::uint64_t field : {lease, row, end, time_ms}) {
    next = std::to_chars(next, &text.back(), field, 16).ptr;
    *next++ = '-';
  }
  return {text.data(), next - 1};
}

std::optional<lease_id> lease_id::parse(std::string_view text) {
  lease_id id;
  const char* next = text.data();
  const char* const last = next + text.size();
  for (std::uint64_t* const field : {&id.lease, &id.row, &id.end, &id.time_ms}) {
    if (field != &id.lease && (next == last || *next++ != '-')) return std::nullopt;
    const auto [rest, failure] = std::from_chars(next, last, *field, 16);
    if (failure != std::errc{}) return std::nullopt;
    next = rest;
  }
  return next == last && id.lease != 0 ? std::optional(id) : std::nullopt;
}

v1::ConsumerCommand command_for(const subscription_key& key) {
  v1::ConsumerCommand command;
  command.set_name(key.name);
  command.set_id(key.id);
  return command;
}

}  // namespace cairn::proto
