// The limits of subscriptions, the meaning of their settings, and lease ids. Thread-safe.
// See docs/reference/subscriptions.md.
#pragma once

#include "proto/cairn/v1/consumer.pb.h"
#include "proto/command.hpp"
#include "storage/base/consumer_queries.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"

namespace cairn::proto {

// Applying depends on these, on the default settings and on check_settings(). So changing one needs
// a new cluster version, and a tighter limit must still accept what is stored.
inline constexpr std::size_t k_subscriptions_max = 1000;
inline constexpr std::size_t k_log_cursors_max = 10'000;
/// Rows of one subscription, and of all together. Each may have the last number in any case.
inline constexpr std::size_t k_ranges_max = 100'000;
inline constexpr std::size_t k_cluster_ranges_max = 1'000'000;
inline constexpr std::size_t k_ranges_guaranteed = 1000;
/// Gaps that one command adds, that the rows of a subscription know, and those of all together.
inline constexpr std::size_t k_reported_gaps_max = 20'000;
inline constexpr std::size_t k_known_gaps_max = 100'000;
inline constexpr std::size_t k_cluster_known_gaps_max = 1'000'000;
inline constexpr std::size_t k_resumed_max = 1000;
inline constexpr std::uint64_t k_redriven_max = 1000;
inline constexpr std::uint64_t k_pull_bytes_max = 4 * k_mib_bytes;
inline constexpr std::uint64_t k_lease_ms_min = 1000;
inline constexpr std::uint64_t k_lease_ms_max = 12 * 3'600'000;
inline constexpr std::uint64_t k_delay_ms_max = std::uint64_t{30} * 86'400'000;
inline constexpr std::uint64_t k_attempts_max = 1'000'000;
inline constexpr std::size_t k_error_bytes_max = 512;  ///< longer errors are cut

// Limits of requests.
inline constexpr std::uint64_t k_pull_leases_max = 1000;  ///< also the acks of one request
inline constexpr std::uint64_t k_lease_records_max = 10'000;
inline constexpr std::size_t k_worker_bytes_max = 128;

/// `settings` with every field of `change` that is set. An empty dead letter or webhook removes it.
[[nodiscard]] v1::SubscriptionSettings changed_settings(v1::SubscriptionSettings settings,
                                                        const v1::SubscriptionSettings& change);
/// The settings of a subscription that names none. They select no stream.
[[nodiscard]] v1::SubscriptionSettings default_settings();
/// Checks complete settings: their ranges, and how they fit together, but not the names of streams.
/// invalid_argument names the field.
[[nodiscard]] status check_settings(const v1::SubscriptionSettings& settings);
/// invalid_argument, naming `field`, unless `value` is in [low, high].
[[nodiscard]] status check_range(std::string_view field, std::uint64_t value, std::uint64_t low,
                                 std::uint64_t high);

/// Where a subscription with these settings starts.
[[nodiscard]] v1::SeekOptions start_of(const v1::SubscriptionSettings& settings);
/// invalid_argument unless it names exactly one start.
[[nodiscard]] status check_start(const v1::SeekOptions& start);
/// What the command uses of k_cluster_version_redelivery, in words. Empty: nothing.
[[nodiscard]] std::string_view redelivery_feature_in(const v1::ConsumerCommand& c);
/// The cursor on the dead-letter stream that a redrive moves.
[[nodiscard]] inline std::string redrive_cursor_of(const std::string& subscription) {
  return "redrive:" + subscription;
}

/// True if the subscription delivers the records of this stream. No prefix selects a system stream.
[[nodiscard]] bool selects(const v1::SubscriptionSettings& settings, std::string_view stream);
/// The subscription's stream, or its prefix.
[[nodiscard]] inline const std::string& selector_of(const v1::SubscriptionSettings& settings) {
  return settings.has_prefix() ? settings.prefix() : settings.stream();
}

/// Removes what no client may see from a description.
void hide_secrets(v1::Subscription& about);

/// Cuts an error to k_error_bytes_max, between two characters. @pre it is UTF-8.
[[nodiscard]] std::string short_error(std::string_view text);

/// For a subscription with `schedule_full`: what that means, to follow its name; and what to do.
[[nodiscard]] std::string full_schedule_text(std::uint64_t jobs);
inline constexpr const char* k_full_schedule_advice =
    "Spread the jobs over several subscriptions, or append them nearer to their time.";

/// What a lease id stands for. The node that answers a pull adds the last two fields, because only
/// it knows how many of the leased records fit into the answer.
struct lease_id {
  static constexpr std::size_t k_text_bytes_max = 4 * 16 + 3;

  std::uint64_t row = 0;
  std::uint64_t lease = 0;    ///< never 0
  std::uint64_t end = 0;      ///< the offset after the last record that was delivered
  std::uint64_t time_ms = 0;  ///< of that record

  [[nodiscard]] std::string text() const;
  /// Nothing: no node has made this text.
  [[nodiscard]] static std::optional<lease_id> parse(std::string_view text);
  bool operator==(const lease_id&) const = default;
};

/// A command about this subscription; set its `what`.
[[nodiscard]] v1::ConsumerCommand command_for(const subscription_key& key);

/// Stands for a subscription among the hashes of changed streams. No stream name has a space.
[[nodiscard]] inline std::size_t change_hash_of(std::string_view subscription) {
  return std::hash<std::string>{}(' ' + std::string(subscription));
}

}  // namespace cairn::proto
