// Names what slows appends down: a disk, a link, or the client that sends the most.
#include "net/explain/explain.hpp"
#include "net/explain/human.hpp"
#include "storage/base/text.hpp"
#include "storage/base/units.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>

namespace cairn::console {
namespace {

/// The mean of fewer syncs says too little about a disk.
constexpr std::uint64_t k_recent_syncs_min = 5;
constexpr std::uint64_t k_slow_sync_us = 100'000;
/// A disk or link stands out if it takes this many times as long as another, and this much longer.
constexpr std::uint64_t k_slower_factor = 4;
constexpr std::uint64_t k_slower_us_min = 10'000;
/// Syncs of this size take long because of the load, on any disk.
constexpr std::uint64_t k_loaded_sync_bytes = 64 * k_kib_bytes;
constexpr std::uint64_t k_heavy_bytes_per_s = 256 * k_kib_bytes;

bool stands_out(std::uint64_t time_us, std::uint64_t best_us) {
  return time_us >= k_slower_factor * best_us && time_us >= best_us + k_slower_us_min;
}

std::string micros_text(std::uint64_t time_us) {
  return short_time_text(time_us * 1000);
}

void explain_disks(const situation& seen, std::vector<finding>& into) {
  std::vector<const node_view*> known;
  for (const node_view& one : seen.nodes) {
    if (one.raft.recent_syncs() >= k_recent_syncs_min) known.push_back(&one);
  }
  const auto time_of = [](const node_view* one) { return one->raft.recent_sync_us(); };
  for (const node_view* const one : known) {
    const node_view* const best = std::ranges::min(known, {}, time_of);
    const bool is_slow = time_of(one) > k_slow_sync_us;
    const bool is_slower = stands_out(time_of(one), time_of(best));
    if (!is_slow && !is_slower) continue;
    if (!is_slower && one->raft.recent_sync_bytes() >= k_loaded_sync_bytes) {
      into.push_back(
          {k_topic_nodes, weight::note,
           fmt::format("The disk of {} is fully loaded: a sync of {} takes {}.", one->node,
                       bytes_text(one->raft.recent_sync_bytes()), micros_text(time_of(one))),
           "For more throughput, use a faster disk."});
      continue;
    }
    const std::string compared =
        is_slower ? fmt::format(", against {} on {}", micros_text(time_of(best)), best->node) : "";
    into.push_back(
        {k_topic_nodes, is_slow ? weight::bad : weight::note,
         fmt::format("The disk of {} is slow: in the last minute, a sync took {} on average{}.",
                     one->node, micros_text(time_of(one)), compared),
         "Check its load and health (iostat, dmesg), or use a faster disk."});
  }
}

// A standby is meant to be far away, and no append waits for it.
void explain_round_trips(const situation& seen, std::vector<finding>& into) {
  std::map<std::pair<std::string, std::string>, std::uint64_t> links_us;
  for (const node_view& one : seen.nodes) {
    for (const v1::RaftPeer& peer : one.raft.peers()) {
      if (one.raft.standby() || peer.standby() || peer.round_trip_us() == 0) continue;
      const auto found =
          links_us.try_emplace(std::minmax(one.node, peer.node()), peer.round_trip_us()).first;
      found->second = std::min(found->second, peer.round_trip_us());
    }
  }
  for (const auto& [ends, time_us] : links_us) {
    if (time_us < k_slower_us_min) continue;
    into.push_back({k_topic_replicas, weight::note,
                    fmt::format("The link between {} and {} is slow: a round trip takes {}.",
                                ends.first, ends.second, micros_text(time_us)),
                    "Each append waits for a round trip from the leader to a majority. Unless the "
                    "nodes are far apart, check the network."});
  }
}

void explain_heaviest_client(const situation& seen, std::vector<finding>& into) {
  std::map<std::string, std::uint64_t> rates;
  std::uint64_t all = 0;
  for (const node_view& one : seen.nodes) {
    for (const v1::ClientActivity& client : one.facts.clients()) {
      all += client.bytes_per_second();
      if (client.protocol().empty()) continue;  // the sum of those that are not listed
      rates[client.subject().empty() ? "The client at " + clean_text(client.address())
                                     : "The subject " + clean_text(client.subject())] +=
          client.bytes_per_second();
    }
  }
  const auto most = std::ranges::max_element(rates, {}, [](const auto& one) { return one.second; });
  if (most == rates.end() || most->second < k_heavy_bytes_per_s) return;
  into.push_back({k_topic_writes, weight::note,
                  fmt::format("{} sends the most: {}/s, {} % of what all clients send.",
                              most->first, bytes_text(most->second), most->second * 100 / all)});
}

}  // namespace

void explain_pace(const situation& seen, std::vector<finding>& into) {
  explain_round_trips(seen, into);
  explain_heaviest_client(seen, into);
  explain_disks(seen, into);
}

}  // namespace cairn::console
