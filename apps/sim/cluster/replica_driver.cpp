#include "apps/sim/cluster/replica_driver.hpp"

#include "actors/replica/promotion.hpp"
#include "actors/wire/append_codec.hpp"
#include "actors/wire/raft_codec.hpp"
#include "apps/sim/cluster/cluster.hpp"
#include "apps/sim/cluster/raft_checks.hpp"

namespace cairn::sim {

replica_driver::replica_driver(node& of) : node_(of), links_(of.owner.nodes.size(), false) {
  tick();
}

void replica_driver::tick() {
  const std::uint64_t tick_ns = node_.tick_ns;
  node_.later(tick_ns - tick_ns / 20 + node_.owner.random.below(tick_ns / 10), [this] {
    node_.replica->tick();
    drive_soon();
    tick();
  });
}

void replica_driver::drive_soon() {
  if (std::exchange(is_due_, true)) return;
  node_.later(node_.owner.random.below(node_.owner.options[opt::mailbox_us] * 1000), [this] {
    is_due_ = false;
    drive();
  });
}

void replica_driver::drive() {
  cluster& all = node_.owner;
  actors::replica_effects out = node_.replica->take();
  if (out.publish) {
    const auto shown = node_.store->publisher().publish(out.publish_last);
    if (!shown) return node_.fail("cannot publish: " + shown.error().detail);
    if (*shown != *out.publish) return node_.fail("storage and replica disagree on an offset");
  }
  if (out.persist) {
    for (const raft::entry& e : out.persist->entries)
      all.written.try_emplace({e.index, e.term}, e);
  }
  observe();
  if (!all.ok()) return;
  if (out.lead) {
    node_.note("leadership: role, term, leader", static_cast<std::uint64_t>(out.lead->as),
               out.lead->term.value(), out.lead->leader.value());
  }
  if (out.lead || out.members_changed) follow_members();
  send_messages(out.messages);
  send_appends(out);
  use_disk(out);
  node_.port->take(out.outcomes, out.barriers);
  if (!out.tasks.empty()) node_.consumers->tasks.run(out.tasks);
  node_.reads->drive(!out.advanced.empty());
  // A copied state is visible before the replica knows of it.
  if (node_.store->streams()->summary().applied.next_position <= node_.replica->range().next)
    all.tell(&observer::reads_woken, node_);
  node_.port->take(out.requests);
  take_notices(out.notices);
}

void replica_driver::observe() {
  cluster& all = node_.owner;
  raft::core_status now = node_.replica->core().status();
  node_.fail(check_step(node_, now));
  if (!all.ok()) return;
  all.follow_commits();
  if (node_.store->streams()->summary().applied.entry.index > all.log.committed())
    node_.fail("has applied an uncommitted entry");
  if (!all.ok()) return;
  const raft::core_status before = std::exchange(node_.status, std::move(now));
  if (is_elected(before, node_.status)) node_.note("is elected: term", node_.status.term.value());
  all.tell(&observer::stepped, node_, before);
}

void replica_driver::follow_members() {
  node_.owner.tell(&observer::leadership_changed, node_);
  std::vector<raft::node_id> members = node_.replica->members().members();
  node_.streams->set_members(node_.id, members, actors::standbys_of(node_.replica->members()));
  std::erase(members, node_.id);
  if (node_.started_with.knows_peers && !node_.repair) node_.streams->set_peers(members);
}

void replica_driver::send_messages(const std::vector<raft::message>& messages) {
  std::map<raft::node_id, std::vector<raft::message>> by_receiver;
  for (const raft::message& m : messages) {
    node_.fail(check_shown(node_, m));
    by_receiver[m.to].push_back(m);
  }
  for (const auto& [to, batch] : by_receiver) {
    for (wire::envelope_parts& parts : wire::encode_raft(batch)) {
      node_.note("sends raft: to, messages, bytes", to.value(), batch.size(),
                 parts.head.size() + parts.body.size());
      node_.owner.send(node_, to, std::move(parts));
    }
  }
}

void replica_driver::send_appends(const actors::replica_effects& out) {
  cluster& all = node_.owner;
  for (const actors::outgoing_appends& sent : out.appends) {
    const node& to = all.at(sent.to);
    const bool is_linked = to.up() && all.net.connected(node_.index, to.index);
    node_.note("forwards: to, batch, linked", sent.to.value(), sent.appends.batch, is_linked);
    if (!is_linked && all.random.coin()) {
      node_.replica->appends_dropped(sent.to, sent.appends.batch);
      drive_soon();
    } else {
      all.send(node_, sent.to, wire::encode_appends(sent.appends));
    }
  }
  for (const actors::outgoing_outcomes& sent : out.remote_outcomes) {
    for (wire::envelope_parts& parts : wire::encode_outcomes(sent.outcomes))
      all.send(node_, sent.to, std::move(parts));
  }
}

void replica_driver::use_disk(actors::replica_effects& out) {
  if (out.persist) persist(std::move(out.persist));
  if (std::exchange(take_at_ns_, out.take_at_ns) != out.take_at_ns && out.take_at_ns)
    node_.later(node_.owner.time_to(*out.take_at_ns), [this] { drive_soon(); });
  if (out.copy) node_.streams->catch_up(*out.copy);
  if (out.copy || out.checkpoint_due) node_.upkeep->drive_after(0);
  if (out.reserve) {
    node_.disk_job([this, wanted = *out.reserve] {
      actors::log_store& store = *node_.store;
      const status room = store.reserve(wanted.bytes, wanted.use);
      node_.replica->room_reserved(
          room.code(), room ? "" : room.error().detail,
          {store.room_bytes(), store.room_frames(), store.short_of_room()});
      if (store.fenced()) return node_.crash();
      drive_soon();
    });
  }
  for (const raft::load_request& want : out.loads) {
    node_.disk_job([this, want] {
      auto entries = node_.store->load(want.first, want.last, want.bytes_max);
      if (!entries) entries = std::vector<raft::entry>{};
      node_.replica->loaded(want.peer, want.request, std::move(*entries));
      drive_soon();
    });
  }
}

void replica_driver::persist(std::shared_ptr<const raft::persist_batch> batch) {
  if (writing_) return node_.fail("two writes at a time");
  writing_ = batch;
  std::uint64_t bytes = 0;
  for (const raft::entry& e : batch->entries)
    bytes += e.size_bytes();
  const auto write = [this, batch = std::move(batch)] {
    actors::log_store& store = *node_.store;
    const status done = store.write(*batch);
    node_.note("persisted: ticket, entries, code", batch->ticket.value(), batch->entries.size(),
               static_cast<std::uint64_t>(done.code()));
    const bool has_failed = !done && done.code() != errc::disk_full;
    unfinished_ = done.code() == errc::disk_full ? batch : nullptr;
    if (!has_failed) writing_.reset();  // else any part of it may be on the disk
    if (done) node_.fail(check_persisted(node_, *batch));
    if (done) node_.owner.tell(&observer::persisted, node_, *batch);
    node_.replica->persisted(batch->ticket, done.code(), done ? "" : done.error().detail,
                             {store.room_bytes(), store.room_frames(), store.short_of_room()});
    drive();
    if (!has_failed || !node_.owner.ok()) return;
    node_.note("ends: the disk failed");
    node_.crash();
  };
  node_.disk_job(write, bytes);
}

void replica_driver::break_off() {
  node_.sure_to = node_.durable.last();
  if (const auto& begun = writing_ ? writing_ : unfinished_) {
    if (begun->install) node_.sure_to = log_index(0);
    if (begun->truncate_from)
      node_.sure_to = std::min(node_.sure_to, raft::prior(*begun->truncate_from));
  }
  testing::sim_random& random = node_.owner.random;
  if (!writing_ || !random.coin() || node_.store->fenced()) return;
  node_.disk.stop_at(node_.disk.operations() + 1 + random.below(6));
  static_cast<void>(node_.store->write(*writing_));
}

void replica_driver::trim(const actors::trim_log& unused) {
  const auto trimmed = node_.store->trim(unused);
  if (node_.store->fenced()) return node_.crash();
  if (!trimmed) return;
  node_.note("trims: up to entry, lowest offset", trimmed->start.index.value(),
             trimmed->lowest.value());
  node_.replica->log_trimmed(trimmed->start.index, trimmed->start_offset);
  drive_soon();
}

void replica_driver::take_notices(const std::vector<raft::notice>& notices) const {
  for (const raft::notice& n : notices) {
    node_.note(n.detail.empty() ? "notice: kind" : n.detail, static_cast<std::uint64_t>(n.kind),
               n.node.value());
    const bool is_alarm = n.kind == raft::notice_kind::message_refused ||
                          n.kind == raft::notice_kind::entries_lost ||
                          n.kind == raft::notice_kind::history_differs;
    if (is_alarm) node_.fail(fmt::format("notice about {}: {}", n.node.value(), n.detail));
  }
}

void replica_driver::deliver(const packet& p) {
  if (const status taken = receive(p); !taken)
    return node_.fail("an envelope does not decode: " + taken.error().detail);
  drive_soon();
}

void replica_driver::deliver_in_order(const packet& p) {
  unread_.push_back(p);
  node_.later(0, [this] {
    const packet first = std::move(unread_.front());
    unread_.pop_front();
    deliver(first);
  });
}

status replica_driver::receive(const packet& p) {
  const raft::node_id from(p.from + 1);
  if (p.kind == actors::peer_kind::raft) {
    auto batch = wire::decode_raft(p.head, p.body);
    if (!batch) return batch.error();
    for (raft::message& message : batch->messages)
      node_.replica->receive(from, std::move(message));
  } else if (p.kind == actors::peer_kind::append) {
    auto appends = wire::decode_appends(p.head, p.body);
    if (!appends) return appends.error();
    node_.replica->receive(from, std::move(*appends));
  } else {
    const auto outcomes = wire::decode_outcomes(p.head, p.body);
    if (!outcomes) return outcomes.error();
    node_.replica->receive(from, *outcomes);
  }
  return {};
}

void replica_driver::see_links() {
  const network& net = node_.owner.net;
  for (const node& other : node_.owner.nodes) {
    const bool is_up = other.up() && net.connected(node_.index, other.index) &&
                       net.connected(other.index, node_.index);
    if (&other == &node_ || links_[other.index] == is_up) continue;
    links_[other.index] = is_up;
    node_.replica->link_changed(other.id, is_up);
  }
  drive_soon();
}

}  // namespace cairn::sim
