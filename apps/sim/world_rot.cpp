// Injects bit rot on several running nodes, which repair it from other replicas. Also
// damages the files of the streams, which each node must mend alone.

#include "actors/wire/repair_codec.hpp"
#include "apps/sim/world.hpp"
#include "storage/files/second_copy.hpp"

#include <algorithm>

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_look_ns = 200 * k_ns_per_ms;
constexpr actors::repair_config k_repair{.scrub_interval_ns = 5 * k_ns_per_s,
                                         .answer_timeout_ns = k_ns_per_s,
                                         .retry_ns = 2 * k_ns_per_s};

}  // namespace

bool world::has_good_copy(log_index entry, std::uint64_t but) const {
  for (std::uint64_t i = 0; i < machines_.size(); ++i) {
    const machine& m = *machines_[i];
    if (i == but || m.durable.find(entry) == nullptr || m.status.visible < entry) continue;
    if (std::ranges::none_of(m.rot, [&](const auto& bit) { return bit.entry == entry; })) {
      return true;
    }
  }
  return false;
}

void world::rot() {
  const std::uint64_t index = any_machine();
  machine& m = *machines_[index];
  if (!m.up() || m.paused || !m.repair) return;
  const auto scrubber = m.store->log().scrubber();
  if (scrubber.last_index().value() == 0) return;
  const log_index wanted(1 + random_.below(scrubber.last_index().value()));
  const bool rotten = std::ranges::any_of(m.rot, [&](const auto& b) { return b.entry == wanted; });
  if (rotten || !has_good_copy(wanted, index)) return;
  auto check = scrubber.check(wanted);
  if (!check) return;
  while (!check->step(k_mib_bytes)) {
  }
  // If the segment is already damaged, the check does not list every entry.
  if (!check->damage().empty()) return;
  const auto& part = *check->where();
  const std::uint64_t number = wanted.since(part.header.base_index);
  if (number >= check->entries().size()) return;
  const auto entries = std::span(check->entries()).subspan(number);
  const std::uint64_t begin = entries[0].position;
  // In the header or in the payload; never in the padding, which is not checked.
  const bool payload = entries.size() > 1 && entries[1].position > begin + 80;
  const std::uint64_t size = storage::k_frame_header_bytes + (payload ? 8 : 0);
  m.rot.push_back({wanted, part.store_path, begin + random_.below(size),
                   static_cast<unsigned>(random_.below(8))});
  const rotten_bit& bit = m.rot.back();
  m.disk.flip_bit(bit.path, bit.position, bit.bit);
  note(index, "a bit rots: entry, position", wanted.value(), bit.position);
}

// Spares the records of cleaned segments, and files without a complete copy.
void world::rot_file() {
  const std::uint64_t index = any_machine();
  machine& m = *machines_[index];
  const actors::stream_files files(m.disk, k_log_directory);
  if (!m.up() || !m.disk.exists(files.path("manifest"))) return;
  const auto names = m.disk.names(files.directory());
  const std::string& name = names[random_.below(names.size())];
  const std::string path = files.path(name);
  const auto tables = m.store->streams()->tables();
  const auto table = std::ranges::find(tables->files, path, &storage::run_file::path);
  const bool is_table = table != tables->files.end();
  if (!is_table && name != "manifest" && !name.ends_with(".state") && !name.ends_with(".tables"))
    return;
  const std::uint64_t start = is_table ? (*table)->info.table_at() : 0;
  const auto bytes = m.disk.bytes(path);
  const auto copy = m.disk.durable_bytes(storage::copy_path(path));
  // A copy that was just removed may still be in the durable directory.
  if (!m.disk.exists(storage::copy_path(path)) || !copy || copy->empty() ||
      bytes.size() < start + copy->size() || (!is_table && bytes.size() != copy->size()) ||
      !std::ranges::equal(*copy, std::span(bytes).subspan(start, copy->size())))
    return;
  const std::uint64_t at = start + random_.below(bytes.size() - start);
  const std::uint64_t how = random_.below(start == 0 ? 4 : 3);
  if (how < 2) m.disk.flip_bit(path, at, static_cast<unsigned>(random_.below(8)));
  if (how == 2) m.disk.resize_file(path, at);
  if (how == 3) m.disk.erase_file(path);
  m.rotten_tables = m.rotten_tables || is_table;
  note(index, "a file of the streams is damaged: how, byte", how, at);
}

