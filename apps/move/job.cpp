#include "apps/move/job.hpp"

#include "apps/move/activity.hpp"
#include "proto/topics.hpp"

#include <fnmatch.h>
#include <thread>

namespace cairn::moving {
namespace {

bool matches(const std::string& pattern, const std::string& topic) {
  return ::fnmatch(pattern.c_str(), topic.c_str(), 0) == 0;
}

status refuse_clients(const result<std::string>& signs) {
  if (!signs) return signs.error();
  if (signs->empty()) return {};
  return error{errc::unavailable,
               fmt::format("not finished, because the source is in use:{}\nStop its clients, and "
                           "repeat the command. A killed client counts until its timeout.",
                           *signs)};
}

}  // namespace

bool move_flags::selects(const std::string& topic) const {
  if (is_internal_topic(topic)) return false;
  // As with a dot in the name of a file, a pattern must spell out the underscores.
  const bool is_hidden = topic.starts_with("__");
  if (patterns.empty()) return !is_hidden;
  return std::ranges::any_of(patterns, [&](const std::string& one) {
    return (!is_hidden || one.starts_with("__")) && matches(one, topic);
  });
}

std::string move_flags::stream_prefix() const {
  std::string stem = patterns.empty() ? "" : patterns[0];
  stem.erase(std::ranges::find_if_not(stem, proto::is_topic_character), stem.end());
  for (const std::string& one : patterns)
    stem.erase(std::ranges::mismatch(stem, one).in1, stem.end());
  return proto::stream_of_topic(stem);
}

status move_flags::check_selection(const std::vector<partition_id>& found,
                                   std::string_view where) const {
  for (const std::string& one : patterns) {
    if (std::ranges::none_of(found, [&](const auto& id) { return matches(one, id.topic); }))
      return error{errc::not_found,
                   fmt::format("no topic {} matches '{}'. Give each name its own --topic; * stands "
                               "for any text",
                               where, one)};
  }
  if (found.empty()) return error{errc::not_found, fmt::format("there is no topic {}", where)};
  if (found.size() <= k_moved_partitions_max) return {};
  return error{errc::limit_reached,
               fmt::format("one command can move {} partitions, not {}; choose fewer with --topic",
                           k_moved_partitions_max, found.size())};
}

void move_report::say(std::string_view line) {
  bar_.clear();
  if (!session_.options.quiet) cli::output().write(fmt::format("{}\n", line));
}

void move_report::print(const std::string& line) {
  bar_.clear();
  cli::print_error(line);
}

void move_report::expect(const std::vector<offset_range>& ranges) {
  ranges_ = ranges;
  counts_.assign(ranges.size(), 0);
  for (const offset_range& one : ranges)
    offsets_ += one.end - one.first;
  bar_.update(done_);
}

void move_report::copied(std::size_t range, const proto::new_record& record) {
  ++counts_[range];
  ++done_.records;
  const std::uint64_t before = std::exchange(done_.bytes, done_.bytes + size_of(record));
  if (done_.records % 1024 != 0 && before / k_mib_bytes == done_.bytes / k_mib_bytes) return;
  done_.total_bytes = done_.bytes + done_.bytes / done_.records * (offsets_ - done_.records);
  bar_.update(done_);
}

void move_report::summarize(bool dry_run) {
  std::map<std::string, std::pair<std::uint64_t, std::uint64_t>> topics;
  for (std::size_t i = 0; i < ranges_.size(); ++i) {
    auto& [partitions, records] = topics[ranges_[i].partition.topic];
    ++partitions;
    records += dry_run ? ranges_[i].end - ranges_[i].first : counts_[i];
  }
  for (const auto& [name, sums] : topics) {
    say(fmt::format("topic '{}': {}, {}{}", name, cli::count_of(sums.first, "partition"),
                    dry_run ? "up to " : "", cli::count_of(sums.second, "new record")));
  }
  say(dry_run ? fmt::format("Would copy up to {}.", cli::count_of(offsets_, "record"))
              : fmt::format("Copied {} ({}) in {:.1f} s.", cli::count_of(done_.records, "record"),
                            cli::bytes_text(done_.bytes), bar_.elapsed_s()));
}

status client_watch::begin(bool must_be_idle) {
  auto now = look_();
  if (!now) return now.error();
  first_ = *std::move(now);
  begun_ = kafka_link::clock::now();
  return must_be_idle ? refuse_clients(some_lines(signs_of_clients(first_, first_))) : status();
}

result<std::string> client_watch::signs() {
  std::this_thread::sleep_until(begun_ + std::chrono::seconds(1));
  const auto now = look_();
  if (!now) return now.error();
  return some_lines(signs_of_clients(first_, *now));
}

status client_watch::check() {
  return refuse_clients(signs());
}

status client_watch::check_afterwards(std::string_view advice) {
  const auto found = signs();
  if (found && found->empty()) return {};
  return error{errc::unavailable,
               found ? fmt::format("a client has used the source at the last moment, so this was "
                                   "left behind:{}\n{}",
                                   *found, advice)
                     : "the last check has failed; repeat the command: " + found.error().detail};
}

}  // namespace cairn::moving
