#pragma once
// A cluster in one thread. Each node runs the real replica, Raft core and storage code. Disks,
// network, clocks, clients and operators are simulated. The seed determines the whole run.
//
// Faults are injected for a while. Then they stop, and the group must elect, commit and converge
// within bounded time. The guarantees of truth.hpp are checked all the time, those of
// history_checker.hpp at the end.

#include "apps/sim/base/network.hpp"
#include "apps/sim/base/scheduler.hpp"
#include "apps/sim/base/swarm.hpp"
#include "apps/sim/base/trace.hpp"
#include "apps/sim/cluster/machine.hpp"
#include "apps/sim/cluster/watched_bucket.hpp"
#include "apps/sim/model/flag_book.hpp"
#include "apps/sim/model/history.hpp"
#include "apps/sim/model/model.hpp"
#include "apps/sim/model/truth.hpp"
#include "apps/sim/workloads/backups/backup_counts.hpp"
#include "apps/sim/workloads/kafka/group_checker.hpp"
#include "apps/sim/workloads/kafka/kafka_clients.hpp"
#include "apps/sim/workloads/standby/standby_site.hpp"
#include "apps/sim/workloads/subscriptions/delivery_checker.hpp"
#include "apps/sim/workloads/tenants/access_operator.hpp"
#include "apps/sim/workloads/tenants/quota_operator.hpp"
#include "apps/sim/workloads/undo/undo_counts.hpp"

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace cairn::sim {

class backup_operator;
class gap_checker;
class keyed_clients;
class lone_node;
class member_replacer;
class recovery_drill;
class undo_operator;

struct mishap_counts {
  std::uint64_t lost_packs = 0;
  std::uint64_t outrun_copies = 0;  ///< started copies that have run beyond their wait
  std::uint64_t recoveries = 0;
};

/// The result of a run.
struct run_report {
  std::string broken;  ///< the first violated guarantee; empty: none
  std::uint64_t trace_hash = 0;
  std::uint64_t event_count = 0;
  std::uint64_t virtual_ns = 0;
  std::uint64_t appends_ok = 0;
  std::uint64_t replays = 0;  ///< of these: retries that got the original receipt
  std::uint64_t appends_failed = 0;
  std::uint64_t appends_unknown = 0;
  std::uint64_t cleanings = 0;
  std::uint64_t copies = 0;  ///< of the streams, to a node that was too far behind
  std::uint64_t packs = 0;
  std::uint64_t reads_ok = 0;
  std::uint64_t cuts_read = 0;  ///< frames that ended inside their append
  std::uint64_t leaders = 0;    ///< terms that had a leader
  std::uint64_t restarts = 0;
  std::uint64_t removed = 0;  ///< machines that are no members any more
  delivery_counts deliveries;
  kafka_counts kafka;
  gap_counts gaps;
  mishap_counts mishaps;
  backup_counts backups;
  undo_counts undos;
  standby_counts standbys;
  access_counts access;
  quota_counts quotas;
  std::string last_events;  ///< only after a violation
};

class world {
public:
  world(std::uint64_t seed, const swarm& config);
  ~world();
  world(const world&) = delete;
  world& operator=(const world&) = delete;

  run_report run();

private:
  static constexpr std::uint64_t k_world = ~std::uint64_t{0};  // in place of a machine's index
  static constexpr actors::client_token k_operator = 1000;
  static constexpr actors::client_token k_readers = 1001;
  static constexpr actors::client_token k_keepers = 1005;

  enum class fault_kind : std::uint8_t {
    power_cut,
    kill,
    pause,
    partition,
    isolate,
    clog,
    large_loss,
    sync_error,
    disk_full,
    disk_hang,
    bit_flip,
    rot,
    file_rot,
    clock_jump,
    members,
    transfer,
    trim,
    manage,
    durable,
    subscribe,
    topic,
    outage,
    flags,
    mishap
  };
  /// How the workers behave.
  enum class work_phase : std::uint8_t {
    wild,     // while there are faults
    careful,  // they fail only on poison
    cured,    // they never fail
    stopped
  };
  struct worker {
    std::uint64_t turn = 0;  // counts its pulls; events of an earlier one are dropped
    std::uint64_t machine = 0;
    request_id pull = 0;  // 0: none is open
  };
  /// Acks as they are sent, perhaps several times.
  struct sent_acks {
    v1::ConsumerCommand acks;
    std::uint64_t value = 0;  // of the record that is appended with them; 0: none
    bool has_key = false;
    std::optional<record_offset> expected{};
    std::uint64_t repeats = 0;
  };
  /// A call that a client waits for.
  struct open_call {
    std::uint64_t client = 0;
    std::uint64_t machine = 0;
    std::size_t position = 0;  // in attempts_, for appends
    log_end called;            // likewise
    bool append = false;
    bool waited_for = true;  // the client has not given up
    // Of reads: the streams with their offsets; more than one only in a set.
    std::map<std::uint64_t, std::uint64_t> from;
    bool of_set = false;
    bool linearizable = false;
    bool may_fail = false;  // the leader or a repair has failed it
    std::uint64_t wait_ms = 0;
    record_offset acknowledged;  // the end of all appends that were acknowledged before the call
    std::uint64_t invoked = 0;
    std::uint64_t begun_ns = 0;
  };
  /// An append as it is sent, perhaps several times.
  struct sent_append {
    std::size_t position = 0;  // in attempts_
    append_item item;          // without id and deadline
    bool numbered = false;     // of a producer
    bool expects_id = false;
  };
  struct client {
    std::uint64_t call = 0;                       // 0: none
    std::map<std::uint64_t, std::uint64_t> ends;  // of each stream, as far as this client knows
    std::map<std::uint64_t, std::uint64_t> ids;   // likewise
    std::optional<sent_append> unanswered;        // has an identity, and will be retried
    bool missed = false;                          // its last attempt missed the expected offset
    std::uint64_t epoch = 0;                      // as a producer
    std::uint64_t next_seq = 0;
  };
  /// The attempts of one append, and their outcome.
  struct attempts {
    std::vector<std::pair<std::uint64_t, append_call>>
        parts;  // by stream; the first has the fate and the times
    bool identity = false;
    std::uint64_t made = 0;
    std::uint64_t failed = 0;  // known to be rejected
  };

  // world.cpp
  void add_standbys();
  void bootstrap();
  void plan_all();
  void calm_down();
  void wait_for_agreement();
  [[nodiscard]] bool converged() const;
  void check_disks();
  void check_history();
  void check_answers();
  [[nodiscard]] run_report report() const;
  [[nodiscard]] std::string states() const;
  void note(std::uint64_t index, std::string_view what, std::uint64_t a = 0, std::uint64_t b = 0,
            std::uint64_t c = 0);
  void fail(std::uint64_t index, const std::string& why);

  // world_machines.cpp
  void start(std::uint64_t index);
  void start_failed(std::uint64_t index, const error& why);
  void end(std::uint64_t index, testing::crash_keep keep);
  void on_machine(std::uint64_t index, std::uint64_t delay_ns, std::function<void(machine&)> what);
  void tick(std::uint64_t index);
  void set_clocks(machine& m);
  void drive_soon(std::uint64_t index);
  void drive(std::uint64_t index);
  void carry_out(std::uint64_t index, actors::replica_effects& out);
  void follow_members(std::uint64_t index);
  void send_messages(std::uint64_t index, const std::vector<raft::message>& messages);
  void send_appends(std::uint64_t index, actors::replica_effects& out);
  void deliver(const packet& p);
  void disk_job(std::uint64_t index, std::function<void(machine&)> what);
  void persist(std::uint64_t index, std::shared_ptr<const raft::persist_batch> batch);
  void links_changed();
  [[nodiscard]] actors::log_store_config store_config(std::uint64_t index) const;
  [[nodiscard]] result<std::unique_ptr<actors::log_store>> open_store(std::uint64_t index,
                                                                      testing::sim_env& disk) const;
  [[nodiscard]] actors::replica_config replica_config(std::uint64_t index) const;

  // world_checks.cpp
  void check_core(std::uint64_t index);
  void check_shown(std::uint64_t index, const raft::message& m);
  void check_persisted(std::uint64_t index, const raft::persist_batch& batch);
  void check_recovered(std::uint64_t index, const raft::boot_state& boot);
  [[nodiscard]] raft::hard_state durable_state_of(const machine& m) const;

  // world_streams.cpp
  [[nodiscard]] static std::string stream_name(std::uint64_t number);
  void drive_streams(std::uint64_t index);
  void streams_later(std::uint64_t index, std::uint64_t delay_ns);
  void manage_stream();
  void send_as_operator(const proto::command& c);
  void send_as_operator(std::uint64_t index, append_item item);
  void follow_commits(std::uint64_t index);
  [[nodiscard]] std::optional<read_call> check_read(machine& m, std::uint64_t stream,
                                                    const actors::read_outcome& got);
  [[nodiscard]] std::optional<read_call> read_directly(machine& m, std::uint64_t stream,
                                                       std::optional<std::uint64_t> from);
  void read_everything(machine& m);
  void check_streams();
  void start_keyed_clients();
  void wait_for_rounds();

  // world_durable.cpp
  void use_durable_stream();
  void check_durable_streams(std::uint64_t index);

  // world_subscriptions.cpp
  void manage_subscription();
  void seek_subscription(const subscription_key& key);
  void redrive_subscription(const subscription_key& key);
  /// Of each subscription that has any. False: none has.
  bool redrive_dead_letters();
  void send_about_subscription(const v1::ConsumerCommand& c);
  void check_deliveries(std::uint64_t index);
  void check_sleeping_pulls(std::uint64_t index);
  void drain_subscriptions();
  void wait_until_drained();
  void check_no_lag(std::uint64_t index);

  // world_workers.cpp
  void restart_workers();
  void pull_soon(std::uint64_t id);
  [[nodiscard]] std::uint64_t machine_for_worker();
  void pull(std::uint64_t id);
  void send_slowly(const subscription_key& from, const leases& got,
                   const std::shared_ptr<answer_fate>& fate);
  void work_on(const subscription_key& from, const leases& got);
  [[nodiscard]] v1::Ack ack_for(const leased_records& lease);
  void send_acks(const sent_acks& sent, std::uint64_t delay_ns);
  void acks_ended(std::uint64_t index, sent_acks sent, const append_outcome& outcome);
  void take_consumer_outcomes(std::uint64_t index, const append_outcomes& outcomes);

  // world_topics.cpp
  void manage_topic();
  void write_as_kafka(std::uint64_t index, const proto::command& c, std::uint64_t delay_ns,
                      std::function<void(const append_outcome&)> done);
  void restart_producer(batch_producer& p);
  void produce(std::uint64_t id);
  void batch_ended(std::uint64_t id, const proto::append_identity& sent, std::uint64_t value,
                   const append_outcome& outcome);
  void batch_refused(batch_producer& p, const proto::append_identity& sent,
                     const append_outcome& outcome);

  // world_coordinator.cpp
  void start_kafka_clients();
  [[nodiscard]] std::optional<std::uint64_t> coordinator_seen_by(const machine& m) const;
  void update_seat(std::uint64_t index);
  void to_coordinator(std::uint64_t index, std::uint64_t delay_ns,
                      std::function<void(kafka_port&)> input);
  void carry_out(std::uint64_t index, groups::effects out);
  void take_kafka_outcomes(std::uint64_t index, const actors::client_outcomes& answer);
  /// False: the run has failed. `what` is static text.
  bool run_until(const char* what, const std::function<bool()>& holds);
  [[nodiscard]] bool groups_are_stable(std::uint64_t since_ns) const;
  void settle_kafka();

  // world_members.cpp
  void member_soon(std::uint64_t id, std::uint64_t within_ns);
  void member_acts(std::uint64_t id);
  void member_hears(std::uint64_t id, const v1::GroupAnswer& answer, std::uint64_t sent_ns);
  void end_member(std::uint64_t id, group_member::step then);
  void call_coordinator(std::uint64_t index, const v1::GroupCall& sent,
                        std::function<void(const v1::GroupAnswer&)> done);
  void commit_offsets(const group_member& m);

  // world_faults.cpp
  void plan(fault_kind kind, std::uint64_t interval_ms);
  void happen(fault_kind kind);
  void crash_some(testing::crash_keep keep);
  void pause();
  void resume(std::uint64_t index);
  void partition();
  void isolate(std::uint64_t index);
  void heal_later();
  void was_elected(std::uint64_t index);
  void relay(std::uint64_t index);
  void clog();
  void lose_large();
  void sync_error();
  void disk_full();
  void hang_disk();
  void flip_bit();
  void change_members();
  void propose_members(std::uint64_t index, const std::vector<raft::member_change>& changes);
  void change_flags();
  void announce_flags();
  void transfer();
  [[nodiscard]] std::uint64_t any_machine();
  [[nodiscard]] std::uint64_t leader_or_any();
  [[nodiscard]] std::optional<std::uint64_t> leader() const;

  // world_retention.cpp
  [[nodiscard]] unix_ms true_ms() const;
  void jump_clock();
  void trim();
  void trim_to(std::uint64_t index, const actors::trim_log& unused);
  void check_stamps(std::uint64_t index, const raft::persist_batch& batch);
  void check_control(std::uint64_t index, const actors::log_control& control);
  void wait_for_expiry();

  // world_room.cpp
  void plan_small_disks();
  void fit_small_disks();
  void spoil_copy(packet& p);
  void check_dead_records(std::uint64_t index);
  void check_holes(std::uint64_t index);
  void wait_for_usage();
  void watch_cap(machine& m) const;
  void check_cap(std::uint64_t index, record_offset begin);

  // world_erasure.cpp
  void watch_deaths();
  void check_erased(std::uint64_t index, record_offset erased_to);
  void check_erased_packs(std::uint64_t index, const std::map<std::uint64_t, record_offset>& dead);
  void wait_for_erasure();

  // world_bucket.cpp
  void start_keeper(std::uint64_t index);
  void keeper_later(std::uint64_t index, std::uint64_t delay_ns);
  void drive_keeper(std::uint64_t index);
  void take_keeper_outcomes(std::uint64_t index, const append_outcomes& outcomes);
  void pass_on(std::uint64_t index, std::uint64_t call, actors::pack_read question);
  /// Also sets its other faults.
  void set_bucket_down(bool down);
  void cause_mishap();
  /// `origin`: the state with which it has started at `begun_ns`.
  void drive_copy(const v1::HistoryRow& origin, std::uint64_t begun_ns);
  void tend_bucket();
  void end_mishap();
  void wait_for_uploads();

  // world_rot.cpp
  void rot();
  void rot_file();
  static void mend_tables(machine& m);
  [[nodiscard]] bool has_good_copy(log_index entry, std::uint64_t but) const;
  void begin_repair(std::uint64_t index);
  void repair_later(std::uint64_t index);
  void drive_repair(std::uint64_t index);
  void deliver_repair(const packet& p, machine& m);
  /// Flips all rotten bits: one call undoes the damage, the next restores it.
  void flip_rot(machine& m);

  // world_reads.cpp
  void call_read(std::uint64_t call, open_call& open);
  void start_read(std::uint64_t call);
  void drive_reads(std::uint64_t index);
  void pass_on(std::uint64_t index, std::uint64_t call, actors::ask_leader question);
  void pass_on(std::uint64_t index, std::uint64_t call, actors::search question);
  void pass_on(std::uint64_t index, std::uint64_t call, actors::segment_read question);
  void pass_on(std::uint64_t index, std::uint64_t call, actors::repair_step question);
  void await_repair(std::uint64_t index, std::uint64_t call, const actors::repair_step& step);
  void take_barrier(std::uint64_t index, const actors::barrier_answer& answer);
  void finish_read(std::uint64_t index, std::uint64_t call, const actors::read_outcome& got);
  void check_waiting_reads(std::uint64_t index);
  /// The numbers of the call's streams, counted from 0, that do not end at its offset.
  [[nodiscard]] std::vector<std::size_t> ready_streams(const open_call& open) const;

  // world_clients.cpp
  void client_soon(std::uint64_t id);
  void client_call(std::uint64_t id);
  void call_append(std::uint64_t call, open_call& open);
  [[nodiscard]] sent_append new_append(std::uint64_t id);
  void attempt(std::uint64_t call, open_call& open, const sent_append& append);
  void append_ended(std::uint64_t index, const open_call& open, const append_outcome& outcome);
  void append_refused(std::uint64_t index, const open_call& open, const append_outcome& outcome);
  void client_gives_up(std::uint64_t call);
  void end_call(std::uint64_t call);
  void end_calls_of(std::uint64_t index);
  void take_outcomes(std::uint64_t index, const actors::client_outcomes& answer);
  void take_request(std::uint64_t index, const actors::request_answer& answer);

  const std::uint64_t seed_;
  swarm swarm_;
  testing::sim_random random_;
  scheduler time_;
  network net_;
  trace trace_;
  truth truth_;
  std::shared_ptr<watched_bucket> bucket_;  // null in runs without one
  bool keepers_rest_ = false;
  std::unique_ptr<lone_node> copy_;        // while one runs
  std::unique_ptr<recovery_drill> drill_;  // once its survivor is chosen
  mishap_counts mishaps_;
  flag_book flags_{swarm_};
  std::uint32_t cluster_version_ = 0;  // the highest that any node has started with
  std::vector<std::unique_ptr<machine>> machines_;
  std::vector<client> clients_;
  std::map<std::uint64_t, open_call> calls_;
  std::map<std::uint64_t, std::uint64_t> requests_;  // of operators, with the machine asked
  std::map<std::uint64_t, history> histories_;       // by stream; appends are added at the end
  std::vector<attempts> attempts_;
  std::map<std::pair<log_index, term_id>, raft::entry> written_;  // by any node
  model model_;
  std::unique_ptr<delivery_checker> checker_;  // null in runs without workers
  std::vector<worker> workers_;
  std::unique_ptr<group_checker> groups_;  // null in runs without Kafka clients
  std::vector<group_member> members_;
  std::vector<batch_producer> producers_;
  std::unique_ptr<gap_checker> gaps_;          // null in runs without keys
  std::unique_ptr<keyed_clients> keyed_;       // null in runs without them
  std::unique_ptr<backup_operator> backups_;   // likewise
  std::unique_ptr<member_replacer> replacer_;  // likewise
  std::unique_ptr<undo_operator> undos_;       // likewise
  std::unique_ptr<standby_site> standbys_;     // likewise
  std::unique_ptr<access_operator> access_;    // likewise
  std::unique_ptr<quota_operator> quotas_;     // likewise
  work_phase phase_ = work_phase::wild;
  record_offset acknowledged_;
  std::map<std::uint64_t, record_offset> deaths_;  // of values: the log's end when first seen dead
  record_offset erased_to_;                        // the highest that any node has named
  std::uint64_t cleanings_ = 0;
  std::uint64_t cuts_read_ = 0;
  std::uint64_t copies_ = 0;
  std::uint64_t history_time_ = 0;  // logical clock for the histories
  std::uint64_t last_value_ = 0;
  std::uint64_t last_id_ = 0;
  std::uint64_t flips_max_ = 0;
  std::uint64_t cut_number_ = 0;
  std::uint64_t appends_ok_ = 0;
  std::uint64_t replays_ = 0;
  std::uint64_t restarts_ = 0;
  bool faults_ = true;
  std::string failure_;
};

}  // namespace cairn::sim
