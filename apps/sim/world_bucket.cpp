// History in a bucket: the nodes' keepers, the reads that need the bucket, its faults, and its
// operator.
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "apps/sim/faults/recovery_drill.hpp"
#include "apps/sim/world.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_copy_life_ns = 8 * k_ns_per_s;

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
  const std::uint64_t slack_ms = faults_ || delay_ns != 0 ? 50 : 2;
  on_machine(index, delay_ns + 1 + random_.below(slack_ms * k_ns_per_ms),
             [this, index, alarm = ++machines_[index]->keeper_alarm](machine& m) {
               if (m.keeper_alarm == alarm && !keepers_rest_) drive_keeper(index);
             });
}

// The keeper has a thread of its own, so it learns late that its node no longer leads, and its
// command may arrive much later than its requests.
void world::drive_keeper(std::uint64_t index) {
  machine& m = *machines_[index];
  const actors::applied_streams& streams = *m.store->streams();
  if (auto wrong = bucket_->watch(streams, model_); !wrong.empty()) return fail(index, wrong);
  if (faults_ && swarm_.bucket_fault_one_in != 0 && random_.one_in(swarm_.bucket_fault_one_in))
    bucket_->lose_unread();
  m.keeper->set_voters(m.node, m.replica->members().voters);
  m.keeper->set_standbys(m.replica->members());
  if (!faults_ || !random_.one_in(4)) m.keeper->set_leading(m.replica->leads());
  std::vector<std::string> spared;
  if (standbys_) spared = standbys_->packs_to_spare(m, bucket_->objects());
  actors::history_effects out = m.keeper->work();
  for (const std::string& name : spared) {
    if (bucket_->objects().find(name) == nullptr)
      return fail(index, fmt::format("deletes {}, which a standby does not know as trash", name));
  }
  if (m.replica->leads() || out.command) {
    if (auto wrong = bucket_->check(model_); !wrong.empty()) return fail(index, wrong);
  }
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
  const std::uint64_t delay_ms = faults_ && random_.one_in(20) ? 2500 : 50;
  on_machine(index, random_.below(delay_ms * k_ns_per_ms),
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

void world::cause_mishap() {
  using enum bucket_mishap;
  if ((swarm_.mishap == packs_put_back || swarm_.mishap == packs_given_up) && random_.one_in(3) &&
      bucket_->lose_any())
    note(k_world, "a pack is lost: number", ++mishaps_.lost_packs);
  const std::uint64_t index = swarm_.standbys != 0 ? swarm_.nodes - 1 : any_machine();
  const machine& m = *machines_[index];
  if (!lone_node::can_copy(m)) return;
  if (swarm_.mishap == recovery && !drill_ && !bucket_->packs().empty() && random_.coin()) {
    note(index, "its disk is kept for a recovery");
    drill_ = std::make_unique<recovery_drill>(m, random_.next());
  }
  // A copy must not begin with a takeover, which says that the original is gone.
  const v1::HistoryRow head = head_of(*m.store);
  if (swarm_.mishap != started_copy || copy_ || head.takes_over() ||
      bucket_->objects().find(actors::k_owner_name) == nullptr || !random_.one_in(3))
    return;
  note(index, "a copy of it starts: last job", head.last_job());
  copy_ = std::make_unique<lone_node>(m, random_.next(), bucket_, "c");
  copy_->erase_everything();
  drive_copy(head, time_.now_ns());
}

// A copy that the original leaves alone during its wait cannot be told from the cluster. It is
// stopped just in time.
void world::drive_copy(const v1::HistoryRow& origin, std::uint64_t begun_ns) {
  const std::uint64_t age_ns = time_.now_ns() - begun_ns;
  const bool has_waited = age_ns >= 3 * origin.catalog().interval_ms() * k_ns_per_ms;
  const bool is_outrun = bucket_->has_catalog_after(origin.last_job());
  if (!faults_ || age_ns > k_copy_life_ns || (has_waited && !is_outrun)) {
    note(k_world, "the copy stops: has waited, is outrun", has_waited, is_outrun);
    mishaps_.outrun_copies += has_waited && is_outrun ? 1 : 0;
    return copy_.reset();
  }
  const std::uint64_t due_ns = copy_->work(time_.now_ns());
  if (auto wrong = bucket_->check(model_); !wrong.empty())
    return fail(k_world, "a copy has worked: " + wrong);
  time_.after(due_ns - time_.now_ns() + random_.below(50 * k_ns_per_ms),
              [this, origin, begun_ns] { drive_copy(origin, begun_ns); });
}

// The operator does only what the run's mishap calls for. Other runs must get by without one,
// unless a PUT can arrive after the last deletion of its object.
void world::tend_bucket() {
  using enum bucket_mishap;
  if (!bucket_ || keepers_rest_) return;
  time_.after(1 + random_.below(2 * k_ns_per_s), [this] { tend_bucket(); });
  if (faults_ && !random_.one_in(3)) return;
  if (swarm_.mishap == packs_put_back) bucket_->put_back();
  const auto leads = leader();
  if (!leads) return;
  const bool tidies = !faults_ && (swarm_.mishap == started_copy || swarm_.mishap == own_bucket ||
                                   faults_of(swarm_).late_one_in != 0);
  const advice_taken taken{.trims = swarm_.mishap == packs_given_up,
                           .takeover = tidies,
                           .discard = tidies,
                           .ends_undo = swarm_.mishap == packs_given_up && !faults_};
  for (append_item& step : follow_advice(*machines_[*leads]->store, taken))
    send_as_operator(*leads, std::move(step));
}

void world::end_mishap() {
  using enum bucket_mishap;
  if (swarm_.mishap == own_bucket) end(0, testing::crash_keep::all);
  if (swarm_.mishap == packs_put_back || swarm_.mishap == packs_given_up)
    run_until("waits until no pack is missing", [this] { return bucket_->is_whole(); });
  if (!drill_) return;
  ++mishaps_.recoveries;
  if (auto wrong = drill_->run(*bucket_, model_, faults_of(swarm_), time_.now_ns()); !wrong.empty())
    fail(k_world, "after a recovery: " + wrong);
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
      return std::ranges::all_of(members, [&](raft::node_id node) {
        const machine& m = *machines_[node.value() - 1];
        return m.up() && !model_.has_live(m.store->streams()->tables()->local_from, end.value());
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
