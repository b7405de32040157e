#include "apps/sim/cluster/cluster.hpp"

#include "proto/cluster_context.hpp"

namespace cairn::sim {
namespace {

std::uint32_t version_in(const shared_bytes& context, std::uint32_t otherwise) {
  return context.empty() ? otherwise : proto::decode_cluster_context(context.span())->version;
}

network_config network_of(const swarm& s) {
  return {.delay_min_ns = 1000 * s[opt::delay_min_us],
          .delay_jitter_ns = 1000 * s[opt::delay_jitter_us],
          .loss_percent = s[opt::loss_percent],
          .duplicate_percent = s[opt::duplicate_percent],
          .duplicate_delay_ns = k_ns_per_ms * s[opt::duplicate_delay_ms],
          .bytes_per_s = k_kib_bytes * s[opt::link_kib_per_s]};
}

cluster_settings usual_flags(const swarm& s) {
  return {.retention_ms = s[opt::retention_ms],
          .retention_bytes = s[opt::cap_segments] * s[opt::segment_bytes],
          .history_after_ms = s[opt::upload_ms],
          .erase_within_ms = s[opt::erase_ms],
          .undo_ms = s[opt::undo_ms]};
}

raft::persist_batch first_batch(std::uint64_t voters, const shared_bytes& context) {
  raft::configuration first;
  first.context = context;
  for (std::uint64_t number = 1; number <= voters; ++number)
    first.voters.emplace_back(number);
  raft::persist_batch batch;
  batch.ticket = raft::persist_ticket(1);
  batch.state = raft::hard_state{term_id(1), raft::k_nobody};
  batch.entries.push_back({.index = log_index(1),
                           .term = term_id(1),
                           .kind = raft::entry_kind::config,
                           .base_offset = {},
                           .timestamp_ms = k_epoch_ms,
                           .payload = raft::encode(first)});
  return batch;
}

}  // namespace

cluster::cluster(std::uint64_t seed, swarm chosen)
    : simulation(seed * 0x9e3779b97f4a7c15U + 1),
      options(std::move(chosen)),
      net(time, random.next(), options[opt::nodes], network_of(options),
          [this](const packet& p) { deliver(p); }),
      flags(usual_flags(options), options[opt::nodes], options[opt::standbys]) {
  const std::uint64_t skew_percent = options[opt::clock_skew_percent];
  for (std::uint64_t number = 1; number <= options[opt::nodes]; ++number) {
    node& added = nodes.emplace_back(*this, number, random.next());
    added.tick_ns = added.tick_ns / 100 * (100 + random.below(2 * skew_percent + 1) - skew_percent);
  }
  if (options[opt::upload_ms] != 0) bucket = std::make_shared<watched_bucket>(random.next());
}

void cluster::start() {
  CAIRN_CHECK(written.empty(), "the cluster has started already");
  const raft::persist_batch batch = first_batch(options[opt::voters], flags.context());
  version = version_in(flags.context(), version);
  written[{log_index(1), term_id(1)}] = batch.entries[0];
  for (node& n : nodes) {
    n.set_clocks();
    if (n.index < options[opt::voters]) {
      const auto store = n.open_store(n.disk);
      const status done = store ? (*store)->write(batch) : store.error();
      if (!done) return n.fail("cannot write the first entry: " + done.error().detail);
      n.durable.reload();
      n.sure_to = n.durable.last();
    }
    n.start();
  }
}

void cluster::stop_faults() {
  note("faults stop");
  has_faults_ = false;
  options.set(opt::disk_delay_us, std::min<std::uint64_t>(options[opt::disk_delay_us], 3000));
  options.set(opt::down_ms, 1);
  ++last_cut_;
  net.heal(true);
}

void cluster::revive() {
  for (node& n : nodes) {
    n.disk.clear_faults();
    n.disk.set_capacity_bytes(n.capacity_bytes);
    n.disk_free_ns = std::min(n.disk_free_ns, now_ns() + 6 * k_ns_per_s);
    n.resume();
    n.start();
  }
  links_changed();
}

node* cluster::leader() {
  node* found = nullptr;
  for (node& n : nodes) {
    if (n.leads() && (found == nullptr || n.status.term > found->status.term)) found = &n;
  }
  return found;
}

std::vector<node*> cluster::members_of(const node& one) {
  std::vector<node*> members;
  for (const raft::node_id id : one.replica->members().members())
    members.push_back(&at(id));
  return members;
}

bool cluster::has_converged() {
  const node* const leads = leader();
  if (leads == nullptr) return false;
  const raft::core& first = leads->replica->core();
  if (first.members().joint() || first.commit_index() != first.log().last_index()) return false;
  if (first.members().context.text() != flags.context().text()) return false;
  return std::ranges::all_of(members_of(*leads), [&](const node* n) {
    return n->ruined ||
           (n->up() && !n->driver->is_writing() && n->rot.empty() &&
            n->status.visible == first.commit_index() && n->status.leader == first.leader() &&
            n->replica->range().next == log.end() && n->streams->counts().unready.empty());
  });
}

void cluster::send(const node& from, raft::node_id to, wire::envelope_parts parts) {
  net.send({from.index, to.value() - 1, parts.kind, std::move(parts.head), std::move(parts.body),
            parts.lane});
}

void cluster::deliver(const packet& p) {
  node& to = nodes.at(p.to);
  if (p.kind == actors::peer_kind::append && to.up()) return to.driver->deliver_in_order(p);
  to.later(0, [&to, p] {
    using enum actors::peer_kind;
    if (p.kind == request || p.kind == answer) {
      if (to.repair) to.repair->deliver(p);
    } else if (p.kind == copy || p.kind == copy_answer) {
      to.upkeep->deliver(p);
    } else {
      to.driver->deliver(p);
    }
  });
}

void cluster::cut_off(const node& one) {
  for (const node& other : nodes) {
    net.cut(one.index, other.index);
    net.cut(other.index, one.index);
  }
}

void cluster::links_changed() {
  for (node& n : nodes)
    n.later(k_ns_per_ms * (1 + random.below(has_faults_ ? 1500 : 100)),
            [&n] { n.driver->see_links(); });
}

void cluster::heal_after(std::uint64_t delay_ns) {
  after(delay_ns, [this, cut = ++last_cut_] {
    if (cut != last_cut_) return;
    note("the network heals");
    net.heal(false);
    links_changed();
  });
}

append_outcome cluster::write(node& to, const proto::command& c) {
  CAIRN_CHECK(to.up(), "node {} is down", to.id.value());
  const auto got = std::make_shared<std::optional<append_outcome>>();
  to.consumers->write(c, [got](append_outcome outcome) { *got = std::move(outcome); });
  run_until("waits for a write", [&] { return got->has_value(); });
  return got->value_or(append_outcome{.code = errc::outcome_unknown});
}

actors::read_outcome cluster::read(node& from, read_request request) {
  CAIRN_CHECK(from.up(), "node {} is down", from.id.value());
  const auto got = std::make_shared<actors::read_outcome>();
  got->code = errc::would_block;  // no read ends with that
  from.consumers->read(std::move(request),
                       [got](actors::read_outcome outcome) { *got = std::move(outcome); });
  run_until("waits for a read", [&] { return got->code != errc::would_block; });
  return *got;
}

void cluster::follow_commits() {
  while (records.applied() < log.committed()) {
    const raft::entry& e = entry(records.applied().next());
    if (e.kind == raft::entry_kind::config) {
      const raft::configuration config = *raft::decode_configuration(e.payload);
      version = version_in(config.context, version);
      for (node& n : nodes) {
        n.has_joined |= config.contains(n.id);
        n.is_removed = n.has_joined && !config.contains(n.id);
      }
    }
    flags.apply(e);
    tell(&observer::before_commit, e);
    apply_to_model(e);
    CAIRN_CHECK(records.applied() == e.index, "the model has not applied {}", e.index.value());
    tell(&observer::after_commit, e);
  }
}

}  // namespace cairn::sim
