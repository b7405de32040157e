// What an import or an export is asked to do, and its means. One thread.
#pragma once

#include "apps/cairn/copies/command_report.hpp"
#include "apps/move/kafka/link.hpp"

namespace cairn::moving {

inline constexpr std::size_t k_moved_partitions_max = 20'000;

struct move_flags {
  std::string address;
  std::string config;
  std::vector<std::string> patterns;
  bool dry_run = false;
  bool finish = false;
  bool force = false;  ///< only for an import

  /// Kafka's own topics are never selected.
  [[nodiscard]] bool selects(const std::string& topic) const;
  /// What the streams of all selected topics start with.
  [[nodiscard]] std::string stream_prefix() const;
  /// not_found: there is no topic, or none for one of the patterns; limit_reached.
  [[nodiscard]] status check_selection(const std::vector<partition_id>& found,
                                       std::string_view where) const;
};

/// The summary goes to stdout, and the rest to stderr.
class move_report final : public cli::command_report {
public:
  explicit move_report(cli::command_session& session) : command_report(session, 100) {}

  void say(std::string_view line);

  /// Starts the progress bar.
  void expect(const std::vector<offset_range>& ranges);
  void copied(std::size_t range, const proto::new_record& record);
  /// One line for each topic, and the sum. A dry run shows what it would copy.
  void summarize(bool dry_run);

private:
  void print(const std::string& line) override;

  std::vector<offset_range> ranges_;
  std::vector<std::uint64_t> counts_;  // of each range
  std::uint64_t offsets_ = 0;          // of all
  cli::progress done_;
};

struct move_job {
  const move_flags& flags;
  kafka_link& kafka;
  cli::backup_link& link;
  const backup::cluster_access& cluster;  ///< of `link`
  move_report& report;
};

/// Watches the source of a --finish. Its checks fail with `unavailable`, and name the clients.
class client_watch {
public:
  explicit client_watch(std::function<result<activity>()> look) : look_(std::move(look)) {}

  /// Takes the first look. With `must_be_idle`, it refuses members and open transactions.
  status begin(bool must_be_idle);
  [[nodiscard]] const activity& first() const { return first_; }
  /// Also refuses any change since then, for which it allows at least a second.
  status check();
  /// Likewise, when it is too late to refuse. `advice` ends the message.
  status check_afterwards(std::string_view advice);

private:
  result<std::string> signs();

  const std::function<result<activity>()> look_;
  activity first_;
  kafka_link::clock::time_point begun_;
};

// Both block, and can be repeated after any error or kill. See docs/reference/moving.md.
status import_topics(const move_job& job);
status export_topics(const move_job& job);

}  // namespace cairn::moving
