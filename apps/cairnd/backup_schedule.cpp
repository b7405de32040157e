#include "apps/cairnd/backup_schedule.hpp"

#include "apps/backup/take/backup.hpp"
#include "storage/base/log_line.hpp"

#include <cmath>
#include <condition_variable>
#include <deque>
#include <random>

namespace cairn::apps {
namespace {

class backup_schedule : public std::enable_shared_from_this<backup_schedule> {
public:
  backup_schedule(const node_config& node, std::string cluster_id)
      : config_(node.backup),
        settle_(node.history.settle_ms),
        options_{.spool_directory = node.data_dir, .names_topics = false},
        cluster_id_(std::move(cluster_id)) {}

  void run(net::backend& node, const std::stop_token& token) {
    const std::stop_callback on_stop(token, [this] {
      stop_ = true;
      wake();
    });
    const auto port = node.open_port([self = shared_from_this()] { self->wake(); });
    const backup::cluster_access cluster{
        cluster_id_, [&](const read_request& request) { return read(*port, request); }};
    std::minstd_rand random(std::random_device{}());
    while (!stop_) {
      const bool ready = node.unready_reasons().empty();
      const status done = ready ? back_up_if_due(cluster, *port) : status();
      if (!done && done.code() != errc::locked && !stop_) {
        ++failures_;
        log_warning(log_component::node)
            .field("code", to_string(done.code()))
            .say("backup to {} failed: {}. The node will try again.", config_.target,
                 done.error().detail);
      }
      if (ready && done.code() != errc::locked) failing_ = !done;
      // Random, because nodes that lock a bucket at the same time may all back off.
      const auto pause_ms = ready ? std::min<std::uint64_t>(config_.interval_ms / 8, 30'000) : 200;
      wait(*port, pause_ms + random() % pause_ms, [] { return false; });
    }
  }

  /// Any thread.
  void report(metric_families& to) const {
    using enum prometheus::MetricType;
    const unix_ms newest_ms = newest_ms_;
    add_sample(add_family(to, "cairn_backup_age_seconds",
                          "Age of the newest backup in the target; +Inf if none is known", Gauge),
               {},
               newest_ms == 0 ? HUGE_VAL
                              : static_cast<double>(backup::wall_clock_ms() - newest_ms) / 1000);
    add_sample(
        add_family(to, "cairn_backup_interval_seconds", "Time between scheduled backups", Gauge),
        {}, static_cast<double>(config_.interval_ms) / 1000);
    add_sample(add_family(to, "cairn_backup_failures_total",
                          "Failed attempts to take or prune backups", Counter),
               {}, static_cast<double>(failures_));
    add_sample(add_family(to, "cairn_backup_failing", "1 if the latest attempt failed", Gauge), {},
               failing_ ? 1 : 0);
  }

private:
  result<bool> is_due(backup::target& target) {
    const auto newest = backup::newest_manifest(target);
    if (!newest) return newest.error();
    if (auto ours = backup::check_owner(*newest, cluster_id_, ""); !ours) return ours.error();
    newest_ms_ = newest->taken_ms;
    const auto period = [this](unix_ms time_ms) {
      return (time_ms - static_cast<unix_ms>(config_.offset_ms)) /
             static_cast<unix_ms>(config_.interval_ms);
    };
    // A backup from the far future must not stop the schedule.
    const unix_ms periods = period(backup::wall_clock_ms()) - period(newest->taken_ms);
    return periods > 0 || periods < -1;
  }

  /// Keeps the target open, so that a look needs no new connection or temporary key.
  result<bool> watch() {
    if (!watched_) {
      auto opened = backup::open_target(config_.target, stop_);
      if (!opened) return opened.error();
      watched_ = *std::move(opened);
    }
    auto due = is_due(*watched_);
    if (!due) watched_.reset();  // the operator may correct the profile
    return due;
  }

  [[nodiscard]] bool has_settled() const {
    return !settle_at_.empty() && settle_at_.front() <= std::chrono::steady_clock::now();
  }

  status back_up_if_due(const backup::cluster_access& cluster, net::backend_port& port) {
    prune_owed_ |= has_settled();
    if (const auto due = watch(); !due || !(*due || prune_owed_))
      return due ? status() : due.error();
    const auto target = backup::open_target(config_.target, stop_);
    if (!target) return target.error();
    if (auto locked = (*target)->lock(); !locked) return locked;
    // Another node may just have finished.
    const auto due = is_due(**target);
    if (!due) return due.error();
    if (!*due && !prune_owed_) return {};
    if (auto taken = *due ? take(cluster, **target, false) : status(); !taken) return taken;
    const status pruned = prune(**target, port);
    if (pruned.code() != errc::corruption) return pruned;
    ++failures_;
    log_warning(log_component::node)
        .say("{}. Taking a full backup to {}.", pruned.error().detail, config_.target);
    const status taken = take(cluster, **target, true);
    return taken ? prune(**target, port) : taken;
  }

  status take(const backup::cluster_access& cluster, backup::target& target, bool full) {
    backup::pacer pace{stop_, config_.rate_bytes};
    const auto made = backup::take_backup(cluster, target, "", full, pace, options_);
    if (!made) return made.error();
    newest_ms_ = made->taken_ms;
    // Cairn syncs a directory itself.
    if (config_.target.starts_with("s3://"))
      settle_at_.push_back(std::chrono::steady_clock::now() + settle_);
    if (!made->warning.empty()) log_warning(log_component::node).say("{}", made->warning);
    log_info(log_component::node)
        .field("position", made->position)
        .field("bytes", pace.bytes)
        .say("wrote backup {} to {}", made->number, config_.target);
    return {};
  }

  result<backup::keep_rule> backups_to_keep(net::backend_port& port) {
    const auto report =
        await<settings_report>(port, [&](auto done) { return port.describe_settings(true, done); });
    if (report.code() == errc::unsupported)
      return backup::keep_rule{config_.keep, config_.keep_days};
    if (!report) return report.error();
    return backup::keep_rule{report->values.backup_keep, report->values.backup_keep_days};
  }

  // It may read for hours before it removes anything, so it watches the setting meanwhile.
  result<backup::prune_summary> prune_by_setting(backup::target& target, net::backend_port& port) {
    const auto keep = backups_to_keep(port);
    if (!keep) return keep.error();
    if (keep->newest == 0) return backup::prune_summary{};
    // This may be a copy of the cluster, whose backups must not push out the original's.
    const auto log = await<net::log_description>(
        port, [&](auto done) { return port.describe_log(false, done); });
    if (!log) return log.error();
    if (log->history && !log->history->foreign.empty()) return backup::prune_summary{};
    backup::pacer pace{stop_, config_.rate_bytes};
    backup::keep_rule for_now = *keep;
    for_now.newest += settle_at_.size();
    return backup::prune(target, for_now, [&](auto& page) -> status {
      if (auto passed = pace.pass(page); !passed) return passed;
      const auto now = backups_to_keep(port);
      if (!now) return now.error();
      return *now == *keep ? status()
                           : error{errc::locked, "backup_keep or backup_keep_days has changed"};
    });
  }

  status prune(backup::target& target, net::backend_port& port) {
    while (has_settled())
      settle_at_.pop_front();
    const auto pruned = prune_by_setting(target, port);
    // Damage takes a full backup, which must not be repeated every minute.
    prune_owed_ = !pruned && pruned.code() != errc::corruption;
    if (!pruned) return error{pruned.code(), "cannot prune: " + pruned.error().detail};
    if (pruned->backups > 0 && !warned_of_versions_ && target.keeps_versions()) {
      warned_of_versions_ = true;
      log_warning(log_component::node)
          .say("pruned {}, but {}.", config_.target, backup::k_versions_warning);
    }
    return {};
  }

  result<shared_bytes> read(net::backend_port& port, const read_request& request) {
    const auto reply = await<read_reply>(port, [&](auto done) { return port.read(request, done); });
    if (!reply) return reply.error();
    return reply_as<backup_reply>(*reply).page;
  }

  /// Waits for the answer to the request that `ask` makes.
  template <class T>
  result<T> await(net::backend_port& port,
                  const std::function<request_id(net::completion<T>)>& ask) {
    std::optional<net::outcome<T>> got;
    const request_id id = ask([&got](net::outcome<T> answer) { got = std::move(answer); });
    wait(port, 60'000, [&got] { return got.has_value(); });
    if (!got) {
      port.cancel(id);
      return error{errc::unavailable, "a read of the log timed out"};
    }
    if (const auto* failed = std::get_if<net::failure>(&*got))
      return error{failed->code, failed->detail};
    return std::get<T>(*std::move(got));
  }

  // The port is an actor, so it must answer operators between backups too.
  void wait(net::backend_port& port, std::uint64_t time_ms, const std::function<bool()>& done) {
    const auto until = std::chrono::steady_clock::now() + std::chrono::milliseconds(time_ms);
    for (port.poll(); !stop_ && !done(); port.poll()) {
      std::unique_lock lock(mutex_);
      if (!wakes_.wait_until(lock, until, [this] { return std::exchange(woken_, false); })) return;
    }
  }

  void wake() {
    const std::lock_guard lock(mutex_);
    woken_ = true;
    wakes_.notify_one();
  }

  const backup_config config_;
  const std::chrono::milliseconds settle_;
  const backup::take_options options_;
  const std::string cluster_id_;
  std::atomic<bool> stop_ = false;
  std::unique_ptr<backup::target> watched_;  // never locked
  bool warned_of_versions_ = false;
  bool prune_owed_ = false;  // the latest prune has failed, or a backup has settled since
  // A power cut may still cost the bucket these backups, so they push out no older one.
  std::deque<std::chrono::steady_clock::time_point> settle_at_;
  std::atomic<unix_ms> newest_ms_ = 0;
  std::atomic<std::uint64_t> failures_ = 0;
  std::atomic<bool> failing_ = false;
  std::mutex mutex_;
  std::condition_variable wakes_;
  bool woken_ = false;
};

}  // namespace

std::jthread start_backup_schedule(const node_config& config, const std::string& cluster_id,
                                   net::backend& node, node_registry& registry) {
  const auto schedule = std::make_shared<backup_schedule>(config, cluster_id);
  registry.add_source([schedule](metric_families& to) { schedule->report(to); });
  return std::jthread(
      [schedule, &node](const std::stop_token& token) { schedule->run(node, token); });
}

}  // namespace cairn::apps
