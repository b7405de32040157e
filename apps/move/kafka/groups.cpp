#include "apps/move/kafka/groups.hpp"

#include "apps/move/activity.hpp"

#include <algorithm>
#include <cstring>

namespace cairn::moving {
namespace {

kafka_reply take_offsets(std::span<const rd_kafka_group_result_t*> groups,
                         by_partition<committed_offset>& into) {
  into.clear();
  for (const auto* group : groups) {
    if (auto reply = kafka_reply::of(rd_kafka_group_result_error(group)); !reply.ok()) return reply;
    for (const auto& item : items_of(rd_kafka_group_result_partitions(group))) {
      const partition_id id{item.topic, item.partition};
      if (item.err == RD_KAFKA_RESP_ERR_UNSTABLE_OFFSET_COMMIT)
        return {item.err, "an open transaction has an offset for " + id.text()};
      if (item.err == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID) return {item.err, "it has members"};
      if (item.err != 0) return {item.err, id.text()};
      if (item.offset == RD_KAFKA_OFFSET_INVALID) continue;
      into[id].offset = item.offset;
      // librdkafka keeps a text only up to its first NUL, but reports its whole size.
      if (const auto* const text = static_cast<const char*>(item.metadata))
        into[id].text.assign(text, ::strnlen(text, item.metadata_size));
      if (into[id].text.size() != item.metadata_size)
        return {
            RD_KAFKA_RESP_ERR__BAD_MSG,
            fmt::format("the metadata for {} has a NUL; commit that offset without it", id.text())};
    }
  }
  return {};
}

/// For a group that is not listed as empty. Only the classic protocol shows its members, so any
/// other state counts as having some.
status find_members(kafka_link& link, const std::string& id,
                    const std::vector<partition_id>& partitions, group_state& group) {
  const auto client = link.for_groups();
  if (!client) return client.error();
  const auto take = [&](rd_kafka_event_t* event) -> kafka_reply {
    for (const auto* one : items_of(rd_kafka_DescribeConsumerGroups_result_groups, event)) {
      auto reply = kafka_reply::of(rd_kafka_ConsumerGroupDescription_error(one));
      // Those are groups of Kafka Connect and the like, or of another protocol.
      const bool is_other = reply.code == RD_KAFKA_RESP_ERR__INVALID_ARG ||
                            reply.code == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND;
      if (!reply.ok() && !is_other) return reply;
      group.has_members = !group.offsets.empty() && rd_kafka_ConsumerGroupDescription_state(one) !=
                                                        RD_KAFKA_CONSUMER_GROUP_STATE_EMPTY;
      for (std::size_t i = 0; i < rd_kafka_ConsumerGroupDescription_member_count(one); ++i) {
        const auto* const given =
            rd_kafka_MemberDescription_assignment(rd_kafka_ConsumerGroupDescription_member(one, i));
        for (const auto& item : items_of(rd_kafka_MemberAssignment_partitions(given)))
          group.has_members |=
              std::ranges::binary_search(partitions, partition_id{item.topic, item.partition});
      }
    }
    return {};
  };
  return link.administer(
      *client, "describe " + group_name(id),
      [&](auto* options, auto* queue) {
        const char* name = id.c_str();
        rd_kafka_DescribeConsumerGroups(*client, &name, 1, options, queue);
      },
      take);
}

/// Asks every broker, because each lists only the groups that it coordinates.
kafka_reply list_groups(kafka_link& link, group_states& into) {
  const auto client = link.open_briefly();
  if (!client) return {RD_KAFKA_RESP_ERR__FAIL, client.error().detail};
  owned_metadata brokers;
  if (auto reply = link.list_topics(client->get(), brokers); !reply.ok()) return reply;
  // Only this call shows groups of other programs than consumers, which may have offsets too.
  const rd_kafka_group_list* found = nullptr;
  const auto code = rd_kafka_list_groups(client->get(), nullptr, &found, link.attempt_ms() / 2);
  const owned<const rd_kafka_group_list, rd_kafka_group_list_destroy> held(found);
  if (code != 0) return {code == RD_KAFKA_RESP_ERR__PARTIAL ? RD_KAFKA_RESP_ERR__TIMED_OUT : code};
  // It describes only groups of the classic protocol. Kafka reports all others as dead.
  for (const auto& one : std::span(found->groups, static_cast<std::size_t>(found->group_cnt))) {
    into[one.group].has_members = one.member_cnt > 0;
    into[one.group].is_opaque =
        std::string_view(one.state) == "Dead" || one.err == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND;
  }
  // This call shows the state of consumer groups with the new protocol. librdkafka drops share
  // groups and Streams groups from its answer, so only those stay opaque.
  return link.ask(
      client->get(),
      [&](auto* options, auto* queue) {
        rd_kafka_ListConsumerGroups(client->get(), options, queue);
      },
      [&into](rd_kafka_event_t* event) {
        for (const auto* one : items_of(rd_kafka_ListConsumerGroups_result_valid, event)) {
          group_state& group = into[rd_kafka_ConsumerGroupListing_group_id(one)];
          group.is_opaque = false;
          group.has_members =
              rd_kafka_ConsumerGroupListing_state(one) != RD_KAFKA_CONSUMER_GROUP_STATE_EMPTY;
        }
        const auto failures = items_of(rd_kafka_ListConsumerGroups_result_errors, event);
        return kafka_reply::of(failures.empty() ? nullptr : failures[0]);
      });
}

}  // namespace

result<group_states> listed_groups(kafka_link& link) {
  group_states all;
  const status done = link.patiently("list the groups", [&] { return list_groups(link, all); });
  if (!done) return done.error();
  return all;
}

result<group_states> groups_of(kafka_link& link, const std::vector<partition_id>& partitions,
                               open_commits open) {
  auto all = listed_groups(link);
  if (!all) return all;
  status done;
  for (auto next = all->begin(); done && next != all->end(); ++next) {
    auto& [id, group] = *next;
    auto offsets = offsets_of(link, id, partitions, open);
    if (!offsets) return offsets.error();
    group.offsets = *std::move(offsets);
    if (group.has_members) done = find_members(link, id, partitions, group);
  }
  if (!done) return done.error();
  return all;
}

result<by_partition<committed_offset>> offsets_of(kafka_link& link, const std::string& group,
                                                  const std::vector<partition_id>& partitions,
                                                  open_commits open) {
  by_partition<committed_offset> found;
  if (partitions.empty()) return found;
  const auto client = link.for_groups();
  if (!client) return client.error();
  const owned_list list = list_of(partitions, RD_KAFKA_OFFSET_INVALID);
  const status done = link.administer(
      *client, "read the offsets of " + group_name(group),
      [&](auto* options, auto* queue) {
        rd_kafka_AdminOptions_set_require_stable_offsets(options, open == open_commits::refuse);
        auto* asked = rd_kafka_ListConsumerGroupOffsets_new(group.c_str(), list.get());
        rd_kafka_ListConsumerGroupOffsets(*client, &asked, 1, options, queue);
        rd_kafka_ListConsumerGroupOffsets_destroy(asked);
      },
      [&](auto* event) {
        return take_offsets(items_of(rd_kafka_ListConsumerGroupOffsets_result_groups, event),
                            found);
      });
  if (!done) return done.error();
  return found;
}

status commit_offsets(kafka_link& link, const std::string& group,
                      const by_partition<committed_offset>& offsets) {
  const auto client = link.for_groups();
  if (!client) return client.error();
  const owned_list list = list_of(offsets);
  return link.administer(
      *client, "commit the offsets of " + group_name(group),
      [&](auto* options, auto* queue) {
        auto* asked = rd_kafka_AlterConsumerGroupOffsets_new(group.c_str(), list.get());
        rd_kafka_AlterConsumerGroupOffsets(*client, &asked, 1, options, queue);
        rd_kafka_AlterConsumerGroupOffsets_destroy(asked);
      },
      [](auto* event) {
        by_partition<committed_offset> echo;
        return take_offsets(items_of(rd_kafka_AlterConsumerGroupOffsets_result_groups, event),
                            echo);
      });
}

}  // namespace cairn::moving
