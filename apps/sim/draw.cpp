#include "apps/sim/draw.hpp"

#include "apps/sim/cluster/options.hpp"
#include "apps/sim/faults/bucket_faults.hpp"
#include "apps/sim/faults/bucket_mishaps.hpp"
#include "apps/sim/faults/clock_faults.hpp"
#include "apps/sim/faults/disk_faults.hpp"
#include "apps/sim/faults/flag_changes.hpp"
#include "apps/sim/faults/member_changes.hpp"
#include "apps/sim/faults/network_faults.hpp"
#include "apps/sim/faults/process_faults.hpp"
#include "apps/sim/faults/rot.hpp"
#include "apps/sim/faults/small_disks.hpp"
#include "apps/sim/workloads/backups/backup_operator.hpp"
#include "apps/sim/workloads/kafka/coordinators.hpp"
#include "apps/sim/workloads/kafka/group_members.hpp"
#include "apps/sim/workloads/kafka/producers.hpp"
#include "apps/sim/workloads/keys/gaps.hpp"
#include "apps/sim/workloads/keys/keyed_clients.hpp"
#include "apps/sim/workloads/standby/standby_site.hpp"
#include "apps/sim/workloads/streams/durable_clients.hpp"
#include "apps/sim/workloads/streams/retention.hpp"
#include "apps/sim/workloads/streams/stream_clients.hpp"
#include "apps/sim/workloads/streams/stream_operator.hpp"
#include "apps/sim/workloads/subscriptions/subscription_operator.hpp"
#include "apps/sim/workloads/subscriptions/workers.hpp"
#include "apps/sim/workloads/tenants/access_operator.hpp"
#include "apps/sim/workloads/tenants/quota_operator.hpp"
#include "apps/sim/workloads/undo/undo_operator.hpp"

