#include "apps/sim/faults/disk_faults.hpp"

#include "storage/files/paths.hpp"
#include "storage/segment/store_header.hpp"

namespace cairn::sim {

void disk_faults::draw(swarm& s, dice& d) {
  s.set(opt::sync_error_ms, d.sometimes(4, 2000, 10'000));
  s.set(opt::disk_full_ms, d.sometimes(5, 3000, 10'000));
  s.set(opt::disk_hang_ms, d.sometimes(4, 2000, 10'000));
  s.set(opt::bit_flip_ms, d.sometimes(5, 3000, 10'000));
}

void disk_faults::start() {
  every(opt::sync_error_ms, [this] { fail_once(); });
  every(opt::disk_full_ms, [this] { fill(); });
  every(opt::disk_hang_ms, [this] { hang(); });
  every(opt::bit_flip_ms, [this] { flip_bit(); });
}

void disk_faults::fail_once() {
  node& n = any_node();
  const bool is_sync = random_.coin();
  n.note(is_sync ? "its next sync fails" : "its next write fails");
  n.disk.fail(is_sync ? testing::sim_op::sync_data : testing::sim_op::write, 1 + random_.below(3),
              errc::io_error);
}

void disk_faults::fill() {
  node& n = random_.coin() ? leader_or_any() : any_node();
  n.note("its disk is full");
  n.disk.set_capacity_bytes(
      std::min(n.capacity_bytes.value_or(UINT64_MAX), n.disk.used_bytes() + random_.below(20'000)));
  cluster_.after(k_ns_per_ms * (200 + random_.below(8000)), [&n] {
    n.note("its disk has space again");
    n.disk.set_capacity_bytes(n.capacity_bytes);
  });
}

void disk_faults::hang() {
  node& n = random_.coin() ? leader_or_any() : any_node();
  const std::uint64_t hang_ms = 100 + random_.below(5000);
  n.note("its disk hangs: ms", hang_ms);
  n.disk_free_ns = std::max(n.disk_free_ns, cluster_.now_ns()) + hang_ms * k_ns_per_ms;
}

// Damages only committed entries, and only on a minority of the voters. So no entry may be lost,
// and readers must never see wrong data.
void disk_faults::flip_bit() {
  const auto down = std::ranges::find_if(cluster_.nodes, [](const node& n) {
    return !n.up() && !n.flipped && n.durable.entries().size() > 2;
  });
  const auto flipped = std::ranges::count_if(cluster_.nodes, &node::flipped);
  if (down == cluster_.nodes.end() ||
      std::cmp_greater_equal(flipped, (options_[opt::voters] - 1) / 2))
    return;
  node& n = *down;
  const entry_facts& first = n.durable.entries().front();
  if (first.index > cluster_.log.committed()) return;
  const bool in_store = random_.coin();
  const std::string path = storage::join_path(
      k_log_directory, storage::segment_file_name(first.index, in_store ? storage::k_store_suffix
                                                                        : storage::k_index_suffix));
  if (!n.disk.exists(path)) return;
  const std::uint64_t end = std::min<std::uint64_t>(
      n.disk.bytes(path).size(),
      in_store ? storage::k_store_header_bytes + storage::k_frame_header_bytes : 16);
  if (end == 0) return;
  const std::uint64_t position = random_.below(end);
  n.disk.flip_bit(path, position, static_cast<unsigned>(random_.below(8)));
  n.flipped = true;
  n.note("a bit flips: byte", position);
}

}  // namespace cairn::sim
