#include "actors/replica/log_repair.hpp"

#include "actors/replica/entry_frames.hpp"
#include "actors/replica/log_store.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {

namespace {

constexpr std::uint64_t k_second_ns = 1'000'000'000;
/// Minimum time between passes over a small log, unless the scrub interval is shorter.
constexpr std::uint64_t k_pass_ns_min = 3600 * k_second_ns;
/// Reads that keep failing on known damage cause a check of its segment at most this often.
constexpr std::uint64_t k_checked_ns = 5 * k_second_ns;
constexpr std::size_t k_checked_max = 1024;

constexpr const char* k_silent = "a member that may have a good copy is down or behind";

repair_event event_of(repair_event::kind what, const storage::damaged_range& range) {
  repair_event event;
  event.what = what;
  event.file = range.where->store_path;
  event.position_bytes = range.before.end_bytes;
  event.first_index = range.first_index();
  event.entries = range.end_index.since(range.first_index());
  event.first_offset = range.first_offset();
  event.records = range.end_offset.since(range.first_offset());
  return event;
}

}  // namespace

std::string affected(const repair_event& event) {
  const std::uint64_t first = event.first_offset.value();
  if (event.entries == 0) return "a segment file";
  if (event.records == 0) return fmt::format("entry {}", event.first_index.value());
  if (event.records == 1) return fmt::format("log position {}", first);
  return fmt::format("log positions {} to {}", first, first + event.records - 1);
}

log_repair::log_repair(storage::log_scrubber scrubber, const repair_config& config,
                       std::uint64_t random)
    : scrubber_(std::move(scrubber)),
      config_(config),
      scrub_next_(random % (scrubber_.last_index().value() + 1)) {}

void log_repair::set_peers(std::vector<raft::node_id> peers) {
  if (peers == peers_) return;
  peers_ = std::move(peers);
  for (damage& known : damage_) {
    known.next_peer = 0;
    known.retry_at_ns = now_ns_;
  }
}

bool log_repair::busy() const {
  return !suspects_.empty() || (check_ && urgent_) ||
         std::ranges::any_of(damage_, [](const damage& d) { return d.verdict == errc::none; });
}

std::uint64_t log_repair::due_ns() const {
  std::uint64_t due = config_.scrub_interval_ns == 0 ? ~std::uint64_t{0} : scrub_due_ns_;
  if (!suspects_.empty() || (check_ && urgent_)) due = now_ns_;
  if (open_.id != 0) due = std::min(due, open_.give_up_ns);
  for (const damage& known : damage_) {
    if (known.stuck) due = std::min(due, known.retry_at_ns);
  }
  return due;
}

repair_counts log_repair::counts() const {
  repair_counts counts = counts_;
  for (const damage& known : damage_)
    counts.damaged_entries += known.range.end_index.since(known.range.first_index());
  return counts;
}

damaged_segments log_repair::segments() const {
  damaged_segments all;
  for (const damage& known : damage_) {
    segment_health& health = all[known.range.where->header.base_index.value()];
    health = std::max(health, known.stuck ? segment_health::damaged : segment_health::repairing);
  }
  return all;
}

repair_result log_repair::verdict(std::optional<record_offset> from) const {
  // For the log as a whole, damage that may still be repaired comes first.
  const auto rank = [from](const damage& d) {
    return std::pair(!from && d.verdict == errc::corruption, d.range.first_index());
  };
  const damage* found = nullptr;
  for (const damage& d : damage_) {
    if (d.verdict == errc::none || (from && d.range.end_offset <= *from)) continue;
    if (found == nullptr || rank(d) < rank(*found)) found = &d;
  }
  if (found == nullptr) return {};
  const repair_event left = event_of(repair_event::kind::stuck, found->range);
  return {found->verdict,
          fmt::format("cannot repair {} ({}, byte {}): {}", affected(left), left.file,
                      left.position_bytes, found->reported),
          left.first_offset};
}

// --- checking ------------------------------------------------------------------------------------

void log_repair::look(bool thoroughly) {
  if (thoroughly) checked_.clear();
  for (const log_index base : scrubber_.take_suspects()) {
    const auto last = checked_.find(base);
    if (last != checked_.end() && now_ns_ - last->second < k_checked_ns) continue;
    if (std::ranges::find(suspects_, base) == suspects_.end()) suspects_.push_back(base);
  }
}

std::unique_ptr<storage::segment_check> log_repair::open_check(log_index from) {
  return scrubber_.check(from, [this](const storage::segment& skipped, const error& why) {
    repair_event& event = out_.events.emplace_back();
    event.what = repair_event::kind::stuck;
    event.file = skipped.store_path;
    event.detail = why.detail;
  });
}

bool log_repair::begin_urgent_check() {
  if (check_) paused_ = std::move(check_);
  while (!suspects_.empty()) {
    const log_index base = suspects_.front();
    suspects_.pop_front();
    if (paused_ && paused_->where()->header.base_index == base) {
      // This check covers that segment too.
      scrub_next_ = std::exchange(paused_, nullptr)->end_index();
    }
    auto begun = open_check(base);
    if (!begun || begun->where()->header.base_index != base) continue;  // trimmed
    check_ = std::move(begun);
    urgent_ = true;
    return true;
  }
  return false;
}

