#include "net/service/follower.hpp"

#include <fmt/format.h>

namespace cairn::net {
namespace {

/// Less than other reads take, because a scan never pauses for its client, and the appends of the
/// same thread wait for each step.
constexpr std::uint64_t k_scan_step_bytes = k_read_step_bytes / 2;

std::string both_warnings(const std::string& first, const std::string& second) {
  return first + (first.empty() || second.empty() ? "" : "; ") + second;
}

}  // namespace

follower::follower(request& owner, read_request first, filter_ptr filter, scan_reach reach)
    : follower(owner, std::move(first)) {
  if (filter) scan_ = std::make_shared<filter_scan>(std::move(filter), reach);
}

/// Lives as long as one of its steps is pending.
struct follower::open_page {
  open_page(page_handler then, const request& owner)
      : done(std::move(then)), memory(owner.service().usage, owner.who.id()) {}

  page_handler done;
  request_memory memory;  ///< for the matches, between two steps
};

void follower::ask_last(read_page wanted, page_handler done, tail_reply so_far) {
  const std::uint64_t count = std::get<start_at_last>(wanted.start).records;
  tail_query step{std::get<log_query>(question_.what).prefix, count,
                  scan_ ? scan_->filter() : nullptr, std::move(so_far)};
  auto then = [this, count, wanted = std::move(wanted),
               done = std::move(done)](outcome<tail_reply> got) {
    auto* const found = std::get_if<tail_reply>(&got);
    if (found == nullptr) return done(std::get<failure>(got));
    const bool is_spent =
        scan_ && (found->examined_bytes >= filter_scan::k_budget_bytes ||
                  owner_->service().now - owner_->started >= filter_scan::k_budget_time);
    if (!found->is_complete && !is_spent) {
      owner_->waits = true;  // so that a long search ends when its client leaves
      return ask_last(wanted, done, std::move(*found));
    }
    if (!found->is_complete) {
      start_warning_ = fmt::format(
          "last={} stopped at its search limit (16 MiB or 5 s) with {} matches; to find older "
          "ones, use from or from_time",
          count, found->records);
    }
    std::get<log_query>(question_.what).quiet =
        std::make_shared<const quiet_ranges>(std::move(found->quiet));
    first_position_ = found->first_position;  // it has missed nothing that has expired before
    advance(found->start);
    ask(wanted.max_records, wanted.max_bytes, wanted.wait, done);
  };
  owner_->read(std::move(step), std::exchange(question_.linearizable, false), std::move(then));
}

std::string follower::warning() const {
  const std::string missing = scan_ ? scan_->survey().warning() : "";
  return both_warnings(start_warning_, missing);
}

std::string follower::take_warning() {
  const bool is_due = scan_ && !has_warned_ && scan_->has_seen_enough();
  const std::string missing = is_due ? scan_->survey().warning() : "";
  has_warned_ = has_warned_ || !missing.empty();
  return both_warnings(std::exchange(start_warning_, {}), missing);
}

void follower::ask_matches(read_page wanted, page_handler done) {
  const std::chrono::milliseconds first_wait = wanted.wait;
  const auto* const query = question_.as<records_query>();
  if (query != nullptr && query->waits_for_stream) wanted.wait = {};  // not for a match
  scan_->begin(wanted, owner_->service().now);
  scan_step(first_wait, std::make_shared<open_page>(std::move(done), *owner_));
}

void follower::scan_step(std::chrono::milliseconds wait, const std::shared_ptr<open_page>& page) {
  ask_node(k_read_limit_max, k_scan_step_bytes, wait, [this, page](outcome<records_reply> got) {
    if (auto* const step = std::get_if<records_reply>(&got)) {
      const steady_time now = owner_->service().now;
      const status added = scan_->add(std::move(*step), now);
      if (asked_at()) advance(scan_->searched_to());
      if (added) {
        if (scan_->is_ready(now) || !page->memory.grow(scan_->held_bytes() - page->memory.bytes()))
          return hand_over(*page);
        return scan_step(scan_->wait_left(now), page);
      }
      got = owner_->about({added.code(), added.error().detail});
    }
    // A failure may tell the client where to go on, which would skip these matches. The next page
    // gets it instead.
    if (scan_->has_matches() && !owner_->recheck()) return hand_over(*page);
    page->done(got);
  });
}

void follower::hand_over(const open_page& page) {
  records_reply matches = scan_->finish();
  if (!matches.frames.empty())
    advance(matches.stream_id == 0 ? matches.frames[0].position : matches.first_offset());
  page.done(std::move(matches));
}

}  // namespace cairn::net
