#include "apps/sim/workloads/streams/durable_clients.hpp"

#include "actors/state/stream_state.hpp"
#include "apps/sim/model/records.hpp"

namespace cairn::sim {
namespace {

/// 0: there is no such stream.
std::uint64_t id_in(const model& all, std::string_view name) {
  const auto found = all.ids().find(std::string(name));
  return found == all.ids().end() ? 0 : found->second;
}

/// Mostly the next number; otherwise a duplicate, a gap or another epoch.
proto::append_identity producer_for(const model::stream& s, testing::sim_random& random) {
  auto who = s.producer.value_or(proto::identity_of_producer("durable", 0, 0));
  if (s.producer) ++who.seq;
  if (random.one_in(3)) who.seq = random.below(who.seq + 2);
  if (random.one_in(4)) who.epoch = random.below(who.epoch + 2);
  return who;
}

}  // namespace

void durable_clients::draw(swarm& s, dice& d) {
  s.set(opt::durable_ms, d.sometimes(5, 20, 200));
}

void durable_clients::act() {
  const auto any_name = [this] { return k_durable_names[random_.below(k_durable_names.size())]; };
  proto::command c{.stream = any_name()};
  const model::stream* const known = model_.find(id_in(model_, c.stream));
  if (random_.one_in(5)) {
    c.what = random_.coin() ? proto::operation(proto::op::renew{}) : proto::op::remove{};
    if (c.is<proto::op::remove>() && random_.coin()) c.durable.emplace();
    return send(c);
  }
  const shared_bytes records = encode_records({cluster_.next_value()}, {});
  const std::string seq = std::to_string(cluster_.last_value() + random_.below(50));
  proto::durable_write& write = c.durable.emplace();
  write.creates = (known == nullptr) != random_.one_in(10);
  write.closes = random_.one_in(15);
  write.content_type = random_.one_in(10) ? "image/png" : "application/octet-stream";
  if (!(write.creates || write.closes) || random_.coin())
    c.what = proto::op::append{records.span(), 1};
  if (write.creates) {
    if (random_.coin()) write.fork.source_id = id_in(model_, any_name());
    if (random_.coin()) {
      write.expiry.ttl_s = random_.below(3);
    } else if (random_.coin()) {
      write.expiry.at_ms = model_.find(1)->active_ms + 2000;
    }
  } else if (c.body().count > 0 && random_.one_in(6)) {
    c.durable.reset();  // through Cairn's own API
    c.may_create = false;
  } else {
    if (random_.one_in(3)) write.seq = seq;
    c.identity = known != nullptr && random_.coin()
                     ? producer_for(*known, random_)
                     : proto::identity_of_key(fmt::format("durable {}", cluster_.last_value()));
  }
  send(c);
  if (c.durable && random_.one_in(3)) send(c);  // a retry
}

// These streams live briefly, so the comparison at the end would miss most of them.
void durable_clients::stepped(node& n, const raft::core_status& /*before*/) {
  n.store->streams()->with_state([&](const actors::stream_state& state, const auto&) {
    if (state.applied().entry.index != model_.applied()) return;
    for (const std::string_view name : k_durable_names) {
      const auto* const is = state.find(name);
      const model::stream* const expected = model_.find(id_in(model_, name));
      const bool same = is == nullptr
                            ? expected == nullptr && state.is_held(name) == model_.is_held(name)
                            : is->id == id_in(model_, name) && is->durable &&
                                  is->next_offset == expected->records.size() &&
                                  is->durable->closed == expected->durable.closed;
      if (!same) return n.fail(fmt::format("stream {} differs from the model", name));
    }
  });
}

}  // namespace cairn::sim