void log_repair::begin_check() {
  if (check_ && urgent_) return;
  if (!suspects_.empty() && begin_urgent_check()) return;
  if (check_ || config_.scrub_interval_ns == 0 || now_ns_ < scrub_due_ns_) return;
  check_ = paused_ ? std::move(paused_) : open_check(scrub_next_);
  urgent_ = false;
  if (check_) return;
  // The end of a pass.
  scrub_next_ = {};
  scrub_due_ns_ = std::max(pass_begun_ns_ + std::min(config_.scrub_interval_ns, k_pass_ns_min),
                           now_ns_ + k_second_ns / 10);
  pass_begun_ns_ = scrub_due_ns_;
}

// Pace the steps to match the rate of the whole pass.
void log_repair::pace_scrub(std::uint64_t read_bytes) {
  const double interval_s = static_cast<double>(config_.scrub_interval_ns) / k_second_ns;
  const double rate = std::max(static_cast<double>(scrubber_.size_bytes()) / interval_s,
                               static_cast<double>(k_scrub_bytes_per_s_min));
  const double pause_ns = static_cast<double>(read_bytes) / rate * k_second_ns;
  scrub_due_ns_ = now_ns_ + static_cast<std::uint64_t>(pause_ns);
}

void log_repair::finish_check() {
  const log_index base = check_->where()->header.base_index;
  const auto& found = check_->damage();
  // Forget damage that this check did not confirm.
  std::erase_if(damage_, [&](const damage& known) {
    return known.range.where->header.base_index == base &&
           std::ranges::none_of(found, [&](const storage::damaged_range& range) {
             return range.first_index() == known.range.first_index() &&
                    range.end_index == known.range.end_index;
           });
  });
  for (const storage::damaged_range& range : found) {
    if (!peers_.empty() || !scrubber_.correct_header(range)) {
      keep(range);
      continue;
    }
    out_.events.push_back(event_of(repair_event::kind::repaired, range));
    suspects_.push_back(base);  // more of the range may be damaged
  }
  if (scrubber_.restore_header(*check_->where())) {
    repair_event& event = out_.events.emplace_back();
    event.what = repair_event::kind::repaired;
    event.file = check_->where()->store_path;
  }
  if (checked_.size() >= k_checked_max) checked_.clear();
  if (!found.empty()) checked_[base] = now_ns_;
  if (!urgent_) scrub_next_ = check_->end_index();
  check_.reset();
}

void log_repair::keep(const storage::damaged_range& range) {
  if (find(range.first_index()) != nullptr || damage_.size() >= k_damage_max) return;
  damage known;
  known.range = range;
  known.found = event_of(repair_event::kind::damaged, range);
  out_.events.push_back(known.found);
  damage_.push_back(std::move(known));
}

bool log_repair::work() {
  // Release the files of segments that retention has removed.
  std::erase_if(damage_, [this](const damage& d) { return scrubber_.removed(*d.range.where); });
  if (check_ && scrubber_.removed(*check_->where())) check_.reset();
  if (open_.id != 0 && now_ns_ >= open_.give_up_ns) {
    damage* const asked = find(open_.first);
    open_ = {};
    if (asked != nullptr) ask_another(*asked, k_silent, true);
  }
  for (damage& known : damage_) {
    if (!known.stuck || now_ns_ < known.retry_at_ns) continue;
    known.stuck = known.silent = known.write_failed = false;
    known.next_peer = 0;
  }
  ask_next();
  begin_check();
  if (!check_) return false;
  if (!urgent_ && now_ns_ < scrub_due_ns_) return false;
  const std::uint64_t before = check_->read_bytes();
  const bool done = check_->step(k_step_bytes);
  const std::uint64_t read = check_->read_bytes() - before;
  counts_.checked_bytes += read;
  if (!urgent_ && check_->damage().empty()) pace_scrub(read);
  if (!done) return urgent_;
  finish_check();
  ask_next();
  return !suspects_.empty();
}

// --- replacing -----------------------------------------------------------------------------------

log_repair::damage* log_repair::find(log_index first) {
  const auto found = std::ranges::find_if(
      damage_, [first](const damage& d) { return d.range.first_index() == first; });
  return found == damage_.end() ? nullptr : &*found;
}

void log_repair::ask_next() {
  while (open_.id == 0) {
    // New damage first, then the retry that has waited longest.
    const auto next = std::ranges::min_element(
        damage_, {}, [](const damage& d) { return std::pair(d.stuck, d.retry_at_ns); });
    if (next == damage_.end() || next->stuck) return;
    if (next->next_peer >= peers_.size()) {
      put_aside(*next);
      continue;
    }
    if (next->next_peer == 0) next->first_peer = helpful_peer_;
    open_ = {++last_id_, peers_[(next->first_peer + next->next_peer) % peers_.size()],
             next->range.first_index(), now_ns_ + config_.answer_timeout_ns};
    out_.requests.push_back(
        {open_.peer, {open_.id, next->range.first_index(), next->range.end_index}});
  }
}

