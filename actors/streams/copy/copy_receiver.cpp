#include "actors/streams/copy/copy_receiver.hpp"

#include "actors/streams/files/byte_origin.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_first_timeout_ns = 500'000'000;  // doubles with each attempt
/// The sender reads all portions of a request before it sends the first.
constexpr std::uint64_t k_window_timeout_ns = 2'000'000'000;

/// Makes another member's runs count like those of `own`, which has the same positions. Blocks on
/// the disk. unavailable: `own` lacks them. Errors of run_table::find().
status count_bytes_like(const storage::run_table& own, std::span<live_run> runs) {
  if (std::ranges::count(runs, k_first_stream_id, &storage::run::stream) == 0) return {};
  std::optional<std::uint64_t> shift;  // may wrap around
  for (const storage::run& r : runs) {
    if (r.stream != k_first_stream_id) continue;
    std::vector<storage::run> same;
    const storage::run_floor from{.offset = r.offset};
    if (auto found = own.find(k_first_stream_id, from, 1, false, same); !found) return found;
    if (same.empty()) break;
    // The cleaner cuts runs at the front, so compare their ends. Gap rows may share only the start.
    const storage::run& mine = same[0];
    const bool has_gap = r.is_gap() || mine.is_gap();
    if (has_gap && mine.offset == r.offset && (mine.cut | r.cut) == 0)
      shift = mine.bytes_before - r.bytes_before;
    if (mine.end_offset() == r.end_offset()) shift = mine.end_bytes() - r.end_bytes();
    if (shift || !has_gap) break;
  }
  if (!shift) return error{errc::unavailable, "a member has records that this node has cleaned"};
  for (storage::run& r : runs) {
    if (r.stream == k_first_stream_id) r.bytes_before += *shift;
  }
  return {};
}

}  // namespace

void copy_receiver::start(std::vector<raft::node_id> sources, const wire::copy_request& first) {
  CAIRN_CHECK(!is_running() && !writer_ && !sources.empty(), "a copy cannot start");
  sources_ = std::move(sources);
  request_ = first;
  whole_at_ = {};
  was_silent_ = false;
  ask(first.from);
}

void copy_receiver::stop() {
  sources_.clear();
  writer_.reset();
}

void copy_receiver::ask(std::uint64_t from, std::uint64_t at_ns) {
  CAIRN_CHECK(is_running(), "there is no member to ask");
  request_.id = ++store_.last_request;
  request_.from = from;
  attempts_ = 0;
  is_successor_ = false;
  again_ns_ = at_ns;
}

void copy_receiver::drive() {
  CAIRN_CHECK(is_running(), "no request is open");
  if (store_.now_ns() < again_ns_) return;
  if (attempts_ == attempts_max_) {
    was_silent_ = true;
    fail({errc::unavailable, "the member does not answer"});
    if (!is_running()) return;
  }
  const bool repeats = attempts_ > 0 || is_successor_;
  if (repeats) {
    window_.shrink();
  } else {
    window_.asked(store_.now_ns());
  }
  // A node that is short of room may have to stop after any portion.
  request_.portions = repeats || store_.space().is_short ? 1 : window_.portions(request_.sizes);
  again_ns_ = store_.now_ns() +
              (request_.portions > 1 ? k_window_timeout_ns : k_first_timeout_ns << attempts_);
  ++attempts_;
  store_.out.messages.emplace_back(sources_.back(), wire::encode_copy(request_));
}

void copy_receiver::receive(raft::node_id from, const wire::copy_answer& answer) {
  if (!asks(from) || answer.id != request_.id) return;
  // The answers to a repeated request may be cut elsewhere, and any answer may be lost.
  if (answer.from ? *answer.from != request_.from : is_successor_) return;
  window_.answered(answer.portion.size(), !answer.has_successor, store_.now_ns());
  const auto subject = [this] { return std::tuple(request_.state, request_.end, request_.sizes); };
  const auto answered = subject();
  store_.counts.copied_bytes += answer.portion.size();
  const bool lacks_some = request_.state == log_index{} && request_.from < answer.local_from;
  if (lacks_some && packs_.must_keep_below(answer.local_from))
    return fail({errc::unavailable,
                 "catching up would delete local records that this node cannot find in its "
                 "--history-target. Check its target and credentials"});
  if (!answer.refusal.empty()) return fail({errc::corruption, answer.refusal});
  // Only what is stored from this answer on lacks those records.
  if (lacks_some && !request_.sizes) packs_.let_go_below(answer.local_from, answer.applied);
  if (const status taken = store_.writable ? take(answer) : store_.writable; !taken)
    fail(taken.error());
  CAIRN_CHECK(!is_running() || request_.id != answer.id, "a copy has asked for nothing new");
  const bool is_asked = answer.has_successor || ahead_ == std::pair(answer.id, answer.next);
  if (!is_asked || !asks(from) || subject() != answered || request_.from != answer.next) return;
  request_.id = answer.id;  // its answer is on the way
  is_successor_ = true;
  again_ns_ = store_.now_ns() + k_window_timeout_ns;
  if (answer.last_next > answer.next && window_.overlaps() && !store_.space().is_short)
    ask_ahead(answer.last_next);
}

void copy_receiver::ask_ahead(std::uint64_t from) {
  wire::copy_request next = request_;
  next.from = from;
  next.portions = window_.portions(next.sizes);
  ahead_ = {next.id, from};
  store_.out.messages.emplace_back(sources_.back(), wire::encode_copy(next));
}

void copy_receiver::fail(const error& why) {
  CAIRN_CHECK(is_running(), "a copy has failed after its end");
  store_.fence_if(why);
  sources_.pop_back();
  window_ = {};
  if (is_running()) return ask(request_.from);
  failed(why, was_silent_);
  stop();
}

result<bool> copy_receiver::take_sizes(const wire::copy_answer& answer) {
  store_.leader_keeps_removals = answer.keeps_removals;
  if (answer.next == request_.end) return true;
  if (answer.next <= request_.from || answer.next > request_.end)
    return error{errc::corruption, "a member has sent wrong sizes"};
  ask(answer.next);
  return false;
}

result<std::vector<live_run>> copy_receiver::take_runs(const wire::copy_answer& answer,
                                                       const storage::run_file* own) {
  if (own != nullptr && answer.round < files_.content().round) return k_older_round;
  auto runs = runs_in(request_, answer);
  if (!runs) return runs;
  if (own != nullptr && answer.origin != 0 && answer.origin != byte_origin(*store_.streams)) {
    if (auto counted = count_bytes_like(*own, *runs); !counted)
      return error{errc::unavailable, counted.error().detail};
  }
  whole_at_ = std::max(whole_at_, answer.applied);
  // Otherwise the records might not fit where they did before, or where the sender has them.
  const bool shrink = answer.compressed || (own != nullptr && own->info.compressed());
  if (!writer_)
    writer_ = std::make_unique<rewriter>(files_.disk(), files_.new_number(), request_.from, shrink);
  return runs;
}

void copy_receiver::note_mixing(const wire::copy_answer& answer) {
  const manifest& now = files_.content();
  if (answer.round <= now.round || now.copied_round >= answer.round) return;
  files_.apply({.copied = run_files{}, .copied_round = answer.round});
}

}  // namespace cairn::actors
