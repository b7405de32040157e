#include "apps/sim/workloads/streams/erasure.hpp"

#include "apps/sim/faults/bucket_faults.hpp"
#include "apps/sim/model/records.hpp"
#include "storage/files/paths.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_deaths_look_ns = 300 * k_ns_per_ms;

/// The bytes of all files by their paths, and the records of compressed segments.
std::vector<std::pair<std::string, shared_bytes>> contents_of(node& n) {
  const actors::stream_files files(n.disk, k_log_directory);
  std::vector<std::pair<std::string, shared_bytes>> all;
  for (const std::string& directory : {std::string(k_log_directory), files.directory()}) {
    for (const std::string& name : n.disk.names(directory)) {
      const std::string path = storage::join_path(directory, name);
      if (path != files.directory())
        all.emplace_back(path, shared_bytes::copy_of(n.disk.written_bytes(path)));
    }
  }
  if (!n.up()) return all;
  const auto tables = n.store->streams()->tables();
  for (const auto& table : tables->files) {
    std::vector<storage::run> runs;
    std::vector<shared_bytes> records;
    if (table->info.compressed() && table->scan(0, 0, SIZE_MAX, false, runs))
      static_cast<void>(table->read(runs, false, records));
    for (shared_bytes& bytes : records)
      all.emplace_back(table->path, std::move(bytes));
  }
  return all;
}

}  // namespace

void erasure::watch_deaths() {
  if (const log_index last = model_.applied(); last != log_index{}) {
    const record_offset end = cluster_.entry(last).next_offset();
    std::vector<bool> is_news(cluster_.last_value() + 1, true);  // neither live nor known as dead
    for (const auto& [id, s] : model_.streams()) {
      for (const model_record& record : std::span(s.records).subspan(s.lowest)) {
        if (!s.fates.is_dead(record.offset)) is_news[record.value] = false;
      }
    }
    for (const auto& [value, position] : deaths_)
      is_news[value] = false;
    for (std::uint64_t value = 1; value < is_news.size(); ++value) {
      if (is_news[value] && model_.find_value(value) != nullptr) deaths_.try_emplace(value, end);
    }
  }
  cluster_.after(k_deaths_look_ns, [this] { watch_deaths(); });
}

erasure::deaths erasure::deaths_between(record_offset begin, record_offset end) const {
  deaths dead;
  for (const auto& [value, position] : deaths_) {
    if (position >= begin && position < end) dead.emplace(value, position);
  }
  for (const auto& [place, e] : cluster_.written) {
    if (dead.empty() || e.next_offset() <= begin) continue;
    find_values(e.payload.span(), cluster_.last_value(),
                [&dead, sent_at = e.next_offset()](std::uint64_t value) {
                  const auto found = dead.find(value);
                  if (found != dead.end() && found->second < sent_at) dead.erase(found);
                });
  }
  return dead;
}

// Only the first node to name a position is checked. Later ones may have other members by then.
void erasure::after_upkeep(node& n, actors::stream_effects& /*out*/) {
  const record_offset erased_to = n.store->admission().stream_counts.get()->erasure.erased_to;
  if (erased_to <= erased_to_) return;
  n.note("all have erased: position", erased_to.value());
  const deaths dead = deaths_between(std::exchange(erased_to_, erased_to), erased_to);
  if (dead.empty()) return;
  for (node* const member : cluster_.members_of(n)) {
    // It is being added again with its old disk, and the position may be from a node that does not
    // know that yet.
    if (member->is_removed) continue;
    for (const auto& [path, bytes] : contents_of(*member)) {
      find_values(bytes.span(), cluster_.last_value(), [&, &name = path](std::uint64_t value) {
        if (!dead.contains(value)) return;
        n.fail(fmt::format(
            "says that all is erased below position {}, but node {} has the dead record {} in {}",
            erased_to.value(), member->id.value(), value, name));
      });
    }
  }
  if (cluster_.bucket) check_packs(n, dead);
}

// A PUT that arrives after the deletion of its object is removed only by the second deletion.
void erasure::check_packs(const node& n, const deaths& dead) const {
  for (const auto& [token, pack] : cluster_.bucket->packs()) {
    std::string place;
    if (!has(opt::late_changes) && cluster_.bucket->objects().find(pack.name) != nullptr)
      place = "the bucket";
    const std::string prefix = fmt::format("{:016x}-", token);
    for (const node* const member : cluster_.members_of(n)) {
      const auto names = member->disk.names(storage::join_path(k_log_directory, "streams"));
      if (std::ranges::any_of(names, [&](const auto& name) { return name.starts_with(prefix); }))
        place = fmt::format("the cache of node {}", member->id.value());
    }
    if (place.empty()) continue;
    for (const shared_bytes& records : pack.records) {
      find_values(
          records.span(), cluster_.last_value(), [&, &name = pack.name](std::uint64_t value) {
            if (!dead.contains(value)) return;
            n.fail(fmt::format("says that all is erased, but {} has the dead record {} in {}",
                               place, value, name));
          });
    }
  }
}

// A sick node may hold erasure up for good, and so do the old rules.
void erasure::settle() {
  const node* const leader = cluster_.leader();
  if (!has(opt::erase_ms) || cluster_.has_bad_disk() || leader == nullptr ||
      leader->store->streams()->summary().rules < proto::k_cluster_version_history)
    return;
  const record_offset end = cluster_.log.end();
  cluster_.run_until("waits for erasure", [&] {
    return (erased_to_ >= end || cluster_.flags.in_effect().erase_within_ms == 0) &&
           cluster_.is_at_rest();
  });
}

}  // namespace cairn::sim
