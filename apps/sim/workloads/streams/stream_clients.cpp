#include "apps/sim/workloads/streams/stream_clients.hpp"

#include "apps/sim/model/history_checker.hpp"
#include "apps/sim/model/names.hpp"
#include "apps/sim/model/records.hpp"

namespace cairn::sim {
namespace {

/// A running node answers every append and read within this time.
constexpr std::uint64_t k_answer_ns = 30 * k_ns_per_s;
constexpr std::uint32_t k_read_records_max = 50;
constexpr std::uint64_t k_set_streams_max = 4;
constexpr std::uint64_t k_wait_ms_max = 300;

}  // namespace

void stream_clients::draw(swarm& s, dice& d) {
  s.set(opt::clients, d.between(1, 6));
  s.set(opt::think_ms, d.between(5, d.coin() ? 100 : 500));
  const std::uint64_t few_streams = 1 + d.sometimes(2, 1, 3);
  s.set(opt::streams, few_streams + d.sometimes(3, 1, 40));
  s.set(opt::lasting_streams, d.between(1, s[opt::streams]));
  s.set(opt::batch_records_max, d.between(1, 6));
  s.set(opt::record_bytes_max, d.one_in(4) ? d.between(500, 3000) : d.between(16, 200));
  s.set(opt::large_one_in, d.sometimes(4, 30, 150));
  s.set(opt::conditional_percent, d.sometimes(2, 5, 60));
  s.set(opt::identity_percent, d.sometimes(2, 20, 100));
  s.set(opt::give_up_percent, d.between(0, 30));
  s.set(opt::read_percent, d.between(10, 70));
  s.set(opt::linearizable_percent, d.between(0, 100));
  s.set(opt::leader_percent, d.between(0, 90));
}

void stream_clients::start() {
  for (std::uint64_t number = 0; number < clients_.size(); ++number)
    call_soon(number);
}

void stream_clients::call_soon(std::uint64_t number) {
  clients_[number].is_calling = false;
  cluster_.after(1 + random_.below(think_ns_), [this, number] {
    if (cluster_.ok() && !clients_[number].is_calling) call(number);
  });
}

void stream_clients::call(std::uint64_t number) {
  node& n = chance(opt::leader_percent) ? leader_or_any()
                                        : cluster_.nodes[random_.below(cluster_.nodes.size())];
  // A call to a stranger takes its whole timeout, so such calls could use up the time to settle.
  const bool is_stranger = !n.has_joined || n.is_removed;
  if (!n.up() || (is_stranger && !cluster_.has_faults())) return call_soon(number);
  const request_id id = cluster_.next_id();
  clients_[number].is_calling = true;
  open_call& open =
      calls_[id] = {id, number, &n, appends_.acknowledged(), ++history_time_, cluster_.now_ns()};
  chance(opt::read_percent) ? call_read(open) : call_append(open);
  cluster_.after(k_ns_per_ms + ns_of(opt::client_timeout_ms), [this, id] { give_up(id); });
}

// The call stays open, because a late answer must be right too.
void stream_clients::give_up(request_id id) {
  const auto found = calls_.find(id);
  if (found != calls_.end() && std::exchange(found->second.is_awaited, false))
    call_soon(found->second.client);
}

void stream_clients::end_call(request_id id) {
  give_up(id);
  calls_.erase(id);
}

// The connections of its clients break.
void stream_clients::stopped(node& n) {
  for (auto next = calls_.begin(); next != calls_.end();) {
    const open_call& open = (next++)->second;
    if (open.at == &n) end_call(open.id);
  }
}

// --- appends -------------------------------------------------------------------------------------

void stream_clients::call_append(const open_call& open) {
  client& c = clients_[open.client];
  if (c.unanswered && (c.has_missed || chance(opt::give_up_percent))) {
    if (c.unanswered->is_numbered) {  // the number may have been used
      ++c.epoch;
      c.next_seq = 0;
    }
    c.unanswered.reset();
  }
  c.has_missed = false;
  if (c.unanswered) return attempt(open, *c.unanswered);
  const sent_append fresh = new_append(open.client);
  if (fresh.has_identity) c.unanswered = fresh;
  attempt(open, fresh);
}

stream_clients::sent_append stream_clients::new_append(std::uint64_t number) {
  client& c = clients_[number];
  const std::uint64_t streams = options_[opt::streams];
  const std::uint64_t lasting = options_[opt::lasting_streams];
  sent_append fresh{.number = appends_.add(), .has_identity = chance(opt::identity_percent)};
  fresh.is_numbered = fresh.has_identity && random_.coin();
  const std::uint64_t first =
      fresh.is_numbered ? number % lasting : random_.below(fresh.has_identity ? lasting : streams);

  std::vector<proto::command> write(
      std::min(streams, random_.one_in(4) ? 2 + random_.below(2) : 1));
  std::deque<std::pair<std::string, shared_bytes>> owned;
  for (std::size_t i = 0; i < write.size(); ++i) {
    const std::uint64_t stream = (first + i) % streams;
    append_call& one = appends_.at(fresh.number).parts.emplace_back(stream, append_call{}).second;
    one.invoked = history_time_;
    if (chance(opt::conditional_percent))
      write[i].expected = record_offset(c.ends[stream] + (random_.one_in(8) ? 1 : 0));
    if (write[i].expected && model_.has_condition_rules() && random_.coin()) {
      write[i].only_if.stream_id = c.ids[stream];
      if (random_.coin()) write[i].expected.reset();
      fresh.expects_id = true;
    }
    const bool is_only_condition = i > 0 && write[i].expected && random_.coin();
    one.values.resize(is_only_condition ? 0 : 1 + random_.below(options_[opt::batch_records_max]));
    for (std::uint64_t& value : one.values)
      value = cluster_.next_value();
    const record_sizes sizes{k_record_bytes_min + random_.below(options_[opt::record_bytes_max]),
                             options_[opt::large_one_in]};
    owned.emplace_back(stream_name(stream), encode_records(one.values, sizes, cluster_.log_ms()));
    write[i].stream = owned.back().first;
    write[i].what = proto::op::append{owned.back().second.span(),
                                      static_cast<std::uint32_t>(one.values.size())};
  }
  if (fresh.has_identity) {
    write[0].identity =
        fresh.is_numbered
            ? proto::identity_of_producer(fmt::format("client {}", number), c.epoch, c.next_seq)
            : proto::identity_of_key(fmt::format("append {}", fresh.number));
  }
  write[0].subject = number % 3;  // 0: none
  fresh.item = proto::encode_write(write);
  return fresh;
}

void stream_clients::attempt(const open_call& open, const sent_append& sent) {
  node& n = *open.at;
  append_book::append& tried = appends_.at(sent.number);
  ++tried.attempts;
  const quota_refusal if_refused{tried.first().values[0], n.status.last, n.status.next_offset};
  const auto done = [this, &open, number = sent.number, if_refused](const append_outcome& outcome) {
    if (outcome.code == errc::quota_exceeded && if_refused.last.term == open.at->status.term)
      refusals_.push_back(if_refused);
    append_ended(open, number, outcome);
  };
  n.later(random_.below(k_ns_per_ms), [this, &n, &open, sent, done] {
    append_item item = sent.item;
    item.id = open.id;
    item.deadline_ns = cluster_.client_deadline_ns();
    const status taken = n.port->submit(open.client + 1, item, done);
    if (taken) return n.driver->drive_soon();
    // This node may not know the cluster's version yet.
    if (sent.expects_id && taken.code() == errc::unsupported) return end_call(open.id);
    n.fail("refuses a plain append: " + taken.error().detail);
  });
}

void stream_clients::append_ended(const open_call& open, std::size_t number,
                                  const append_outcome& outcome) {
  const node& n = *open.at;
  n.note("answers an append: id, code, offset", outcome.id,
         static_cast<std::uint64_t>(outcome.code), outcome.offset.value());
  client& c = clients_[open.client];
  append_call& first = appends_.at(number).first();
  const bool is_current = c.unanswered && c.unanswered->number == number;
  if (outcome.code == errc::none) {
    n.fail(appends_.judge_receipt(number, outcome, open.acknowledged));
    if (is_current && c.unanswered->is_numbered) ++c.next_seq;
    if (is_current) c.unanswered.reset();
    if (std::exchange(first.fate, append_fate::ok) != append_fate::ok)
      first.responded = ++history_time_;
  } else if (outcome.code != errc::outcome_unknown) {
    n.fail(appends_.judge_refusal(number, outcome, is_current));
    // No attempt was stored, so the sequence number can be used again.
    if (is_current && first.fate == append_fate::failed) c.unanswered.reset();
    // A retry would miss the expected offset again, and the client would be stuck.
    if (is_current) c.has_missed = outcome.code == errc::expected_offset_missed;
  }
  if (outcome.code == errc::none || outcome.code == errc::expected_offset_missed) {
    const std::uint64_t stream = appends_.at(number).parts.at(outcome.part).first;
    c.ids[stream] = outcome.stream_id;
    c.ends[stream] = outcome.offset.value() + outcome.count;
  }
  end_call(open.id);
}

// --- reads ---------------------------------------------------------------------------------------

void stream_clients::call_read(open_call& open) {
  open.is_linearizable = chance(opt::linearizable_percent);
  open.is_of_set = random_.one_in(10);
  if (open.is_of_set || random_.one_in(8)) open.wait_ms = 1 + random_.below(k_wait_ms_max);
  for (auto left = open.is_of_set ? 1 + random_.below(k_set_streams_max) : 1; left > 0; --left) {
    const std::uint64_t stream = random_.below(options_[opt::streams]);
    const std::uint64_t end = clients_[open.client].ends[stream];
    const std::uint64_t back = std::min<std::uint64_t>(end, random_.below(40));
    open.from[stream] = open.wait_ms > 0    ? end
                        : random_.one_in(5) ? random_.below(end + 1)
                                            : end - back;
  }
  open.at->later(random_.below(k_ns_per_ms), [this, &open] { start_read(open); });
}

void stream_clients::start_read(const open_call& open) {
  const std::chrono::milliseconds wait(open.wait_ms);
  set_query set{.wait = wait};
  for (const auto& [stream, from] : open.from)
    set.places.push_back({stream_name(stream), record_offset(from)});
  read_request request{set, open.is_linearizable};
  if (!open.is_of_set) {
    request.what = records_query{
        .stream = set.places[0].stream,
        .page = {.start = set.places[0].offset, .max_records = k_read_records_max, .wait = wait}};
  }
  const auto done = [this, id = open.id](const actors::read_outcome& got, bool is_hindered) {
    open_call& ended = calls_.at(id);
    ended.may_fail |= is_hindered;
    read_ended(ended, got);
  };
  node& n = *open.at;
  n.reads->start(open.id, std::move(request), done, open.acknowledged);
  n.later(0, [&n] { n.reads->drive(); });
}

std::vector<std::size_t> stream_clients::ready_streams(const open_call& open) {
  std::vector<std::size_t> ready;
  std::size_t place = 0;
  for (const auto& [stream, from] : open.from) {
    const auto end = open.at->store->streams()->next_offset(stream_name(stream));
    if (end.value_or(record_offset{}).value() != from) ready.push_back(place);
    ++place;
  }
  return ready;
}

void stream_clients::reads_woken(node& n) {
  for (const auto& [id, open] : calls_) {
    if (open.at == &n && n.reads->is_waiting(id) && !ready_streams(open).empty())
      return n.fail(fmt::format("read {} still waits, although its stream has changed", id));
  }
}

void stream_clients::read_ended(open_call& open, const actors::read_outcome& got) {
  const node& n = *open.at;
  const bool is_absent = got.code == errc::not_found || got.code == errc::offset_not_written;
  const bool is_outside = got.code == errc::offset_trimmed || got.code == errc::offset_not_written;
  if (open.may_fail && got.code != errc::none && !is_absent && !is_outside)
    return end_call(open.id);
  if ((is_absent || open.is_linearizable) && got.applied_to < open.acknowledged)
    return n.fail(fmt::format("read {} misses what was acknowledged before it", open.id));
  const bool is_empty =
      got.code == errc::none &&
      (open.is_of_set ? got.as<set_reply>().ready.empty() : got.as<records_reply>().frames.empty());
  if (is_empty && cluster_.now_ns() < open.begun_ns + open.wait_ms * k_ns_per_ms)
    return n.fail(fmt::format("read {} stopped waiting too early", open.id));
  if (open.is_of_set) {
    if (got.code != errc::none || got.as<set_reply>().ready != ready_streams(open))
      n.fail(fmt::format("read {} names the wrong streams of its set", open.id));
    return end_call(open.id);
  }
  auto& [stream, from] = *open.from.begin();
  // Only a read that has waited knows the id of its stream.
  if (got.code == errc::stream_deleted && open.wait_ms > 0 &&
      stream >= options_[opt::lasting_streams])
    return end_call(open.id);
  if (auto read = reads_.check_page(n, stream, got)) {
    read->linearizable = open.is_linearizable;
    read->invoked = open.invoked;
    read->responded = ++history_time_;
    clients_[open.client].ends[stream] = *read->end;
    histories_[stream].reads.push_back(*std::move(read));
  } else if (is_outside && cluster_.ok()) {
    from = std::clamp(from, got.bounds.lowest.value(), got.bounds.next.value());
    return start_read(open);
  }
  end_call(open.id);
}

// --- after the faults ----------------------------------------------------------------------------

void stream_clients::settle() {
  const std::uint64_t receipts_before = receipts();
  bool is_quiet = clients_.empty();
  cluster_.run_until("waits for an append, and for rest", [&] {
    if (receipts() > receipts_before && cluster_.leader() != nullptr) {
      is_quiet = true;
      think_ns_ = 2 * k_liveness_ns;
    }
    return is_quiet && cluster_.is_at_rest();
  });
}

void stream_clients::check_member(node& n) {
  for (std::uint64_t stream = 0; stream < options_[opt::streams]; ++stream) {
    auto read = reads_.read_stream(n, stream);
    if (!read) return n.fail("a final read failed");
    read->final = read->linearizable = true;
    read->invoked = ++history_time_;
    read->responded = ++history_time_;
    histories_[stream].reads.push_back(*std::move(read));
  }
  reads_.check_log(n);
}

void stream_clients::check() {
  for (const auto& [id, open] : calls_) {
    if (cluster_.now_ns() - open.begun_ns > k_answer_ns)
      return open.at->fail(fmt::format("call {} was never answered", id));
  }
  if (clients_.empty()) return;  // the history lacks what a script has written
  cluster_.fail(appends_.finish(histories_));
  for (std::uint64_t stream = 0; stream < options_[opt::lasting_streams]; ++stream) {
    if (const auto found = find_violation(histories_[stream])) {
      cluster_.fail(
          fmt::format("history of {}: {}: {}", stream_name(stream), found->rule, found->detail));
    }
  }
}

void stream_clients::count(counters& to) const {
  for (const auto& [stream, calls] : histories_)
    to.add("reads", "ok", calls.reads.size());
  to.add("appends", "ok", receipts());
  to.add("appends", "replayed", appends_.replays());
  to.add("appends", "failed", appends_.count_of(append_fate::failed));
  to.add("appends", "unknown", appends_.count_of(append_fate::unknown));
}

}  // namespace cairn::sim
