// History in a bucket: the nodes' keepers, the reads that need the bucket, and its faults.
#include "actors/state/history_table.hpp"
#include "actors/state/stream_state.hpp"
#include "apps/sim/world.hpp"

namespace cairn::sim {
namespace {

testing::bucket_faults faults_of(const swarm& config) {
  const std::uint64_t one_in = config.bucket_fault_one_in;
  return {.refused_one_in = one_in,
          .answer_lost_one_in = one_in,
          .late_one_in = config.late_changes ? one_in : 0,
          .wrong_bytes_one_in = one_in,
          .forgotten_one_in = one_in};
}

}  // namespace

void world::start_keeper(std::uint64_t index) {
  if (!bucket_) return;
  machine& m = *machines_[index];
  m.keeper = std::make_unique<actors::history_keeper>(
      m.disk, actors::keeper_config(m.store->config(), "c"), m.store->streams(), m.store->reader());
  m.keeper_waits = false;
  keeper_later(index, 0);
}

void world::keeper_later(std::uint64_t index, std::uint64_t delay_ns) {
  on_machine(index, delay_ns + 1 + random_.below(50 * k_ns_per_ms),
             [this, index, alarm = ++machines_[index]->keeper_alarm](machine& m) {
               if (m.keeper_alarm == alarm && !keepers_rest_) drive_keeper(index);
             });
}

// The keeper has a thread of its own, so it learns late that its node no longer leads, and its
// command may arrive much later than its requests.
void world::drive_keeper(std::uint64_t index) {
  machine& m = *machines_[index];
  const actors::applied_streams& streams = *m.store->streams();
  if (auto wrong = bucket_->watch(streams); !wrong.empty()) return fail(index, wrong);
  if (faults_ && swarm_.bucket_fault_one_in != 0 && random_.one_in(swarm_.bucket_fault_one_in))
    bucket_->lose_unconfirmed();
  if (!faults_ || !random_.one_in(4)) m.keeper->set_leading(m.replica->leads());
  actors::history_effects out = m.keeper->work();
  if (auto wrong = bucket_->watch(streams); !wrong.empty()) return fail(index, wrong);
  m.store->admission().uploads.set(out.status);
  if (!out.events.empty()) note(index, "has uploaded a pack");
  if (out.damaged) static_cast<void>(m.streams->repair(*out.damaged));
  if (out.command) {
    m.keeper_waits = true;
    const std::uint64_t delay_ms = faults_ && random_.one_in(10) ? 2000 : 1;
    on_machine(index, random_.below(delay_ms * k_ns_per_ms),
               [this, index, item = *std::move(out.command)](machine& self) {
                 self.replica->append(k_keepers, {item});
                 drive_soon(index);
               });
  }
  keeper_later(index, std::max(out.due_ns, time_.now_ns()) - time_.now_ns());
}

void world::take_keeper_outcomes(std::uint64_t index, const append_outcomes& outcomes) {
  machine& m = *machines_[index];
  for (const append_outcome& outcome : outcomes.items)
    m.keeper->command_ended(outcome.code);
  m.keeper_waits = false;
  keeper_later(index, 0);
}

void world::pass_on(std::uint64_t index, std::uint64_t call, actors::pack_read question) {
  on_machine(index, random_.below(50 * k_ns_per_ms),
             [this, index, call, question = std::move(question)](machine& m) {
               const actors::stream_reader reader(m.store->streams(), m.store->reader());
               actors::read_outcome got = reader.read_history(question.request);
               if (got.code == errc::unavailable && call < consumer_port::k_ids_from)
                 calls_.at(call).may_fail = true;
               m.reads->downloaded(call, std::move(got));
               drive_reads(index);
             });
}

void world::set_bucket_down(bool down) {
  if (!bucket_) return;
  testing::bucket_faults faults = faults_ ? faults_of(swarm_) : testing::bucket_faults{};
  faults.down = down && faults_;
  bucket_->objects().set_faults(faults);
  if (faults.down)
    time_.after(1 + random_.below(5 * k_ns_per_s), [this] { set_bucket_down(false); });
}

// With right clocks and good disks, all records must reach the bucket, and then leave the nodes.
// After that the keepers rest, so that the members can be compared.
void world::wait_for_uploads() {
  if (!bucket_) return;
  const auto leads = leader();
  const bool sick = std::ranges::any_of(
      machines_, [](const auto& m) { return m->flipped || m->rotten_tables || m->capacity_bytes; });
  if (leads && !sick && swarm_.clock_jump_ms == 0 &&
      machines_[*leads]->store->streams()->summary().rules >= proto::k_cluster_version_history) {
    const auto members = machines_[*leads]->replica->members().members();
    const record_offset end = truth_.end();
    run_until("waits for uploads", [&] {
      const auto live = model_.live_records();
      const auto next = std::ranges::lower_bound(live, end.value(), {}, &model_record::position);
      return next == live.begin() || std::ranges::all_of(members, [&](raft::node_id node) {
               const machine& m = *machines_[node.value() - 1];
               return m.up() &&
                      m.store->streams()->tables()->local_from > std::prev(next)->position;
             });
    });
  }
  keepers_rest_ = true;
  const std::uint64_t quiet_ns = time_.now_ns() + 3 * k_ns_per_s;
  run_until("waits for the keepers", [&] {
    return time_.now_ns() > quiet_ns && calls_.empty() && converged() &&
           std::ranges::none_of(machines_,
                                [](const auto& m) { return m->up() && m->keeper_waits; });
  });
}

}  // namespace cairn::sim
