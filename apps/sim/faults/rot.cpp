#include "apps/sim/faults/rot.hpp"

#include "apps/sim/model/records.hpp"
#include "storage/files/second_copy.hpp"

namespace cairn::sim {
namespace {

bool is_rotten(const node& n, log_index entry) {
  return std::ranges::count(n.rot, entry, &rotten_bit::entry) > 0;
}

}  // namespace

bool damage_entry(node& n, log_index wanted, testing::sim_random& random) {
  const auto scrubber = n.store->log().scrubber();
  auto scrub = scrubber.check(wanted);
  if (!scrub) return false;
  while (!scrub->step(k_mib_bytes)) {
  }
  // If the segment is already damaged, the check does not list every entry.
  if (!scrub->damage().empty()) return false;
  const auto& segment = *scrub->where();
  const std::uint64_t number = wanted.since(segment.header.base_index);
  if (number >= scrub->entries().size()) return false;
  const auto entries = std::span(scrub->entries()).subspan(number);
  const std::uint64_t begin = entries[0].position;
  // In the header or in the payload; never in the padding, which is not checked.
  const bool has_payload = entries.size() > 1 && entries[1].position > begin + 80;
  const std::uint64_t size = storage::k_frame_header_bytes + (has_payload ? 8 : 0);
  n.rot.push_back({wanted, segment.store_path, begin + random.below(size),
                   static_cast<unsigned>(random.below(8))});
  rotten_bit& bit = n.rot.back();
  if (bit.position >= begin + storage::k_frame_header_bytes &&
      forges_record(n.disk.bytes(bit.path), bit.position, bit.bit))
    bit.position = begin;
  n.disk.flip_bit(bit.path, bit.position, bit.bit);
  n.note("a bit rots: entry, position", wanted.value(), bit.position);
  return true;
}

bool forges_record(byte_span bytes, std::size_t at, unsigned bit) {
  constexpr std::uint64_t k_value_max = 1U << 20;  // no run writes that many records
  const auto values_in = [](byte_span some) {
    std::set<std::uint64_t> values;
    find_values(some, k_value_max, [&values](std::uint64_t value) { values.insert(value); });
    return values;
  };
  const std::size_t first = at - std::min(at, k_record_bytes_min);
  const byte_span around =
      bytes.first(std::min(bytes.size(), at + k_record_bytes_min)).subspan(first);
  std::vector<std::byte> damaged(std::from_range, around);
  damaged.at(at - first) ^= static_cast<std::byte>(1U << bit);
  return !std::ranges::includes(values_in(around), values_in(damaged));
}

void rot::draw(swarm& s, dice& d) {
  s.set(opt::rot_ms, d.sometimes(3, 50, 2000));
  s.set(opt::record_rot_ms, d.sometimes(3, 200, 3000));
  s.set(opt::file_rot_ms, d.sometimes(3, 50, 2000));
}

void rot::start() {
  every(opt::rot_ms, [this] { rot_entry(); });
  every(opt::record_rot_ms, [this] { rot_record(); });
  every(opt::file_rot_ms, [this] { rot_file(); });
}

void rot::configure(const node& /*n*/, node_config& config) const {
  config.repairs = has(opt::rot_ms);
  config.knows_peers |= has(opt::record_rot_ms);
}

bool rot::has_good_copy(log_index entry, const node& but) const {
  return std::ranges::any_of(cluster_.nodes, [&](const node& n) {
    return &n != &but && n.durable.find(entry) != nullptr && n.status.visible >= entry &&
           !is_rotten(n, entry);
  });
}

void rot::rot_entry() {
  node& n = any_node();
  if (!n.up() || n.is_paused) return;
  const auto scrubber = n.store->log().scrubber();
  if (scrubber.last_index().value() == 0) return;
  const log_index wanted(1 + random_.below(scrubber.last_index().value()));
  if (is_rotten(n, wanted) || !has_good_copy(wanted, n)) return;
  if (damage_entry(n, wanted, random_)) counts_.add("rot", "entries");
}

void rot::rot_record() {
  node& n = cluster_.nodes[0];
  if (!n.up()) return;
  const auto tables = n.store->streams()->tables();
  if (tables->files.empty()) return;
  const storage::run_file& table = *tables->files[random_.below(tables->files.size())];
  if (!table.info.cleaned || table.info.table_at() == 0 || !n.disk.exists(table.path)) return;
  const std::uint64_t size = std::min(table.info.table_at(), n.disk.bytes(table.path).size());
  if (size == 0) return;
  const std::uint64_t at = random_.below(size);
  const auto bit = static_cast<unsigned>(random_.below(8));
  if (has(opt::erase_ms) && forges_record(n.disk.bytes(table.path), at, bit)) return;
  n.disk.flip_bit(table.path, at, bit);
  n.rotten_records = true;
  counts_.add("rot", "records");
  n.note("a record rots: in the file from position, byte", table.begin, at);
}

void rot::settle() {
  // A node whose disk was full when it found the damage mends the table at its next attempt.
  const auto will_mend = [](const node& n) {
    return n.up() && n.rotten_tables && !n.rotten_records && !n.flipped && !n.is_removed &&
           !n.capacity_bytes && n.streams->counts().damaged_files > 0;
  };
  if (std::ranges::any_of(cluster_.nodes, will_mend)) {
    cluster_.run_until("waits until no table is damaged",
                       [&] { return std::ranges::none_of(cluster_.nodes, will_mend); });
  }
  node& n = cluster_.nodes[0];
  if (!n.rotten_records) return;
  cluster_.run_until("waits until no record is damaged",
                     [&n] { return n.up() && n.mend_tables(); });
  n.rotten_records = false;
}

// Spares files without a complete copy.
void rot::rot_file() {
  node& n = any_node();
  const actors::stream_files files(n.disk, k_log_directory);
  if (!n.up() || !n.disk.exists(files.path("manifest"))) return;
  const auto names = n.disk.names(files.directory());
  const std::string& name = names[random_.below(names.size())];
  const std::string path = files.path(name);
  const auto tables = n.store->streams()->tables();
  const auto table = std::ranges::find(tables->files, path, &storage::run_file::path);
  const bool is_table = table != tables->files.end();
  if (!is_table && name != "manifest" && !name.ends_with(".state") && !name.ends_with(".tables"))
    return;
  const std::uint64_t begin = is_table ? (*table)->info.table_at() : 0;
  const auto bytes = n.disk.bytes(path);
  const auto copy = n.disk.durable_bytes(storage::copy_path(path));
  // A copy that was just removed may still be in the durable directory.
  if (!n.disk.exists(storage::copy_path(path)) || !copy || copy->empty() ||
      bytes.size() < begin + copy->size() || (!is_table && bytes.size() != copy->size()) ||
      !std::ranges::equal(*copy, std::span(bytes).subspan(begin, copy->size())))
    return;
  const std::uint64_t at = begin + random_.below(bytes.size() - begin);
  const std::uint64_t how = random_.below(begin == 0 ? 4 : 3);
  if (how < 2) n.disk.flip_bit(path, at, static_cast<unsigned>(random_.below(8)));
  if (how == 2) n.disk.resize_file(path, at);
  if (how == 3) n.disk.erase_file(path);
  n.rotten_tables = n.rotten_tables || is_table;
  counts_.add("rot", "files");
  n.note("a file of the streams is damaged: how, byte", how, at);
}

}  // namespace cairn::sim
