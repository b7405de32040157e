#include "apps/sim/workloads/kafka/group_checker.hpp"

#include "apps/sim/model/names.hpp"

namespace cairn::sim {
namespace {

/// The owner of each partition: its instance id, or else its member id.
std::multimap<char, std::string> owners_in(const v1::Generation& generation) {
  std::multimap<char, std::string> owners;
  for (const v1::GroupMember& m : generation.members()) {
    for (const char partition : m.assignment())
      owners.emplace(partition, m.has_instance() ? m.instance() : m.id());
  }
  return owners;
}

}  // namespace

std::string group_checker::apply(const raft::entry& e) {
  if (const status done = state_.apply(e, applied_); !done) return done.error().detail;
  byte_span rest = e.payload.span();
  std::vector<proto::command> write;
  for (const append_outcome& outcome : applied_.outcomes) {
    CAIRN_CHECK(proto::next_write(rest, write), "entry {} is malformed", e.index.value());
    const auto* const command = write[0].as<proto::op::kafka>();
    if (command == nullptr || outcome.code != errc::none) continue;
    v1::KafkaCommand c;
    v1::KafkaAnswer answer;
    CAIRN_CHECK(
        c.ParseFromString(std::string(command->body)) && answer.ParseFromString(outcome.answer),
        "a Kafka command is malformed");
    if (answer.error() != v1::GROUP_OK) {
      if (c.has_commit()) counts_.add("groups", "refused commits");
      continue;
    }
    std::string broken;
    if (c.has_store()) broken = stored(c.store());
    if (c.has_commit()) broken = committed(c.commit());
    if (!broken.empty()) return fmt::format("entry {}: {}", e.index.value(), broken);
  }
  return {};
}

std::string group_checker::stored(const v1::KafkaCommand::Store& store) {
  const v1::Generation& now = store.generation();
  const v1::Generation before = std::exchange(latest_[store.group()], now);
  const auto owners = owners_in(now);
  const auto wrong = [&](std::string_view what) {
    return fmt::format("generation {} of group {} {}", now.number(), store.group(), what);
  };
  if (now.number() < before.number()) return wrong("is stored after a later one");
  if (now.number() == before.number() && owners != owners_in(before))
    return wrong("is stored again with other owners");
  for (const auto& [partition, owner] : owners) {
    if (owners.count(partition) > 1) return wrong("gives a partition to two members");
  }
  for (const v1::GroupMember& m : now.members())
    assignments_[{now.number(), m.id()}] = m.assignment();
  if (now.number() > before.number()) ++generations;
  if (now.number() == before.number() && !owners.empty()) ++replacements;
  return {};
}

// Members commit only for partitions that they believe they own. The text names them.
std::string group_checker::committed(const v1::KafkaCommand::Commit& commit) {
  counts_.add("groups", "commits");
  const v1::Generation& now = latest_[commit.group()];
  for (const v1::GroupMember& other : now.members()) {
    if (other.id() == commit.member()) continue;
    for (const auto& offset : commit.offsets()) {
      if (other.assignment().find(offset.text()) == std::string::npos) continue;
      return fmt::format(
          "{} commits partition {} in generation {}, but {} owns it in generation {}",
          commit.member(), offset.text(), commit.generation(), other.id(), now.number());
    }
  }
  return {};
}

std::string group_checker::saw_assignment(const v1::GroupCall& sync,
                                          const v1::GroupAnswer& answer) const {
  const auto found = assignments_.find({sync.generation(), sync.member()});
  if (found != assignments_.end() && found->second == answer.assignment()) return {};
  return fmt::format("{} gets an assignment of generation {} that is not committed", sync.member(),
                     sync.generation());
}

}  // namespace cairn::sim
