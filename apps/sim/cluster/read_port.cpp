#include "apps/sim/cluster/read_port.hpp"

#include "apps/sim/cluster/cluster.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_repair_look_ns = 20 * k_ns_per_ms;

}  // namespace

read_port::read_port(node& of)
    : node_(of),
      scheduler_(of.store->streams(), of.store->reader(), of.store->admission(), metrics_) {}

actors::stream_reader read_port::reader() const {
  return {node_.store->streams(), node_.store->reader()};
}

void read_port::start(request_id id, read_request request, read_done done,
                      record_offset acknowledged) {
  const bool is_new = open_.try_emplace(id, open_read{std::move(done), acknowledged}).second;
  CAIRN_CHECK(is_new, "read {} is open already", id);
  scheduler_.start(id, std::move(request), node_.owner.now_ns());
}

void read_port::cancel(request_id id) {
  if (const auto found = open_.find(id); found != open_.end()) found->second.done = nullptr;
  scheduler_.cancel(id);
}

void read_port::hinder(request_id id) {
  if (const auto found = open_.find(id); found != open_.end()) found->second.is_hindered = true;
}

void read_port::drive(bool log_has_grown) {
  cluster& all = node_.owner;
  if (log_has_grown) scheduler_.log_grew();
  while (all.ok() && scheduler_.has_work()) {
    node_.disk.set_reads_cached(all.random.coin());
    actors::read_effects out = scheduler_.work();
    for (auto& asked : out.questions)
      std::visit([&](auto& what) { ask(asked.first, std::move(what)); }, asked.second);
    if (out.await_beyond) {
      node_.replica->await(replica_port::k_readers, *out.await_beyond);
      node_.driver->drive_soon();
    }
    for (const auto& [id, got] : out.answers)
      finish(id, got);
  }
  if (scheduler_.due_ns() >= alarm_ns_) return;
  alarm_ns_ = scheduler_.due_ns();
  node_.later(all.time_to(alarm_ns_), [this] {
    const std::uint64_t now_ns = node_.owner.now_ns();
    if (alarm_ns_ <= now_ns) alarm_ns_ = UINT64_MAX;
    scheduler_.expire(now_ns);
    drive();
  });
}

void read_port::finish(request_id id, const actors::read_outcome& got) {
  const auto* const page = std::get_if<records_reply>(&got.reply);
  node_.note("answers a read: id, code, frames", id, static_cast<std::uint64_t>(got.code),
             page == nullptr ? 0 : page->frames.size());
  const auto open = open_.extract(id);
  if (!open) return node_.fail(fmt::format("read {} was answered twice", id));
  if (open.mapped().done) open.mapped().done(got, open.mapped().is_hindered);
}

void read_port::ask(request_id id, actors::ask_leader /*question*/) {
  const auto open = open_.find(id);
  const record_offset acknowledged =
      open == open_.end() ? record_offset() : open->second.acknowledged;
  const auto done = [this, acknowledged](const actors::barrier_answer& answer) {
    if (answer.code != errc::none) {
      hinder(answer.id);
    } else if (node_.store->streams()->summary().applied.next_position <
               std::max(answer.end, acknowledged)) {
      return node_.fail("a linearizable read may begin before its records are visible");
    }
    scheduler_.confirmed(answer.id, answer);
  };
  node_.port->barrier(replica_port::k_readers, id, node_.owner.client_deadline_ns(), done);
  node_.driver->drive_soon();
}

void read_port::ask(request_id id, actors::search question) {
  node_.later(node_.disk_delay_ns(), [this, id, question = std::move(question)] {
    scheduler_.found(id, reader().find(question.request));
    drive();
  });
}

void read_port::ask(request_id id, actors::segment_read question) {
  testing::sim_random& random = node_.owner.random;
  if (random.one_in(8)) question.runs.resize(1 + random.below(question.runs.size()));
  const bool was_damaged = node_.has_damaged_files();
  node_.later(node_.disk_delay_ns(), [this, id, was_damaged, question = std::move(question)] {
    scheduler_.fetched(id, node_.owner.random.one_in(20)
                               ? actors::segment_records{errc::unavailable, "lost"}
                               : reader().fetch(question));
    // The question holds its file open, so it reads a damaged one that a repair has replaced since.
    outdated_read_ = was_damaged ? std::optional(id) : std::nullopt;
    drive();
    outdated_read_.reset();
  });
}

void read_port::ask(request_id id, actors::pack_read question) {
  cluster& all = node_.owner;
  const std::uint64_t delay_ms = all.has_faults() && all.random.one_in(20) ? 2500 : 50;
  node_.later(all.random.below(delay_ms * k_ns_per_ms), [this, id, question = std::move(question)] {
    actors::read_outcome got = reader().read_history(question.request);
    if (got.code == errc::unavailable) hinder(id);
    scheduler_.downloaded(id, std::move(got));
    drive();
  });
}

void read_port::ask(request_id id, actors::repair_step question) {
  node_.note("a read needs a repair: id, of the table", id, question.of_table);
  if (!question.of_table && !node_.has_damaged_files() && node_.rot.empty() && outdated_read_ != id)
    return node_.fail("a read found damage on a good disk");
  hinder(id);
  if (node_.repair) node_.repair->log.look(question.wanted.again);
  await_repair(id, question);
}

void read_port::await_repair(request_id id, const actors::repair_step& step) {
  node_.later(k_repair_look_ns, [this, id, step] {
    actors::repair_result result;
    if (step.of_table) {
      const status left = node_.streams->repair(step.wanted.from.value_or(record_offset{}));
      if (left.code() == errc::would_block) return await_repair(id, step);
      if (!left) result = {left.code(), left.error().detail};
    } else if (node_.repair) {
      if (node_.repair->log.busy()) return await_repair(id, step);
      result = node_.repair->log.verdict(step.wanted.from);
    }
    scheduler_.repaired(id, std::move(result));
    drive();
  });
}

}  // namespace cairn::sim