void log_repair::ask_another(damage& of, std::string why, bool silent) {
  ++of.next_peer;
  of.silent = of.silent || silent;
  // A silent member matters most: it may have a good copy.
  if (silent || !of.silent) of.why = std::move(why);
}

void log_repair::put_aside(damage& of) {
  if (peers_.empty()) of.why = fmt::format("this is the only copy. {}", k_accept_loss_advice);
  of.stuck = true;
  of.verdict = of.write_failed ? errc::io_error : of.silent ? errc::unavailable : errc::corruption;
  of.retry_at_ns = now_ns_ + (of.silent ? config_.answer_timeout_ns : config_.retry_ns);
  const bool changed = std::exchange(of.reported, of.why) != of.why;
  // If a member has cleaned the entry away, do not wait for a silent one. That one may be behind,
  // and need this very entry from us to catch up.
  const bool cleaned = of.trimmed && !of.write_failed && !of.lost;
  if (cleaned || (changed && of.verdict == errc::corruption && !peers_.empty())) {
    of.lost = true;
    out_.lost.push_back(of.range.first_offset());
  }
  if (!changed) return;
  repair_event event = event_of(repair_event::kind::stuck, of.range);
  event.detail = of.why;
  out_.events.push_back(std::move(event));
}

void log_repair::request_dropped(std::uint64_t id) {
  if (open_.id != id) return;
  damage* const asked = find(open_.first);
  open_ = {};
  if (asked != nullptr) ask_another(*asked, k_silent, true);
  ask_next();
}

void log_repair::receive(raft::node_id from, const wire::repair_answer& answer) {
  if (open_.id != answer.id || open_.peer != from) return;  // the request has timed out
  damage* const asked = find(open_.first);
  open_ = {};
  if (asked != nullptr && answer.entries.empty()) {
    const bool one = asked->range.first_index().next() == asked->range.end_index;
    const char* const lost =
        one ? "no member has a good copy"
            : "no member has a good copy of the first entry; other nodes may have the rest";
    asked->trimmed = asked->trimmed || answer.trimmed;
    ask_another(*asked, answer.later ? k_silent : lost, answer.later);
  } else if (asked != nullptr) {
    take_entries(*asked, from, answer.entries);
  }
  ask_next();
}

void log_repair::take_entries(damage& of, raft::node_id from,
                              const std::vector<raft::entry>& entries) {
  std::vector<storage::frame_input> frames;
  for (const raft::entry& e : entries) {
    if (e.index < of.range.end_index) frames.push_back(frame_of(e));
  }
  if (frames.empty()) return ask_another(of, "a member sent the wrong entries", false);
  const log_index base = of.range.where->header.base_index;
  const log_index first = of.range.first_index();
  const status done = scrubber_.replace(of.range, frames);
  if (!done) {
    if (done.code() == errc::offset_trimmed) return forget(of);
    const bool theirs = done.code() == errc::invalid_argument;
    if (theirs) return ask_another(of, done.error().detail, false);
    of.write_failed = true;
    of.why = "cannot write the good copy: " + done.error().detail;
    of.next_peer = peers_.size();  // another copy would not help
    return;
  }
  checked_.erase(base);
  helpful_peer_ = (of.first_peer + of.next_peer) % std::max<std::size_t>(peers_.size(), 1);
  counts_.repaired_entries += of.range.first_index().since(first);
  if (!of.range.done()) {
    of.next_peer = 0;  // each peer may have a part of the range
    of.silent = of.trimmed = false;
    return;
  }
  repair_event event = of.found;
  event.what = repair_event::kind::repaired;
  event.peer = from;
  out_.events.push_back(std::move(event));
  forget(of);
}

void log_repair::forget(const damage& gone) {
  const log_index first = gone.range.first_index();
  std::erase_if(damage_, [first](const damage& d) { return d.range.first_index() == first; });
}

// --- for other members ---------------------------------------------------------------------------

wire::repair_answer answer_repair(const storage::log_reader& reader,
                                  const wire::repair_request& request) {
  wire::repair_answer answer;
  answer.id = request.id;
  // Fall back to one entry: the later ones may be damaged here.
  for (const log_index end : {request.end, request.first.next()}) {
    auto entries = read_raft_entries(reader, request.first, end, wire::k_repair_bytes_wanted, true);
    if (!entries) {
      answer.detail = entries.error().detail;
      answer.trimmed = entries.code() == errc::invalid_argument;  // below the first index
      continue;
    }
    if (entries->size() > wire::k_items_max) entries->resize(wire::k_items_max);
    answer.entries = std::move(*entries);
    answer.later = answer.entries.empty();
    if (answer.later) answer.detail = "the entry is not committed there yet";
    break;
  }
  return answer;
}

}  // namespace cairn::actors