namespace cairn::sim {
namespace {

enum class bucket_mishap : std::uint8_t {
  none,
  packs_put_back,
  packs_given_up,
  own_bucket,
  started_copy,
  recovery,
};
struct drawn {
  std::uint64_t nodes = 3;
  std::uint64_t voters = 3;
  std::uint64_t fault_ms = 20'000;
  network_config net;
  std::uint64_t disk_delay_us = 500;
  std::uint64_t mailbox_us = 50;
  std::uint64_t power_cut_ms = 0;
  std::uint64_t kill_ms = 0;
  std::uint64_t all_percent = 0;
  std::uint64_t down_ms = 2'000;
  std::uint64_t pause_ms = 0;
  std::uint64_t partition_ms = 0;
  std::uint64_t isolate_ms = 0;
  std::uint64_t clog_ms = 0;
  std::uint64_t large_loss_ms = 0;
  std::uint64_t coup_percent = 0;
  std::uint64_t relay_percent = 0;
  std::uint64_t sync_error_ms = 0;
  std::uint64_t disk_full_ms = 0;
  std::uint64_t small_disks = 0;
  std::uint64_t failed_copy_percent = 0;
  std::uint64_t disk_hang_ms = 0;
  std::uint64_t bit_flip_ms = 0;
  std::uint64_t recorder_bytes = 0;
  std::uint64_t rot_ms = 0;
  std::uint64_t file_rot_ms = 0;
  std::uint64_t clock_jump_ms = 0;
  std::uint64_t wrong_clocks = 0;
  bool true_time = true;
  std::uint64_t clock_skew_percent = 0;
  std::uint64_t member_ms = 0;
  std::uint64_t founders = 0;
  std::uint64_t standbys = 0;
  std::uint64_t distance_ms = 0;
  std::uint64_t transfer_ms = 0;
  std::uint64_t trim_ms = 0;
  std::uint64_t retention_ms = 0;
  std::uint64_t cap_segments = 3;
  std::uint64_t compress_ms = 0;
  std::uint64_t erase_ms = 0;
  std::uint64_t upload_ms = 0;
  std::uint64_t cache_bytes = 0;
  std::uint64_t outage_ms = 0;
  std::uint64_t bucket_fault_one_in = 0;
  bool late_changes = false;
  bucket_mishap mishap = bucket_mishap::none;
  std::uint64_t segment_ms = 0;
  std::uint64_t flag_ms = 0;
  std::uint64_t upgrade_at_ms = 0;
  std::uint32_t old_version = proto::k_cluster_version_history;
  std::uint64_t streams = 1;
  std::uint64_t lasting_streams = 1;
  std::uint64_t whole_streams = 0;
  std::uint64_t manage_ms = 0;
  std::uint64_t durable_ms = 0;
  std::uint64_t clients = 4;
  std::uint64_t think_ms = 100;
  std::uint64_t client_timeout_ms = 3'000;
  std::uint64_t batch_records_max = 4;
  std::uint64_t record_bytes_max = 200;
  std::uint64_t large_one_in = 0;
  std::uint64_t conditional_percent = 10;
  std::uint64_t identity_percent = 0;
  std::uint64_t give_up_percent = 10;
  std::uint64_t read_percent = 40;
  std::uint64_t linearizable_percent = 50;
  std::uint64_t leader_percent = 50;
  std::uint64_t workers = 0;
  std::uint64_t subscriptions = 1;
  std::uint64_t subscribe_ms = 0;
  std::uint64_t work_ms = 200;
  std::uint64_t poison_one_in = 0;
  std::uint64_t topic_ms = 0;
  std::uint64_t without_kafka = 0;
  std::uint64_t batch_producers = 0;
  std::uint64_t kafka_think_ms = 500;
  std::uint64_t group_members = 0;
  std::uint64_t cooperative_members = 0;
  std::uint64_t session_ms = 3000;
  std::uint64_t stall_one_in = 30;
  std::uint64_t keyed_ms = 0;
  std::uint64_t keys = 8;
  std::uint64_t key_table_bytes = 4096;
  std::uint64_t transactors = 0;
  std::uint64_t backup_ms = 0;
  std::uint64_t undo_ms = 0;
  std::uint64_t regret_ms = 2000;
  std::uint64_t access_ms = 0;
  std::uint64_t quota_ms = 0;
  bool small_windows = false;
  std::uint64_t append_bytes = 0;
  std::uint64_t segment_bytes = 16 * 1024;
};

void draw_machines(drawn& s, dice& random, std::uint64_t nodes) {
  const std::uint64_t drawn = std::array<std::uint64_t, 8>{3, 3, 3, 4, 5, 5, 6, 7}[random.below(8)];
  s.nodes = nodes != 0 ? nodes : drawn;
  s.voters = s.nodes >= 4 && random.coin() ? s.nodes - 1 - random.below(s.nodes - 3) : s.nodes;
  s.small_windows = random.coin();
  s.append_bytes = random.coin() ? 1 : 600;
  s.segment_bytes = std::array<std::uint64_t, 3>{4096, 16 * 1024, 128 * 1024}[random.below(3)];
  (void)random.coin();  // keeps the meaning of old seeds
}

void draw_network(drawn& s, dice& random) {
  s.net.delay_min_ns = 1000 * random.between(20, 1000);
  s.net.delay_jitter_ns =
      1000 * (random.one_in(4) ? random.between(5'000, 200'000) : random.between(10, 5000));
  s.net.loss_percent = random.sometimes(2, 1, 30);
  s.net.replay_percent = random.sometimes(2, 1, 50);
  s.net.replay_delay_ns = k_ns_per_ms * random.between(1, 3000);
  s.partition_ms = random.sometimes(2, 1500, 8000);
  s.isolate_ms = random.sometimes(3, 1500, 8000);
  s.clog_ms = random.sometimes(4, 500, 5000);
}

void draw_machine_faults(drawn& s, dice& random) {
  s.mailbox_us = random.between(1, random.coin() ? 50 : 2000);
  s.disk_delay_us = random.between(100, random.one_in(3) ? 60'000 : 3000);
  s.power_cut_ms = random.sometimes(2, 1000, 8000);
  s.kill_ms = random.sometimes(3, 1000, 8000);
  s.all_percent = random.sometimes(2, 5, 40);
  s.down_ms = random.between(50, 4000);
  s.pause_ms = random.sometimes(4, 2000, 8000);
  s.sync_error_ms = random.sometimes(4, 2000, 10'000);
  s.disk_full_ms = random.sometimes(5, 3000, 10'000);
  s.disk_hang_ms = random.sometimes(4, 2000, 10'000);
  s.bit_flip_ms = random.sometimes(5, 3000, 10'000);
  s.clock_jump_ms = random.sometimes(3, 1000, 5000);
  s.clock_skew_percent = random.sometimes(3, 1, 20);
}

void draw_work(drawn& s, dice& random) {
  s.clients = random.between(1, 6);
  s.think_ms = random.between(5, random.coin() ? 100 : 500);
  s.client_timeout_ms = random.between(500, 6000);
  s.batch_records_max = random.between(1, 6);
  s.record_bytes_max = random.one_in(4) ? random.between(500, 3000) : random.between(16, 200);
  s.conditional_percent = random.sometimes(2, 5, 60);
  s.read_percent = random.between(10, 70);
  s.linearizable_percent = random.between(0, 100);
  s.leader_percent = random.between(0, 90);
  s.member_ms = s.nodes >= 4 ? random.sometimes(2, 1000, 6000) : 0;
  s.transfer_ms = random.sometimes(3, 1000, 6000);
  s.trim_ms = random.sometimes(3, 500, 4000);
}

// Leaders change often, while their entries are partly replicated (Raft paper, figure 8).
void make_coups(drawn& s, dice& random) {
  s.small_windows = true;
  s.append_bytes = 1;
  s.coup_percent = 75;
  s.member_ms = s.trim_ms = s.disk_hang_ms = s.disk_full_ms = s.bit_flip_ms = 0;
  s.partition_ms = s.isolate_ms = s.power_cut_ms = s.kill_ms = s.pause_ms = 0;
  s.transfer_ms = s.sync_error_ms = s.clog_ms = 0;
  s.net.delay_min_ns = 10 * k_ns_per_ms;
  s.net.delay_jitter_ns = k_ns_per_ms * random.between(40, 150);
  s.disk_delay_us = random.between(100, 30'000);
  s.think_ms = random.between(5, 50);
  s.relay_percent = random.sometimes(2, 50, 100);
}

// Drawn last, so that existing seeds keep their other settings.
void draw_identities(drawn& s, dice& random) {
  s.identity_percent = random.sometimes(2, 20, 100);
  if (s.identity_percent == 0) return;
  s.give_up_percent = random.between(0, 30);
}

// Likewise. Membership changes could leave a majority of wrong clocks.
void draw_clocks(drawn& s, dice& random) {
  if (s.member_ms == 0 && random.one_in(3)) {
    s.wrong_clocks = random.between(1, (s.voters - 1) / 2);
    s.clock_jump_ms = random.between(500, 4000);
  }
  s.true_time = s.clock_jump_ms == 0 || s.wrong_clocks != 0;
  if (s.trim_ms != 0 && random.coin()) s.retention_ms = random.between(2000, 8000);
}

// Likewise.
void draw_large_loss(drawn& s, dice& random) {
  s.large_loss_ms = random.sometimes(4, 2000, 10'000);
}

// Likewise. Removed members, trims and ruined disks could take the last good copy, and after a
// failed sync the simulator would not know which bits are still wrong.
void draw_rot(drawn& s, dice& random) {
  if (s.member_ms != 0 || s.trim_ms != 0 || s.bit_flip_ms != 0 || s.sync_error_ms != 0) return;
  s.rot_ms = random.sometimes(2, 50, 2000);
}

void draw_streams(drawn& s, dice& random) {
  s.streams = 1 + random.sometimes(2, 1, 3) + random.sometimes(3, 1, 40);
  s.lasting_streams = random.between(1, s.streams);
  if (s.rot_ms == 0 && !random.one_in(4)) s.manage_ms = 1 + random.between(200, 3000) / s.streams;
  if (s.manage_ms != 0) s.durable_ms = random.sometimes(3, 20, 200);
}

// Likewise. Much is written and deleted, while members are away, lack room or fail to copy. Most
// other faults are off, because they would keep the disks from filling. As with the default
// settings, a segment is much larger than an entry, a follower's window and a block of the disk.
void make_sick_members(drawn& s, dice& random) {
  if (s.member_ms != 0 || s.bit_flip_ms != 0 || s.rot_ms != 0 || s.coup_percent != 0) return;
  if (!random.one_in(5)) return;
  s.small_disks = random.one_in(4) ? 0 : random.between(1, (s.voters - 1) / 2);
  s.failed_copy_percent = random.coin() ? 100 : random.sometimes(2, 5, 50);
  s.segment_bytes = 128 * 1024;
  s.small_windows = true;
  s.append_bytes = 4000;
  s.cap_segments = random.between(8, 48);
  s.retention_ms = s.durable_ms = s.conditional_percent = 0;

  s.all_percent = s.pause_ms = s.partition_ms = s.isolate_ms = s.clog_ms = s.large_loss_ms = 0;
  s.sync_error_ms = s.disk_hang_ms = 0;
  s.net.delay_jitter_ns = 1000 * random.between(10, 5000);
  s.net.loss_percent = random.sometimes(3, 1, 2);
  s.disk_delay_us = random.between(100, 3000);
  s.power_cut_ms = random.sometimes(3, 10'000, 20'000);
  s.kill_ms = random.between(5000, 15'000);
  s.down_ms = random.between(2000, 6000);

  s.clients = 2;
  s.think_ms = random.between(20, 60);
  s.client_timeout_ms = 500;
  s.batch_records_max = 3;
  s.record_bytes_max = random.between(6000, 10'000);
  s.read_percent = 10;
  s.leader_percent = 90;
  s.streams = random.between(2, 4);
  s.lasting_streams = 1;
  s.whole_streams = random.between(0, 1);
  s.manage_ms = random.between(500, 3000);
  if (random.one_in(5)) {
    s.fault_ms = 70'000;
    s.think_ms = 400;
  }
}

// Likewise. A run without workers is the same as before they were drawn.
void draw_workers(drawn& s, dice& random) {
  if (random.coin()) return;
  s.workers = random.between(1, 3);
  s.subscriptions = random.between(1, 3);
  s.subscribe_ms = random.between(200, 1000);
  s.work_ms = s.workers * random.between(100, 600);
  s.poison_one_in = random.one_in(4) ? 0 : random.between(10, 100);
}

// Likewise.
void draw_kafka(drawn& s, dice& random) {
  if (!random.one_in(3)) return;
  s.topic_ms = random.between(300, 2000);
  s.without_kafka = random.sometimes(3, 1, s.voters - 1);
  s.batch_producers = random.between(1, 2);
  s.kafka_think_ms = random.between(200, 1000);
  s.group_members = random.between(2, 5);
  s.cooperative_members = std::array<std::uint64_t, 3>{0, 2, s.group_members}[random.below(3)];
  s.session_ms = random.between(2000, 4000);
  s.stall_one_in = random.between(10, 60);
}

// Likewise. Both remove entries from the log, which could be the last good copy of a rotten one.
void draw_history(drawn& s, dice& random) {
  if (s.rot_ms != 0) return;
  s.compress_ms = random.sometimes(4, 100, 8000);
  s.erase_ms = random.sometimes(4, 1000, 9000);
}

// Likewise. A node refuses a bucket together with a cap on the log's size.
void draw_bucket(drawn& s, dice& random) {
  if (s.rot_ms != 0 || (s.trim_ms != 0 && s.retention_ms == 0) || !random.one_in(3)) return;
  s.upload_ms = random.between(100, 5000);
  s.cache_bytes = random.sometimes(2, 1000, 200'000);
  s.outage_ms = random.sometimes(3, 3000, 10'000);
  s.bucket_fault_one_in = random.sometimes(2, 10, 100);
  s.late_changes = random.coin();
}

// Likewise. An operator's commands need room, and no scrubber would mend the tables that the search
// for losses reads. Membership changes could leave a majority with the wrong target.
void draw_mistakes(drawn& s, dice& random) {
  if (s.retention_ms != 0) s.segment_ms = random.sometimes(2, 1000, 3000);
  s.upgrade_at_ms = random.sometimes(8, 1, s.fault_ms);
  if (s.upgrade_at_ms != 0 || s.small_disks != 0) return;
  if (s.trim_ms + s.erase_ms + s.upload_ms != 0) s.flag_ms = random.sometimes(3, 1000, 5000);
  if (s.upload_ms == 0 || random.one_in(4)) return;
  s.mishap = static_cast<bucket_mishap>(random.between(1, 5));
  s.file_rot_ms = 0;
  if (s.mishap != bucket_mishap::own_bucket) return;
  s.member_ms = s.erase_ms = 0;  // nobody could erase in both places
  s.transfer_ms = random.between(500, 3000);
}

// Likewise.
void draw_keys(drawn& s, dice& random) {
  if (!random.one_in(3)) return;
  s.keyed_ms = random.between(60, 400);
  s.keys = random.between(1, random.coin() ? 6 : 60);
  if (random.one_in(3)) s.key_table_bytes = 256;
  s.transactors = random.between(0, 3);
}

// Likewise. Most can go wrong beside transactions and compaction.
void draw_ways_back(drawn& s, dice& random) {
  const std::uint64_t one_in = s.keyed_ms != 0 ? 2 : 8;
  s.backup_ms = random.sometimes(one_in, 1500, 5000) * s.fault_ms / drawn{}.fault_ms;
  if (s.member_ms != 0) s.founders = random.sometimes(one_in, 1, 3);
}

// Likewise. With the default, no removal ends by its age.
void draw_undo(drawn& s, dice& random) {
  const std::uint64_t short_ms = random.between(300, 8000);
  s.undo_ms = std::array<std::uint64_t, 3>{0, short_ms, k_undo_ms_default}.at(random.below(3));
  if (random.coin()) s.old_version = proto::k_cluster_version_undo - 1;
}

// Likewise. They take the place of voters if they can, so that a run costs no more.
void draw_standbys(drawn& s, dice& random) {
  if (s.nodes < 4 || s.upgrade_at_ms != 0 || !random.one_in(s.member_ms != 0 ? 3 : 2)) return;
  s.standbys = s.nodes > 4 && random.one_in(3) ? 2 : 1;
  s.distance_ms = random.sometimes(2, 10, 100);
  s.voters = std::max<std::uint64_t>(3, s.voters - s.standbys);
  s.wrong_clocks = std::min(s.wrong_clocks, (s.voters - 1) / 2);
  s.small_disks = std::min(s.small_disks, (s.voters - 1) / 2);
  s.without_kafka = std::min(s.without_kafka, s.voters - 1);
  if (s.member_ms != 0 && s.founders == 0) s.founders = random.between(1, 3);
}

// Likewise.
void draw_tenants(drawn& s, dice& random) {
  s.access_ms = random.sometimes(3, 200, 1000);
  s.quota_ms = random.sometimes(3, 300, 1500);
  if (!random.one_in(3)) return;
  constexpr std::array k_upgrades{proto::k_cluster_version_access, proto::k_cluster_version_scale,
                                  proto::k_cluster_version_one_history};
  s.old_version = k_upgrades.at(random.below(k_upgrades.size())) - 1;
}

std::vector<swarm::setting> first_settings(const drawn& s, [[maybe_unused]] std::uint64_t seed) {
  return {
      {&opt::nodes, s.nodes},
      {&opt::voters, s.voters},
      {&opt::standbys, s.standbys},
      {&opt::fault_ms, s.fault_ms},
      {&opt::delay_min_us, s.net.delay_min_ns / 1000},
      {&opt::delay_jitter_us, s.net.delay_jitter_ns / 1000},
      {&opt::loss_percent, s.net.loss_percent},
      {&opt::replay_percent, s.net.replay_percent},
      {&opt::replay_delay_ms, s.net.replay_delay_ns / k_ns_per_ms},
      {&opt::disk_delay_us, s.disk_delay_us},
      {&opt::mailbox_us, s.mailbox_us},
      {&opt::down_ms, s.down_ms},
      {&opt::client_timeout_ms, s.client_timeout_ms},
      {&opt::clock_skew_percent, s.clock_skew_percent},
      {&opt::small_windows, s.small_windows},
      {&opt::append_bytes, s.append_bytes},
      {&opt::segment_bytes, s.segment_bytes},
      {&opt::segment_ms, s.segment_ms},
      {&opt::key_table_bytes, s.key_table_bytes},
      {&opt::recorder_bytes, s.recorder_bytes},
      {&opt::retention_ms, s.retention_ms},
      {&opt::cap_segments, s.trim_ms != 0 && s.retention_ms == 0 ? s.cap_segments : 0},
      {&opt::compress_ms, s.compress_ms},
      {&opt::erase_ms, s.erase_ms},
      {&opt::undo_ms, s.undo_ms},
      {&opt::upload_ms, s.upload_ms},
      {&opt::cache_bytes, s.cache_bytes},
      {&opt::outage_ms, s.outage_ms},
      {&opt::bucket_fault_one_in, s.bucket_fault_one_in},
      {&opt::late_changes, s.late_changes},
      {&opt::packs_put_back, s.mishap == bucket_mishap::packs_put_back},
      {&opt::packs_given_up, s.mishap == bucket_mishap::packs_given_up},
      {&opt::own_bucket, s.mishap == bucket_mishap::own_bucket},
      {&opt::started_copy, s.mishap == bucket_mishap::started_copy},
      {&opt::recovery, s.mishap == bucket_mishap::recovery},
      {&opt::clock_jump_ms, s.clock_jump_ms},
      {&opt::wrong_clocks, s.wrong_clocks},
      {&opt::sync_error_ms, s.sync_error_ms},
      {&opt::disk_full_ms, s.disk_full_ms},
      {&opt::disk_hang_ms, s.disk_hang_ms},
      {&opt::bit_flip_ms, s.bit_flip_ms},
      {&opt::flag_ms, s.flag_ms},
      {&opt::upgrade_at_ms, s.upgrade_at_ms},
      {&opt::old_version, s.old_version},
      {&opt::starts_ancient,
       seed % 8 == 0 && s.topic_ms + s.keyed_ms == 0 && s.mishap == bucket_mishap::none},
      {&opt::member_ms, s.member_ms},
      {&opt::founders, s.founders},
      {&opt::transfer_ms, s.transfer_ms},
  };
}

std::vector<swarm::setting> later_settings(const drawn& s, std::uint64_t seed) {
  return {
      {&opt::partition_ms, s.partition_ms},
      {&opt::isolate_ms, s.isolate_ms},
      {&opt::clog_ms, s.clog_ms},
      {&opt::coup_percent, s.coup_percent},
      {&opt::relay_percent, s.relay_percent},
      {&opt::large_loss_ms, s.large_loss_ms},
      {&opt::power_cut_ms, s.power_cut_ms},
      {&opt::kill_ms, s.kill_ms},
      {&opt::all_percent, s.all_percent},
      {&opt::pause_ms, s.pause_ms},
      {&opt::rot_ms, s.rot_ms},
      {&opt::file_rot_ms, s.file_rot_ms},
      {&opt::small_disks, s.small_disks},
      {&opt::failed_copy_percent, s.failed_copy_percent},
      {&opt::topic_ms, s.topic_ms},
      {&opt::without_kafka, s.without_kafka},
      {&opt::group_members, s.group_members},
      {&opt::cooperative_members, s.cooperative_members},
      {&opt::session_ms, s.session_ms},
      {&opt::stall_one_in, s.stall_one_in},
      {&opt::batch_producers, s.batch_producers},
      {&opt::kafka_think_ms, s.kafka_think_ms},
      {&opt::keys, s.keys},
      {&opt::topic_segment_ms, s.keyed_ms != 0 ? 500U : 0U},
      {&opt::keyed_ms, s.keyed_ms},
      {&opt::transactors, s.transactors},
      {&opt::backup_ms, s.backup_ms},
      {&opt::regret_ms, s.regret_ms},
      {&opt::access_ms, s.access_ms},
      {&opt::quota_ms, s.quota_ms},
      {&opt::distance_ms, s.distance_ms},
      {&opt::durable_ms, s.durable_ms},
      {&opt::trim_ms, s.trim_ms},
      {&opt::clients, s.clients},
      {&opt::think_ms, s.think_ms},
      {&opt::streams, s.streams},
      {&opt::lasting_streams, s.lasting_streams},
      {&opt::batch_records_max, s.batch_records_max},
      {&opt::record_bytes_max, s.record_bytes_max},
      {&opt::large_one_in, s.large_one_in},
      {&opt::due_records, s.workers != 0},
      {&opt::conditional_percent, s.conditional_percent},
      {&opt::identity_percent, s.identity_percent},
      {&opt::give_up_percent, s.give_up_percent},
      {&opt::read_percent, s.read_percent},
      {&opt::linearizable_percent, s.linearizable_percent},
      {&opt::leader_percent, s.leader_percent},
      {&opt::manage_ms, s.manage_ms},
      {&opt::whole_streams, s.whole_streams},
      {&opt::id_gaps, seed % 4 == 1},
      {&opt::subscribe_ms, s.subscribe_ms},
      {&opt::workers, s.workers},
      {&opt::subscriptions, s.subscriptions},
      {&opt::work_ms, s.work_ms},
      {&opt::poison_one_in, s.poison_one_in},
  };
}

}  // namespace

swarm draw_swarm(std::uint64_t seed, std::uint64_t nodes) {
  dice random(seed);
  drawn s;
  draw_machines(s, random, nodes);
  draw_network(s, random);
  draw_machine_faults(s, random);
  draw_work(s, random);
  if (random.one_in(8)) make_coups(s, random);
  draw_identities(s, random);
  draw_clocks(s, random);
  draw_large_loss(s, random);
  draw_rot(s, random);
  draw_streams(s, random);
  make_sick_members(s, random);
  s.file_rot_ms = random.sometimes(3, 50, 2000);
  draw_workers(s, random);
  draw_kafka(s, random);
  draw_history(s, random);
  draw_bucket(s, random);
  draw_mistakes(s, random);
  draw_keys(s, random);
  // A small disk needs entries that are much smaller than a segment.
  if (s.small_disks == 0) s.large_one_in = random.sometimes(4, 30, 150);
  draw_ways_back(s, random);
  draw_undo(s, random);
  draw_standbys(s, random);
  draw_tenants(s, random);
  swarm made;
  for (const auto& some : {first_settings(s, seed), later_settings(s, seed)}) {
    for (const auto& [one, value] : some)
      made.set(*one, value);
  }
  return made;
}

}  // namespace cairn::sim
