#include "apps/copy/guards.hpp"

#include "net/explain/human.hpp"
#include "proto/state_costs.hpp"

#include <array>
#include <unordered_set>
#include <utility>

namespace cairn::copying {
namespace {

using console::bytes_text;

// Clients may start to write during a copy. A long list is slow, so it is repeated less often:
// with 50,000 streams, before every 51st page.
status find_neighbours(guarded_copy& copy) {
  constexpr std::uint64_t k_streams_per_page = 1000;
  if (copy.has_neighbours || copy.pages_to_list-- > 0) return {};
  std::unordered_set<std::string_view> own;
  for (const auto& [id, s] : copy.contents.streams)
    own.insert(s.name);
  std::uint64_t count = 0;
  status listed = copy.cluster.list_streams("", [&](const proto::backup_page& page) {
    count += page.streams.size();
    copy.has_neighbours = std::ranges::any_of(page.streams, [&own](const proto::saved_stream& s) {
      return s.bounds.lowest < s.bounds.next && !own.contains(s.name);
    });
    return copy.has_neighbours ? status(error{}) : status();  // an error ends the list
  });
  copy.pages_to_list = count / k_streams_per_page;
  return copy.has_neighbours ? status() : std::move(listed);
}

// The cluster's `retention_bytes` removes the oldest records of any stream, and that has no undo.
// With a limit of 64 MiB, of which others use 60, a copy of 40 MiB would cost them 36. Clients take
// space during the copy too, so this guard reads its figure again before each page.
status guard_retention(guarded_copy& copy) {
  copy_size& size = copy.size;
  if (copy.options.force || !copy.limits.has_retention_bytes || !size.is_counted()) return {};
  CAIRN_CHECK(copy.cluster.retention != nullptr, "nothing tells what retention_bytes counts");
  if (!copy.traits.must_fit) {
    if (auto listed = find_neighbours(copy); !listed || !copy.has_neighbours) return listed;
  }
  if (!size.has_pages()) {
    // An upper bound saves a reading of the source, if clients can hardly use up what it leaves.
    const auto use = copy.cluster.retention(2 * size.counted_bytes());
    if (!use) return use.error();
    if (copy.traits.bytes_max && use->free_bytes() >= 2 * size.counted_bytes()) return {};
    if (auto known = size.measure(); !known) return known;
  }
  const std::uint64_t bytes = size.counted_bytes();
  const auto use = copy.cluster.retention(bytes);
  if (!use) return use.error();
  if (bytes <= use->free_bytes()) return {};
  return error{
      errc::limit_reached,
      fmt::format(
          "{} the copy takes {}, but only {} is free under the cluster's retention_bytes "
          "({}). It would push out the oldest records of any stream.\n  Make room, or "
          "run 'cairn settings set retention_bytes {}MiB'. To continue anyway, add --force.",
          size.has_pages() ? "the rest of" : std::string(copy.traits.refusal) + ':',
          bytes_text(bytes), bytes_text(use->free_bytes()), bytes_text(use->bytes_max),
          (use->bytes + bytes) / 10 * 11 / k_mib_bytes + 1)};
}

// A full disk refuses appends, and makes removals final. With a bucket, a source outside the
// cluster is often larger than the disks, and measuring it would only delay a recovery.
status guard_disks(guarded_copy& copy) {
  auto& disks = copy.limits.disks;
  if (copy.options.force || disks.empty() || (copy.limits.has_bucket && !copy.traits.must_fit))
    return {};
  const auto fullest = std::ranges::min(disks, {}, &cluster_limits::disk::free_bytes);
  const auto fits = [&] { return copy.size.disk_bytes() <= fullest.free_bytes; };
  if (auto known = fits() ? status() : copy.size.measure(); !known || fits()) return known;
  disks.clear();
  const std::string lack = fmt::format(
      "the copy takes {}{}, but {} has room for {}", copy.traits.bytes_max ? "" : "at least ",
      bytes_text(copy.size.disk_bytes()), fullest.node, bytes_text(fullest.free_bytes));
  if (copy.traits.must_fit && !copy.limits.has_bucket && !copy.size.has_pages())
    return error{
        errc::disk_full,
        fmt::format("{}: {}. A full disk refuses appends.\n  Make room. Or save the records with "
                    "'cairn backup DIR' on another disk. To continue anyway, add --force.",
                    copy.traits.refusal, lack)};
  copy.warn(lack + (copy.limits.has_bucket
                        ? ", so it will wait for uploads. While a disk is full, appends may be "
                          "refused, and other removals become final"
                        : ". A full disk refuses appends"));
  return {};
}

// The leader would refuse the copy halfway, and its unfinished streams would keep the memory full.
status guard_memory(guarded_copy& copy) {
  const auto memories = std::exchange(copy.limits.memories, {});
  if (copy.options.force || memories.empty()) return {};
  const std::uint64_t bytes = copy.size.memory_bytes();
  const auto least = std::ranges::min(memories, {}, &cluster_limits::memory::bytes_max);
  const std::uint64_t used = std::ranges::max(memories, {}, &cluster_limits::memory::bytes).bytes;
  if (bytes == 0 || used + bytes <= least.bytes_max) return {};
  const std::string lack = fmt::format(
      "the streams, cursors and consumers of the copy take {} of memory, but {} has room for {}",
      bytes_text(bytes), least.node, bytes_text(least.bytes_max - std::min(least.bytes_max, used)));
  if (used + bytes > least.bytes_max + proto::state_reserve_bytes(least.bytes_max))
    return error{errc::limit_reached,
                 fmt::format("{}: {}.\n  Give all nodes more memory, or copy fewer streams at a "
                             "time. To continue anyway, add --force.",
                             copy.traits.refusal, lack)};
  copy.warn(lack + ". The copy fits the reserve, but new streams and keys may then be refused");
  return {};
}

// No quota stops a copy, but it would stop the clients afterwards. Kafka and a bucket do not tell
// the sizes of their streams, so those are counted page by page.
status guard_quotas(guarded_copy& copy) {
  const bool has_bound = copy.traits.bytes_max.has_value();
  for (const cluster_limits::quota& one : std::exchange(copy.limits.quotas, {})) {
    auto added = copy.size.bytes_under(one.prefix);
    if (!added) continue;
    const bool is_estimated = *added != 0 && has_bound && !copy.size.has_pages();
    if (is_estimated && one.bytes + *added >= one.bytes_max) {
      if (auto known = copy.size.measure(); !known) return known;
      added = copy.size.bytes_under(one.prefix);
    }
    const std::uint64_t total = one.bytes + added.value_or(0);
    if (total >= one.bytes_max && (total > one.bytes || !has_bound)) {
      copy.warn(fmt::format(
          "the copy exceeds the quota of the prefix '{}' ({} of {}). Once a quota is used "
          "up, appends to it will be refused; see 'cairn quotas'",
          one.prefix, bytes_text(total), bytes_text(one.bytes_max)));
    } else if (!is_estimated) {
      copy.limits.quotas.push_back(one);  // a later page may exceed it
    }
  }
  return {};
}

/// To add a guard, name its function here. It then applies to every kind of copy.
constexpr std::array k_guards{guard_memory, guard_retention, guard_disks, guard_quotas};

}  // namespace

status run_guards(guarded_copy& copy) {
  for (const auto guard : k_guards) {
    if (auto passed = guard(copy); !passed) return passed;
  }
  return {};
}

}  // namespace cairn::copying
