#include "net/service/follower.hpp"

namespace cairn::net {
namespace {

/// Less than other reads take, because a scan never pauses for its client, and the appends of the
/// same thread wait for each step.
constexpr std::uint64_t k_scan_step_bytes = k_read_step_bytes / 2;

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
