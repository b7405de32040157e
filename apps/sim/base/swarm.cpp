#include "apps/sim/base/swarm.hpp"

#include "storage/base/cluster_settings.hpp"

#include <array>
#include <fmt/format.h>

namespace cairn::sim {
namespace {

constexpr std::array k_mishap_texts{"",
                                    "; lost packs are put back",
                                    "; lost packs are given up",
                                    "; node 1 has its own bucket",
                                    "; copies start",
                                    "; a recovery"};

class dice {
public:
  explicit dice(testing::sim_random& random) : random_(random) {}
  std::uint64_t between(std::uint64_t least, std::uint64_t most) {
    return least + random_.below(most - least + 1);
  }
  /// Like between() in one of `n` runs; otherwise 0.
  std::uint64_t sometimes(std::uint64_t n, std::uint64_t least, std::uint64_t most) {
    return random_.one_in(n) ? between(least, most) : 0;
  }

private:
  testing::sim_random& random_;
};

void draw_machines(swarm& s, testing::sim_random& random, std::uint64_t nodes) {
  const std::uint64_t drawn = std::array<std::uint64_t, 8>{3, 3, 3, 4, 5, 5, 6, 7}[random.below(8)];
  s.nodes = nodes != 0 ? nodes : drawn;
  s.voters = s.nodes >= 4 && random.coin() ? s.nodes - 1 - random.below(s.nodes - 3) : s.nodes;
  s.small_windows = random.coin();
  s.append_bytes = random.coin() ? 1 : 600;
  s.segment_bytes = std::array<std::uint64_t, 3>{4096, 16 * 1024, 128 * 1024}[random.below(3)];
  (void)random.coin();  // keeps the meaning of old seeds
}

void draw_network(swarm& s, testing::sim_random& random) {
  dice d(random);
  s.net.delay_min_ns = 1000 * d.between(20, 1000);
  s.net.delay_jitter_ns =
      1000 * (random.one_in(4) ? d.between(5'000, 200'000) : d.between(10, 5000));
  s.net.loss_percent = d.sometimes(2, 1, 30);
  s.net.replay_percent = d.sometimes(2, 1, 50);
  s.net.replay_delay_ns = k_ns_per_ms * d.between(1, 3000);
  s.partition_ms = d.sometimes(2, 1500, 8000);
  s.isolate_ms = d.sometimes(3, 1500, 8000);
  s.clog_ms = d.sometimes(4, 500, 5000);
}

void draw_machine_faults(swarm& s, testing::sim_random& random) {
  dice d(random);
  s.mailbox_us = d.between(1, random.coin() ? 50 : 2000);
  s.disk_delay_us = d.between(100, random.one_in(3) ? 60'000 : 3000);
  s.power_cut_ms = d.sometimes(2, 1000, 8000);
  s.kill_ms = d.sometimes(3, 1000, 8000);
  s.all_percent = d.sometimes(2, 5, 40);
  s.down_ms = d.between(50, 4000);
  s.pause_ms = d.sometimes(4, 2000, 8000);
  s.sync_error_ms = d.sometimes(4, 2000, 10'000);
  s.disk_full_ms = d.sometimes(5, 3000, 10'000);
  s.disk_hang_ms = d.sometimes(4, 2000, 10'000);
  s.bit_flip_ms = d.sometimes(5, 3000, 10'000);
  s.clock_jump_ms = d.sometimes(3, 1000, 5000);
  s.clock_skew_percent = d.sometimes(3, 1, 20);
}

void draw_work(swarm& s, testing::sim_random& random) {
  dice d(random);
  s.clients = d.between(1, 6);
  s.think_ms = d.between(5, random.coin() ? 100 : 500);
  s.client_timeout_ms = d.between(500, 6000);
  s.batch_records_max = d.between(1, 6);
  s.record_bytes_max = random.one_in(4) ? d.between(500, 3000) : d.between(16, 200);
  s.conditional_percent = d.sometimes(2, 5, 60);
  s.read_percent = d.between(10, 70);
  s.linearizable_percent = d.between(0, 100);
  s.leader_percent = d.between(0, 90);
  s.member_ms = s.nodes >= 4 ? d.sometimes(2, 1000, 6000) : 0;
  s.transfer_ms = d.sometimes(3, 1000, 6000);
  s.trim_ms = d.sometimes(3, 500, 4000);
}

// Leaders change often, while their entries are partly replicated (Raft paper, figure 8).
void make_coups(swarm& s, testing::sim_random& random) {
  dice d(random);
  s.small_windows = true;
  s.append_bytes = 1;
  s.coup_percent = 75;
  s.member_ms = s.trim_ms = s.disk_hang_ms = s.disk_full_ms = s.bit_flip_ms = 0;
  s.partition_ms = s.isolate_ms = s.power_cut_ms = s.kill_ms = s.pause_ms = 0;
  s.transfer_ms = s.sync_error_ms = s.clog_ms = 0;
  s.net.delay_min_ns = 10 * k_ns_per_ms;
  s.net.delay_jitter_ns = k_ns_per_ms * d.between(40, 150);
  s.disk_delay_us = d.between(100, 30'000);
  s.think_ms = d.between(5, 50);
  s.relay_percent = d.sometimes(2, 50, 100);
}

// Drawn last, so that existing seeds keep their other settings.
void draw_identities(swarm& s, testing::sim_random& random) {
  dice d(random);
  s.identity_percent = d.sometimes(2, 20, 100);
  if (s.identity_percent == 0) return;
  s.give_up_percent = d.between(0, 30);
}

// Likewise. Membership changes could leave a majority of wrong clocks.
void draw_clocks(swarm& s, testing::sim_random& random) {
  dice d(random);
  if (s.member_ms == 0 && random.one_in(3)) {
    s.wrong_clocks = d.between(1, (s.voters - 1) / 2);
    s.clock_jump_ms = d.between(500, 4000);
  }
  s.true_time = s.clock_jump_ms == 0 || s.wrong_clocks != 0;
  if (s.trim_ms != 0 && random.coin()) s.retention_ms = d.between(2000, 8000);
}

// Likewise.
void draw_large_loss(swarm& s, testing::sim_random& random) {
  s.large_loss_ms = dice(random).sometimes(4, 2000, 10'000);
}

// Likewise. Removed members, trims and ruined disks could take the last good copy, and after a
// failed sync the simulator would not know which bits are still wrong.
void draw_rot(swarm& s, testing::sim_random& random) {
  if (s.member_ms != 0 || s.trim_ms != 0 || s.bit_flip_ms != 0 || s.sync_error_ms != 0) return;
  s.rot_ms = dice(random).sometimes(2, 50, 2000);
}

void draw_streams(swarm& s, testing::sim_random& random) {
  dice d(random);
  s.streams = 1 + d.sometimes(2, 1, 3) + d.sometimes(3, 1, 40);
  s.lasting_streams = d.between(1, s.streams);
  if (s.rot_ms == 0 && !random.one_in(4)) s.manage_ms = 1 + d.between(200, 3000) / s.streams;
  if (s.manage_ms != 0) s.durable_ms = d.sometimes(3, 20, 200);
}

// Likewise. Much is written and deleted, while members are away, lack room or fail to copy. Most
// other faults are off, because they would keep the disks from filling. As with the default
// settings, a segment is much larger than an entry, a follower's window and a block of the disk.
void make_sick_members(swarm& s, testing::sim_random& random) {
  if (s.member_ms != 0 || s.bit_flip_ms != 0 || s.rot_ms != 0 || s.coup_percent != 0) return;
  if (!random.one_in(5)) return;
  dice d(random);
  s.small_disks = random.one_in(4) ? 0 : d.between(1, (s.voters - 1) / 2);
  s.failed_copy_percent = random.coin() ? 100 : d.sometimes(2, 5, 50);
  s.segment_bytes = 128 * 1024;
  s.small_windows = true;
  s.append_bytes = 4000;
  s.cap_segments = d.between(8, 48);
  s.retention_ms = s.durable_ms = s.conditional_percent = 0;

  s.all_percent = s.pause_ms = s.partition_ms = s.isolate_ms = s.clog_ms = s.large_loss_ms = 0;
  s.sync_error_ms = s.disk_hang_ms = 0;
  s.net.delay_jitter_ns = 1000 * d.between(10, 5000);
  s.net.loss_percent = d.sometimes(3, 1, 2);
  s.disk_delay_us = d.between(100, 3000);
  s.power_cut_ms = d.sometimes(3, 10'000, 20'000);
  s.kill_ms = d.between(5000, 15'000);
  s.down_ms = d.between(2000, 6000);

  s.clients = 2;
  s.think_ms = d.between(20, 60);
  s.client_timeout_ms = 500;
  s.batch_records_max = 3;
  s.record_bytes_max = d.between(6000, 10'000);
  s.read_percent = 10;
  s.leader_percent = 90;
  s.streams = d.between(2, 4);
  s.lasting_streams = 1;
  s.whole_streams = d.between(0, 1);
  s.manage_ms = d.between(500, 3000);
  if (random.one_in(5)) {
    s.fault_ms = 70'000;
    s.think_ms = 400;
  }
}

// Likewise. A run without workers is the same as before they were drawn.
void draw_workers(swarm& s, testing::sim_random& random) {
  if (random.coin()) return;
  dice d(random);
  s.workers = d.between(1, 3);
  s.subscriptions = d.between(1, 3);
  s.subscribe_ms = d.between(200, 1000);
  s.work_ms = s.workers * d.between(100, 600);
  s.poison_one_in = random.one_in(4) ? 0 : d.between(10, 100);
}

// Likewise.
void draw_kafka(swarm& s, testing::sim_random& random) {
  if (!random.one_in(3)) return;
  dice d(random);
  s.topic_ms = d.between(300, 2000);
  s.without_kafka = d.sometimes(3, 1, s.voters - 1);
  s.batch_producers = d.between(1, 2);
  s.kafka_think_ms = d.between(200, 1000);
  s.group_members = d.between(2, 5);
  s.cooperative_members = std::array<std::uint64_t, 3>{0, 2, s.group_members}[random.below(3)];
  s.session_ms = d.between(2000, 4000);
  s.stall_one_in = d.between(10, 60);
}

// Likewise. Both remove entries from the log, which could be the last good copy of a rotten one.
void draw_history(swarm& s, testing::sim_random& random) {
  if (s.rot_ms != 0) return;
  dice d(random);
  s.compress_ms = d.sometimes(4, 100, 8000);
  s.erase_ms = d.sometimes(4, 1000, 9000);
}

// Likewise. A node refuses a bucket together with a cap on the log's size.
void draw_bucket(swarm& s, testing::sim_random& random) {
  if (s.rot_ms != 0 || (s.trim_ms != 0 && s.retention_ms == 0) || !random.one_in(3)) return;
  dice d(random);
  s.upload_ms = d.between(100, 5000);
  s.cache_bytes = d.sometimes(2, 1000, 200'000);
  s.outage_ms = d.sometimes(3, 3000, 10'000);
  s.bucket_fault_one_in = d.sometimes(2, 10, 100);
  s.late_changes = random.coin();
}

// Likewise. An operator's commands need room, and no scrubber would mend the tables that the search
// for losses reads. Membership changes could leave a majority with the wrong target.
void draw_mistakes(swarm& s, testing::sim_random& random) {
  dice d(random);
  if (s.retention_ms != 0) s.segment_ms = d.sometimes(2, 1000, 3000);
  s.upgrade_at_ms = d.sometimes(8, 1, s.fault_ms);
  if (s.upgrade_at_ms != 0 || s.small_disks != 0) return;
  if (s.trim_ms + s.erase_ms + s.upload_ms != 0) s.flag_ms = d.sometimes(3, 1000, 5000);
  if (s.upload_ms == 0 || random.one_in(4)) return;
  s.mishap = static_cast<bucket_mishap>(d.between(1, 5));
  s.file_rot_ms = 0;
  if (s.mishap != bucket_mishap::own_bucket) return;
  s.member_ms = s.erase_ms = 0;  // nobody could erase in both places
  s.transfer_ms = d.between(500, 3000);
}

// Likewise.
void draw_keys(swarm& s, testing::sim_random& random) {
  if (!random.one_in(3)) return;
  dice d(random);
  s.keyed_ms = d.between(60, 400);
  s.keys = d.between(1, random.coin() ? 6 : 60);
  if (random.one_in(3)) s.key_table_bytes = 256;
  s.transactors = d.between(0, 3);
}

// Likewise. Most can go wrong beside transactions and compaction.
void draw_ways_back(swarm& s, testing::sim_random& random) {
  dice d(random);
  const std::uint64_t one_in = s.keyed_ms != 0 ? 2 : 8;
  s.backup_ms = d.sometimes(one_in, 1500, 5000) * s.fault_ms / swarm{}.fault_ms;
  if (s.member_ms != 0) s.founders = d.sometimes(one_in, 1, 3);
}

// Likewise. With the default, no removal ends by its age.
void draw_undo(swarm& s, testing::sim_random& random) {
  const std::uint64_t short_ms = dice(random).between(300, 8000);
  s.undo_ms = std::array<std::uint64_t, 3>{0, short_ms, k_undo_ms_default}.at(random.below(3));
  if (random.coin()) s.old_version = proto::k_cluster_version_undo - 1;
}

// Likewise. They take the place of voters if they can, so that a run costs no more.
void draw_standbys(swarm& s, testing::sim_random& random) {
  if (s.nodes < 4 || s.upgrade_at_ms != 0 || !random.one_in(s.member_ms != 0 ? 3 : 2)) return;
  dice d(random);
  s.standbys = s.nodes > 4 && random.one_in(3) ? 2 : 1;
  s.distance_ms = d.sometimes(2, 10, 100);
  s.voters = std::max<std::uint64_t>(3, s.voters - s.standbys);
  s.wrong_clocks = std::min(s.wrong_clocks, (s.voters - 1) / 2);
  s.small_disks = std::min(s.small_disks, (s.voters - 1) / 2);
  s.without_kafka = std::min(s.without_kafka, s.voters - 1);
  if (s.member_ms != 0 && s.founders == 0) s.founders = d.between(1, 3);
}

// Likewise.
void draw_tenants(swarm& s, testing::sim_random& random) {
  dice d(random);
  s.access_ms = d.sometimes(3, 200, 1000);
  s.quota_ms = d.sometimes(3, 300, 1500);
  if (!random.one_in(3)) return;
  constexpr std::array k_upgrades{proto::k_cluster_version_access, proto::k_cluster_version_scale,
                                  proto::k_cluster_version_one_history};
  s.old_version = k_upgrades.at(random.below(k_upgrades.size())) - 1;
}

std::string intervals_of(const swarm& s) {
  std::string text = "\nmean intervals in ms:";
  const auto interval = [&text](const char* name, std::uint64_t value) {
    if (value != 0) text += fmt::format(" {} {}", name, value);
  };
  interval("power-cut", s.power_cut_ms);
  interval("kill", s.kill_ms);
  interval("pause", s.pause_ms);
  interval("partition", s.partition_ms);
  interval("isolate", s.isolate_ms);
  interval("clog", s.clog_ms);
  interval("large-loss", s.large_loss_ms);
  interval("sync-error", s.sync_error_ms);
  interval("disk-full", s.disk_full_ms);
  interval("disk-hang", s.disk_hang_ms);
  interval("bit-flip", s.bit_flip_ms);
  interval("rot", s.rot_ms);
  interval("file rot", s.file_rot_ms);
  interval("clock-jump", s.clock_jump_ms);
  interval("members", s.member_ms);
  interval("transfer", s.transfer_ms);
  interval("flags", s.flag_ms);
  interval("trim", s.trim_ms);
  interval("backup", s.backup_ms);
  interval("access", s.access_ms);
  interval("quota", s.quota_ms);
  interval("manage", s.manage_ms);
  interval("durable-streams", s.durable_ms);
  return text;
}

}  // namespace

swarm swarm::draw(testing::sim_random& random, std::uint64_t nodes) {
  swarm s;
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
  s.file_rot_ms = dice(random).sometimes(3, 50, 2000);
  draw_workers(s, random);
  draw_kafka(s, random);
  draw_history(s, random);
  draw_bucket(s, random);
  draw_mistakes(s, random);
  draw_keys(s, random);
  // A small disk needs entries that are much smaller than a segment.
  if (s.small_disks == 0) s.large_one_in = dice(random).sometimes(4, 30, 150);
  draw_ways_back(s, random);
  draw_undo(s, random);
  draw_standbys(s, random);
  draw_tenants(s, random);
  return s;
}

std::string swarm::text() const {
  std::string text = fmt::format(
      "nodes {} voters {} segment {} B small windows {} append {} B\n"
      "net: delay {}-{} us loss {} % replay {} % within {} ms; disk {} us mailbox {} us",
      nodes, voters, segment_bytes, small_windows, append_bytes, net.delay_min_ns / 1000,
      (net.delay_min_ns + net.delay_jitter_ns) / 1000, net.loss_percent, net.replay_percent,
      net.replay_delay_ns / k_ns_per_ms, disk_delay_us, mailbox_us);
  text += intervals_of(*this);
  if (retention_ms != 0) text += fmt::format(" (older than {} ms)", retention_ms);
  if (compress_ms != 0) text += fmt::format("; compress after {} ms", compress_ms);
  if (erase_ms != 0) text += fmt::format("; erase within {} ms", erase_ms);
  if (undo_ms != 0) text += fmt::format("; undo within {} ms", undo_ms);
  if (upload_ms != 0) {
    text += fmt::format("; upload after {} ms, cache {} B, outages {} ms, faults 1 in {}{}",
                        upload_ms, cache_bytes, outage_ms, bucket_fault_one_in,
                        late_changes ? ", also late ones" : "");
  }
  text += k_mishap_texts[static_cast<std::size_t>(mishap)];
  if (segment_ms != 0) text += fmt::format("; segments of {} ms", segment_ms);
  if (upgrade_at_ms != 0)
    text += fmt::format("; version {} until {} ms", old_version, upgrade_at_ms);
  if (founders != 0) text += fmt::format("; {} founders are replaced", founders);
  if (standbys != 0) text += fmt::format("; {} standbys {} ms away", standbys, distance_ms);
  if (small_disks != 0) text += fmt::format("; {} small disks", small_disks);
  if (failed_copy_percent != 0) text += fmt::format("; {} % of copies fail", failed_copy_percent);
  if (wrong_clocks != 0) text += fmt::format("; {} wrong clocks", wrong_clocks);
  text += fmt::format("\nall at once {} % down {} ms coups {} % relays {} % clock skew {} %",
                      all_percent, down_ms, coup_percent, relay_percent, clock_skew_percent);
  text += fmt::format(
      "\nclients {} think {} ms timeout {} ms batch {} record {} B conditional {} % reads {} % "
      "linearizable {} % to leader {} % with identity {} % (given up {} %) streams {} large {}",
      clients, think_ms, client_timeout_ms, batch_records_max, record_bytes_max,
      conditional_percent, read_percent, linearizable_percent, leader_percent, identity_percent,
      give_up_percent, streams, large_one_in);
  if (workers != 0) {
    text += fmt::format("\nworkers {} think {} ms subscriptions {} managed {} ms poison 1 in {}",
                        workers, work_ms, subscriptions, subscribe_ms, poison_one_in);
  }
  if (topic_ms != 0) {
    text += fmt::format(
        "\ntopics managed {} ms; {} nodes without Kafka; producers {} think {} ms; members {} ({} "
        "cooperative) session {} ms stall 1 in {}",
        topic_ms, without_kafka, batch_producers, kafka_think_ms, group_members,
        cooperative_members, session_ms, stall_one_in);
  }
  if (keyed_ms != 0) {
    text += fmt::format("\nkeyed writes {} ms keys {} key table {} B transactors {}", keyed_ms,
                        keys, key_table_bytes, transactors);
  }
  return text;
}

}  // namespace cairn::sim
