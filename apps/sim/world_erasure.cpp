// Erasure. When a node says that the cluster has erased up to a position, the world searches the
// members' disks for the records that the model knew to be dead before it.
#include "apps/sim/workloads/undo/undo_operator.hpp"
#include "apps/sim/world.hpp"
#include "storage/files/paths.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_deaths_look_ns = 300 * k_ns_per_ms;

/// Calls `found` for whatever looks like a record of records.hpp. It knows no file format. Values
/// whose filler is zero are left out, because they look like other numbers.
template <class Found>
void find_values(byte_span bytes, std::uint64_t value_max, Found found) {
  constexpr std::uint64_t k_every_byte = 0x0101'0101'0101'0101;
  for (std::size_t at = 0; at + 16 <= bytes.size(); ++at) {
    const auto filler = static_cast<std::uint64_t>(bytes[at]);
    if (load_le<std::uint64_t>(bytes.data() + at + 8) != filler * k_every_byte) continue;
    const auto value = load_le<std::uint64_t>(bytes.data() + at);
    if (value == filler * k_every_byte) {
      at += 8;  // no value consists of equal bytes
    } else if (filler != 0 && value <= value_max) {
      found(value);
    }
  }
}

/// The bytes of all files by their paths, and the records of compressed segments.
std::vector<std::pair<std::string, shared_bytes>> contents_of(machine& m) {
  const actors::stream_files files(m.disk, k_log_directory);
  std::vector<std::pair<std::string, shared_bytes>> all;
  for (const std::string& directory : {k_log_directory, files.directory()}) {
    for (const std::string& name : m.disk.names(directory)) {
      const std::string path = storage::join_path(directory, name);
      if (path != files.directory())
        all.emplace_back(path, shared_bytes::copy_of(m.disk.written_bytes(path)));
    }
  }
  if (!m.up()) return all;
  const auto tables = m.store->streams()->tables();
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

void world::watch_deaths() {
  if (swarm_.erase_ms == 0) return;
  if (const log_index last = model_.applied(); last != log_index{}) {
    const record_offset end = written_.at({last, truth_.term_of(last)}).next_offset();
    std::vector<bool> is_news(last_value_ + 1, true);  // neither live nor known to be dead
    for (const auto& [id, s] : model_.streams()) {
      for (const model_record& record : std::span(s.records).subspan(s.lowest)) {
        if (!s.fates.is_dead(record.offset)) is_news[record.value] = false;
      }
    }
    for (const auto& [value, position] : deaths_)
      is_news[value] = false;
    for (std::uint64_t value = 1; value <= last_value_; ++value) {
      if (is_news[value] && model_.find_value(value) != nullptr) deaths_.try_emplace(value, end);
    }
  }
  time_.after(k_deaths_look_ns, [this] { watch_deaths(); });
}

// Only the first node to name a position is checked. Later ones may have other members by then.
void world::check_erased(std::uint64_t index, record_offset erased_to) {
  if (erased_to <= erased_to_) return;
  const record_offset checked_to = std::exchange(erased_to_, erased_to);
  note(index, "all have erased: position", erased_to.value());
  if (undos_) undos_->check_erased(erased_to);
  std::map<std::uint64_t, record_offset> dead;
  for (const auto& [value, position] : deaths_) {
    if (position >= checked_to && position < erased_to) dead.emplace(value, position);
  }
  if (dead.empty()) return;
  for (const auto& [entry, e] : written_) {  // a client may have sent it again after its death
    if (e.next_offset() <= checked_to) continue;
    find_values(e.payload.span(), last_value_, [&dead, end = e.next_offset()](std::uint64_t value) {
      if (const auto found = dead.find(value); found != dead.end() && found->second < end)
        dead.erase(found);
    });
  }
  for (const raft::node_id node : machines_[index]->replica->members().members()) {
    // It is being added again with its old disk, and the position may be from a node that does not
    // know that yet.
    if (machines_[node.value() - 1]->is_removed) continue;
    for (const auto& [path, bytes] : contents_of(*machines_[node.value() - 1])) {
      find_values(bytes.span(), last_value_, [&, &name = path](std::uint64_t value) {
        if (!dead.contains(value)) return;
        fail(index, fmt::format("says that all is erased below position {}, but node {} has the "
                                "dead record {} in {}",
                                erased_to.value(), node.value(), value, name));
      });
    }
  }
  if (bucket_) check_erased_packs(index, dead);
}

// A PUT that arrives after the deletion of its object is removed only by the second deletion.
void world::check_erased_packs(std::uint64_t index,
                               const std::map<std::uint64_t, record_offset>& dead) {
  for (const auto& [token, pack] : bucket_->packs()) {
    std::string place;
    if (!swarm_.late_changes && bucket_->objects().find(pack.name) != nullptr) place = "the bucket";
    for (const raft::node_id node : machines_[index]->replica->members().members()) {
      const auto names = machines_[node.value() - 1]->disk.names(k_log_directory + "/streams");
      const std::string start = fmt::format("{:016x}-", token);
      if (std::ranges::any_of(names, [&](const auto& name) { return name.starts_with(start); }))
        place = fmt::format("the cache of node {}", node.value());
    }
    for (const shared_bytes& records : place.empty() ? std::vector<shared_bytes>() : pack.records) {
      find_values(records.span(), last_value_, [&, &name = pack.name](std::uint64_t value) {
        if (!dead.contains(value)) return;
        fail(index, fmt::format("says that all is erased, but {} has the dead record {} in {}",
                                place, value, name));
      });
    }
  }
}

// A damaged file or a small disk may hold erasure up for good, and so do the old rules.
void world::wait_for_erasure() {
  const bool sick = std::ranges::any_of(
      machines_, [](const auto& m) { return m->flipped || m->rotten_tables || m->capacity_bytes; });
  const auto leads = leader();
  if (swarm_.erase_ms == 0 || sick || !leads ||
      machines_[*leads]->store->streams()->summary().rules < proto::k_cluster_version_history)
    return;
  const record_offset end = truth_.end();
  run_until("waits for erasure", [&] {
    return (erased_to_ >= end || flags_.in_effect().erase_within_ms == 0) && calls_.empty() &&
           converged();
  });
}

}  // namespace cairn::sim
