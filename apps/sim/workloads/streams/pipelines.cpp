#include "apps/sim/workloads/streams/pipelines.hpp"

#include "apps/sim/model/records.hpp"

namespace cairn::sim {
namespace {

constexpr std::string_view k_pipelined_stream = "pipelined";
constexpr actors::client_token k_pipelining_client = 1006;
constexpr int k_burst_appends = 4;
constexpr std::uint64_t k_burst_ns = 20 * k_ns_per_ms;

}  // namespace

void pipelines::draw(swarm& s, dice& d) {
  s.set(opt::pipeline_ms, d.sometimes(4, 50, 300));
}

void pipelines::start() {
  every(opt::pipeline_ms, [this] { send_burst(any_node()); });
}

// This is when new appends could overtake those that are still with the old leader.
void pipelines::leadership_changed(node& n) {
  if (!cluster_.has_faults() || !n.port->has_writes_of(k_pipelining_client)) return;
  counts_.add("pipelines", "changes of leader");
  n.later(0, [this, &n] { append(n); });
}

void pipelines::send_burst(node& n) {
  for (int i = 0; i < k_burst_appends; ++i)
    n.later(random_.below(k_burst_ns), [this, &n] { append(n); });
}

void pipelines::append(node& n) {
  if (!cluster_.has_faults()) return;
  const std::uint64_t value = cluster_.next_value();
  const shared_bytes record = encode_records({value}, {});
  const proto::command c{k_pipelined_stream, proto::op::append{record.span(), 1}};
  append_item item = proto::encode_write({&c, 1});
  item.id = cluster_.next_id();
  item.deadline_ns = cluster_.now_ns() + k_ns_per_s;
  const auto done = [this, &n, value](const append_outcome& got) {
    // One that is refused when it is applied, as by a quota, has an entry all the same.
    if (got.code == errc::outcome_unknown || got.index != log_index{}) return;
    if (pending_.erase(value) == 0) n.fail(fmt::format("refuses the stored append {}", value));
  };
  if (!n.port->submit(k_pipelining_client, item, done)) return;
  pending_.emplace(value, connection{n.index, n.life});
  n.driver->drive_soon();
}

void pipelines::after_commit(const raft::entry& e) {
  if (e.kind != raft::entry_kind::data) return;
  std::vector<proto::command> write;
  for (byte_span rest = e.payload.span(); !rest.empty() && proto::next_write(rest, write);) {
    const auto* const body = write[0].as<proto::op::append>();
    if (body == nullptr || write[0].stream != k_pipelined_stream) continue;
    for (const std::uint64_t value : decode_records(body->records))
      check_stored(value);
  }
}

void pipelines::check_stored(std::uint64_t value) {
  const auto sent = pending_.extract(value);
  if (!sent) return cluster_.fail(fmt::format("append {} was refused or stored before", value));
  const std::uint64_t last = std::exchange(last_stored_[sent.mapped()], value);
  if (value < last)
    cluster_.fail(fmt::format("append {} has overtaken append {} of its connection", last, value));
  counts_.add("pipelines", "stored");
}

}  // namespace cairn::sim
