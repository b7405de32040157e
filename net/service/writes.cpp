#include "net/service/writes.hpp"

#include "net/service/names.hpp"
#include "proto/trace_words.hpp"

#include <fmt/format.h>
#include <set>

namespace cairn::net {

namespace {

std::optional<failure> check_appends(std::span<const proto::command> parts, caller& who,
                                     const backend& node) {
  if (parts.empty() || parts.size() > proto::k_parts_max)
    return bad_argument(fmt::format("appends: expected 1 to {} elements", proto::k_parts_max));
  std::set<std::string_view> names;
  for (const proto::command& part : parts) {
    if (auto wrong = check_stream_name(part.stream)) return wrong;
    if (!names.insert(part.stream).second)
      return bad_argument(fmt::format("appends: stream '{}' is named twice", part.stream));
    if (part.body().count == 0 && !part.expected && !part.only_if.any())
      return bad_argument(fmt::format(
          "appends: stream '{}' needs records or an expected_offset or expected_stream_id",
          part.stream));
    if (auto wrong =
            who.require(part.body().count == 0 ? action::read : action::append, part.stream))
      return wrong;
  }
  for (const proto::command& part : parts) {
    const std::uint64_t limit = node.max_record_bytes(part.stream);
    if (part.body().records.size() <= limit ||
        proto::largest_record_bytes(part.body().records) <= limit)
      continue;
    return failure{.code = errc::too_large,
                   .detail = fmt::format("stream '{}' accepts records of at most {} bytes",
                                         part.stream, limit),
                   .stream = std::string(part.stream)};
  }
  return std::nullopt;
}

}  // namespace

std::vector<proto::command> commands_of(std::span<const stream_append> appends) {
  std::vector<proto::command> parts;
  for (const stream_append& one : appends) {
    parts.push_back({.stream = one.stream,
                     .what = proto::op::append{one.batch.payload.span(), one.batch.record_count},
                     .expected = one.expected,
                     .only_if = {.stream_id = one.expected_stream_id}});
  }
  return parts;
}

void append_atomically(request& from, std::span<proto::command> parts,
                       std::function<void(const std::vector<stream_receipt>&)> done) {
  if (auto wrong = check_appends(parts, from.who, from.service().node)) return from.fail(*wrong);
  // A subject that can store nothing must not take the place of a producer.
  if (parts[0].identity && parts[0].identity->producer && !from.who.may_some(action::append, {}))
    parts[0].identity.reset();
  std::vector<stream_receipt> all;
  for (const proto::command& part : parts)
    all.push_back({std::string(part.stream), {{.count = part.body().count}}});
  from.write(parts, [&from, all = std::move(all),
                     done = std::move(done)](outcome<append_receipt> got) mutable {
    if (auto* failed = std::get_if<failure>(&got)) {
      if (failed->part && *failed->part < all.size()) failed->stream = all[*failed->part].stream;
      return from.fail(*failed);
    }
    // The node's receipt is that of the first part. Each part takes at least one position.
    auto& next = std::get<append_receipt>(got);
    const std::vector<record_offset> offsets = std::exchange(next.other_offsets, {});
    std::vector<std::uint64_t> ids = std::exchange(next.other_stream_ids, {});
    ids.resize(offsets.size());
    all.resize(std::min(all.size(), offsets.size() + 1));
    std::uint32_t count = all[0].receipt.count;
    all[0].receipt = next;
    for (std::size_t i = 1; i < all.size(); ++i) {
      next.position = next.position.plus(std::max(count, 1U));
      next.offset = offsets[i - 1];
      next.stream_id = ids[i - 1];
      next.count = count = all[i].receipt.count;
      all[i].receipt = next;
    }
    done(all);
  });
}

std::optional<failure> check_command(const proto::command& c) {
  namespace op = proto::op;
  const settings_change settings = c.settings();
  for (std::size_t i = 0; i < settings.size(); ++i) {
    const bool of_record = k_stream_settings[i].value == &stream_settings::max_record_bytes;
    const std::uint64_t limit = of_record ? gateway_limits{}.body_bytes : k_setting_max;
    if (settings[i] > limit)
      return bad_argument(fmt::format("{}: must be at most {}", k_stream_settings[i].name, limit));
  }
  if (const auto* limit = c.as<op::set_streams_max>(); limit && limit->streams_max == 0)
    return bad_argument("streams_max: must be at least 1");
  if (const auto* cursor = c.as<op::set_cursor>()) return check_stream_name(cursor->name, "cursor");
  if (const auto* cursor = c.as<op::remove_cursor>())
    return check_stream_name(cursor->name, "cursor");
  if (c.is<op::trim>() && c.stream == proto::k_trace_stream) return std::nullopt;
  return check_prefix(c.is<op::set_defaults>() ? c.stream : first_partition_of(c.stream));
}

void change_members(request& from, cluster_change change,
                    const std::function<void(const cluster_changed&)>& done) {
  constexpr std::size_t k_peer_bytes_max = 128;
  const bool moves = change.what == cluster_change::action::move_leader;
  if (auto wrong = check_node_id(moves ? "node" : "id", change.node)) return from.fail(*wrong);
  if (change.what == cluster_change::action::add_member &&
      (change.peer.empty() || change.peer.size() > k_peer_bytes_max))
    return from.fail(bad_argument("peer: expected ADDRESS:PORT"));
  from.who.audit("the request is about the node " + change.node);
  from.change_cluster(std::move(change), done);
}

}  // namespace cairn::net
