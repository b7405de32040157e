// The clients' reads. Each node runs them with a read_scheduler, as a gateway port does. The page
// cache, the time that the disk takes and the loss of a segment's actor are drawn at random.

#include "apps/sim/workloads/keys/keyed_clients.hpp"
#include "apps/sim/world.hpp"

#include <fmt/format.h>

namespace cairn::sim {
namespace {

constexpr std::uint32_t k_read_records_max = 50;
constexpr std::uint64_t k_set_streams_max = 4;
constexpr std::uint64_t k_wait_ms_max = 300;
constexpr std::uint64_t k_repair_look_ns = 20 * k_ns_per_ms;

actors::stream_reader reader_of(const machine& m) {
  return {m.store->streams(), m.store->reader()};
}

}  // namespace

void world::call_read(std::uint64_t call, open_call& open) {
  open.linearizable = random_.below(100) < swarm_.linearizable_percent;
  open.of_set = random_.one_in(10);
  if (open.of_set || random_.one_in(8)) open.wait_ms = 1 + random_.below(k_wait_ms_max);
  for (auto left = open.of_set ? 1 + random_.below(k_set_streams_max) : 1; left > 0; --left) {
    const std::uint64_t stream = random_.below(swarm_.streams);
    const std::uint64_t end = clients_[open.client].ends[stream];
    const std::uint64_t back = std::min<std::uint64_t>(end, random_.below(40));
    open.from[stream] = open.wait_ms > 0    ? end
                        : random_.one_in(5) ? random_.below(end + 1)
                                            : end - back;
  }
  on_machine(open.machine, random_.below(k_ns_per_ms),
             [this, call](machine&) { start_read(call); });
}

void world::start_read(std::uint64_t call) {
  const open_call& open = calls_.at(call);
  const std::chrono::milliseconds wait(open.wait_ms);
  set_query set{.wait = wait};
  for (const auto& [stream, from] : open.from)
    set.places.push_back({stream_name(stream), record_offset(from)});
  read_request request{set, open.linearizable};
  if (!open.of_set) {
    request.what = records_query{
        .stream = set.places[0].stream,
        .page = {.start = set.places[0].offset, .max_records = k_read_records_max, .wait = wait}};
  }
  machines_[open.machine]->reads->start(call, std::move(request), time_.now_ns());
  on_machine(open.machine, 0, [this, index = open.machine](machine&) { drive_reads(index); });
}

void world::drive_reads(std::uint64_t index) {
  machine& m = *machines_[index];
  while (failure_.empty() && m.reads->has_work()) {
    m.disk.set_reads_cached(random_.coin());
    actors::read_effects out = m.reads->work();
    for (auto& asked : out.questions)
      std::visit([&](auto& what) { pass_on(index, asked.first, std::move(what)); }, asked.second);
    if (out.await_beyond) m.replica->await(k_readers, *out.await_beyond);
    if (out.await_beyond) drive_soon(index);
    for (const auto& [call, got] : out.answers)
      finish_read(index, call, got);
  }
  if (m.reads->due_ns() >= m.read_alarm_ns) return;
  m.read_alarm_ns = m.reads->due_ns();
  on_machine(index, m.read_alarm_ns - std::min(m.read_alarm_ns, time_.now_ns()),
             [this, index](machine& self) {
               if (self.read_alarm_ns <= time_.now_ns()) self.read_alarm_ns = UINT64_MAX;
               self.reads->expire(time_.now_ns());
               drive_reads(index);
             });
}

void world::pass_on(std::uint64_t index, std::uint64_t call, actors::ask_leader /*question*/) {
  machines_[index]->replica->barrier(k_readers, call,
                                     time_.now_ns() + k_ns_per_ms * swarm_.client_timeout_ms);
  drive_soon(index);
}

void world::take_barrier(std::uint64_t index, const actors::barrier_answer& answer) {
  note(index, "answers a barrier: id, code, end", answer.id,
       static_cast<std::uint64_t>(answer.code), answer.end.value());
  if (answer.client == kafka_port::k_coordinator) {
    return to_coordinator(index, 0, [answer](kafka_port& port) {
      port.coordinator.barrier_ended(answer.id, answer.code == errc::none);
    });
  }
  if (answer.id > consumer_port::k_ids_from)
    return machines_[index]->reads->confirmed(answer.id, answer);
  const auto found = calls_.find(answer.id);
  if (found == calls_.end() || found->second.append || found->second.machine != index)
    return fail(index, fmt::format("read {} was answered twice", answer.id));
  machine& m = *machines_[index];
  if (answer.code != errc::none) {
    found->second.may_fail = true;
  } else if (m.store->streams()->summary().applied.next_position <
             std::max(answer.end, found->second.acknowledged)) {
    return fail(index, "a linearizable read may begin before its records are visible");
  }
  m.reads->confirmed(answer.id, answer);
}

void world::pass_on(std::uint64_t index, std::uint64_t call, actors::search question) {
  on_machine(index, random_.below(swarm_.disk_delay_us * 1000),
             [this, index, call, question = std::move(question)](machine& m) {
               m.reads->found(call, reader_of(m).find(question.request));
               drive_reads(index);
             });
}

void world::pass_on(std::uint64_t index, std::uint64_t call, actors::segment_read question) {
  if (random_.one_in(8)) question.runs.resize(1 + random_.below(question.runs.size()));
  on_machine(index, random_.below(swarm_.disk_delay_us * 1000),
             [this, index, call, question = std::move(question)](machine& m) {
               m.reads->fetched(call, random_.one_in(20)
                                          ? actors::segment_records{errc::unavailable, "lost"}
                                          : reader_of(m).fetch(question));
               drive_reads(index);
             });
}

void world::pass_on(std::uint64_t index, std::uint64_t call, actors::repair_step question) {
  machine& m = *machines_[index];
  note(index, "a read needs a repair: id, of the table", call, question.of_table);
  if (!question.of_table && !m.flipped && m.rot.empty() && !m.rotten_tables)
    return fail(index, "a read found damage on a good disk");
  if (call < consumer_port::k_ids_from) calls_.at(call).may_fail = true;
  if (m.repair) m.repair->look(question.wanted.again);
  await_repair(index, call, question);
}

void world::await_repair(std::uint64_t index, std::uint64_t call, const actors::repair_step& step) {
  on_machine(index, k_repair_look_ns, [this, index, call, step](machine& m) {
    actors::repair_result result;
    if (step.of_table) {
      const status left = m.streams->repair(step.wanted.from.value_or(record_offset{}));
      if (left.code() == errc::would_block) return await_repair(index, call, step);
      if (!left) result = {left.code(), left.error().detail};
    } else if (m.repair) {
      if (m.repair->busy()) return await_repair(index, call, step);
      result = m.repair->verdict(step.wanted.from);
    }
    m.reads->repaired(call, std::move(result));
    drive_reads(index);
  });
}

std::vector<std::size_t> world::ready_streams(const open_call& open) const {
  std::vector<std::size_t> ready;
  std::size_t number = 0;
  for (const auto& [stream, from] : open.from) {
    const auto end = machines_[open.machine]->store->streams()->next_offset(stream_name(stream));
    if (end.value_or(record_offset{}).value() != from) ready.push_back(number);
    ++number;
  }
  return ready;
}

void world::check_waiting_reads(std::uint64_t index) {
  const machine& m = *machines_[index];
  // A copied state is visible before the replica knows of it.
  if (m.store->streams()->summary().applied.next_position > m.replica->range().next) return;
  if (m.consumers) check_sleeping_pulls(index);
  if (keyed_) keyed_->check_waiting(m);
  for (const auto& [call, open] : calls_) {
    if (open.machine == index && m.reads->is_waiting(call) && !ready_streams(open).empty())
      return fail(index, fmt::format("read {} still waits, although its stream has changed", call));
  }
}

void world::finish_read(std::uint64_t index, std::uint64_t call, const actors::read_outcome& got) {
  const auto* const page = std::get_if<records_reply>(&got.reply);
  const std::size_t frames = page == nullptr ? 0 : page->frames.size();
  note(index, "answers a read: id, code, frames", call, static_cast<std::uint64_t>(got.code),
       frames);
  if (call > consumer_port::k_ids_from) return machines_[index]->consumers->take(call, got);
  const auto found = calls_.find(call);
  if (found == calls_.end()) return fail(index, fmt::format("read {} was answered twice", call));
  open_call& open = found->second;
  const bool absent = got.code == errc::not_found || got.code == errc::offset_not_written;
  const bool outside = got.code == errc::offset_trimmed || got.code == errc::offset_not_written;
  if (open.may_fail && got.code != errc::none && !absent && !outside) return end_call(call);
  if ((absent || open.linearizable) && got.applied_to < open.acknowledged)
    return fail(index, fmt::format("read {} misses what was acknowledged before it", call));
  const bool empty =
      got.code == errc::none && (open.of_set ? got.as<set_reply>().ready.empty() : frames == 0);
  if (empty && time_.now_ns() < open.begun_ns + open.wait_ms * k_ns_per_ms)
    return fail(index, fmt::format("read {} stopped waiting too early", call));
  if (open.of_set) {
    if (got.code != errc::none || got.as<set_reply>().ready != ready_streams(open))
      fail(index, fmt::format("read {} names the wrong streams of its set", call));
    return end_call(call);
  }
  auto& [stream, from] = *open.from.begin();
  // Only a read that has waited knows the id of its stream.
  if (got.code == errc::stream_deleted && open.wait_ms > 0 && stream >= swarm_.lasting_streams)
    return end_call(call);
  if (auto read = check_read(*machines_[index], stream, got)) {
    read->linearizable = open.linearizable;
    read->invoked = open.invoked;
    read->responded = ++history_time_;
    clients_[open.client].ends[stream] = *read->end;
    histories_[stream].reads.push_back(*std::move(read));
  } else if (outside && failure_.empty()) {
    from = std::clamp(from, got.bounds.lowest.value(), got.bounds.next.value());
    return start_read(call);
  }
  end_call(call);
}

}  // namespace cairn::sim
