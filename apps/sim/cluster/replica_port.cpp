#include "apps/sim/cluster/replica_port.hpp"

#include "apps/sim/cluster/cluster.hpp"

namespace cairn::sim {

replica_port::replica_port(node& of)
    : node_(of),
      rules_(
          {.id = std::to_string(of.id.value()), .flags = actors::flags_of(of.started_with.store)},
          [&all = of.owner] { return all.version; }) {}

status replica_port::submit(actors::client_token client, const append_item& sent, write_done done) {
  std::vector<proto::command> parts;
  byte_span rest = sent.payload.span();
  const bool parsed = proto::next_write(rest, parts);
  CAIRN_CHECK(parsed && rest.empty(), "a simulated client has sent a malformed write");
  auto item = rules_.prepare_write(parts, node_.store->streams().get());
  if (!item) return item.error();
  item->id = sent.id;
  item->deadline_ns = sent.deadline_ns;
  item->queue = client;
  append(client, *std::move(item), std::move(done));
  return {};
}

void replica_port::append(actors::client_token client, append_item item, write_done done) {
  writes_.emplace(key{client, item.id}, std::move(done));
  node_.replica->append(client, {std::move(item)});
}

void replica_port::barrier(actors::client_token client, request_id id, std::uint64_t deadline_ns,
                           barrier_done done) {
  barriers_.emplace(key{client, id}, std::move(done));
  node_.replica->barrier(client, id, deadline_ns);
}

bool replica_port::has_writes_of(actors::client_token client) const {
  const auto first = writes_.lower_bound({client, 0});
  return first != writes_.end() && first->first.first == client;
}

void replica_port::take(std::span<const actors::client_outcomes> writes,
                        std::span<const actors::barrier_answer> barriers) {
  for (const actors::client_outcomes& some : writes) {
    for (const append_outcome& outcome : some.outcomes.items) {
      const auto open = writes_.extract({some.client, outcome.id});
      if (!open) return node_.fail(fmt::format("write {} was answered twice", outcome.id));
      node_.owner.tell(&observer::answered, node_, some.client, outcome);
      open.mapped()(outcome);
    }
  }
  for (const actors::barrier_answer& answer : barriers) {
    node_.note("answers a barrier: id, code, end", answer.id,
               static_cast<std::uint64_t>(answer.code), answer.end.value());
    const auto open = barriers_.extract({answer.client, answer.id});
    if (!open) return node_.fail(fmt::format("barrier {} was answered twice", answer.id));
    open.mapped()(answer);
  }
}

void replica_port::take(std::span<const actors::request_answer> answers) {
  for (const actors::request_answer& answer : answers) {
    node_.note("answers an operator: request, code", answer.id,
               static_cast<std::uint64_t>(answer.code));
    if (requests_.erase(answer.id) == 0)
      node_.fail(fmt::format("request {} was answered twice", answer.id));
  }
}

}  // namespace cairn::sim