// What the next read of each table would cause.
void world::mend_tables(machine& m) {
  if (!m.rotten_tables) return;
  const auto tables = m.store->streams()->tables();
  for (const auto& table : tables->files)
    static_cast<void>(m.streams->repair(record_offset(table->begin)));
}

void world::flip_rot(machine& m) {
  for (const rotten_bit& bit : m.rot) {
    if (m.disk.exists(bit.path)) m.disk.flip_bit(bit.path, bit.position, bit.bit);
  }
}

void world::begin_repair(std::uint64_t index) {
  if (swarm_.rot_ms == 0) return;
  machine& m = *machines_[index];
  m.repair = std::make_unique<actors::log_repair>(m.store->log().scrubber(), k_repair, index);
  std::vector<raft::node_id> others;
  for (const auto& other : machines_) {
    if (other->node != m.node) others.push_back(other->node);
  }
  m.streams->set_peers(others);
  m.repair->set_peers(std::move(others));
  repair_later(index);
}

void world::repair_later(std::uint64_t index) {
  // Runs when work is due, like the RepairActor, and periodically for damage found by reads.
  const std::uint64_t now_ns = time_.now_ns();
  const auto due_ns =
      std::clamp(machines_[index]->repair->due_ns(), now_ns + k_ns_per_ms, now_ns + k_look_ns);
  on_machine(index, due_ns - now_ns, [this, index](machine&) {
    drive_repair(index);
    repair_later(index);
  });
}

void world::drive_repair(std::uint64_t index) {
  machine& m = *machines_[index];
  m.repair->set_time(m.disk.monotonic_ns());
  // Leading segments without records are removed even without retention.
  std::erase_if(m.rot, [&m](const rotten_bit& bit) { return !m.disk.exists(bit.path); });
  m.repair->look();
  while (m.repair->work()) {
  }
  const actors::repair_effects out = m.repair->take();
  for (const actors::repair_event& event : out.events) {
    note(index, "repair: step, entry, entries", static_cast<std::uint64_t>(event.what),
         event.first_index.value(), event.entries);
    if (event.what != actors::repair_event::kind::repaired) continue;
    std::erase_if(m.rot, [&](const rotten_bit& bit) {
      return bit.entry >= event.first_index && bit.entry < event.first_index.plus(event.entries);
    });
  }
  for (const record_offset position : out.lost)
    m.streams->clean_past(position);
  for (const auto& [to, request] : out.requests) {
    wire::envelope_parts parts = wire::encode_repair(request);
    net_.send({index, to.value() - 1, parts.kind, std::move(parts.head), std::move(parts.body)});
  }
}

void world::deliver_repair(const packet& p, machine& m) {
  if (!m.repair) return;
  if (p.kind == actors::peer_kind::request) {
    const auto request = wire::decode_repair(p.head, p.body);
    if (!request) return fail(p.to, "a repair request does not decode: " + request.error().detail);
    auto parts = wire::encode_repair_answer(actors::answer_repair(*m.store->reader(), *request));
    return net_.send({p.to, p.from, parts.kind, std::move(parts.head), std::move(parts.body)});
  }
  const auto answer = wire::decode_repair_answer(p.head, p.body);
  if (!answer) return fail(p.to, "a repair answer does not decode: " + answer.error().detail);
  m.repair->set_time(m.disk.monotonic_ns());
  m.repair->receive(raft::node_id(p.from + 1), *answer);
  drive_repair(p.to);
}

}  // namespace cairn::sim
