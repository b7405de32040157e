#include "net/service/groups.hpp"

#include "net/service/consumer_calls.hpp"
#include "net/service/names.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

namespace cairn::net {

std::optional<failure> check_group_access(caller& who, std::string_view id) {
  if (proto::is_group_id(id)) return who.require(action::read, proto::permission_of_group(id));
  return bad_argument(
      fmt::format("the group id '{}' is too long: the name of its cursors may have {} bytes",
                  clean_text(id, 80), proto::k_group_name_bytes_max));
}

void describe_groups(request& from, groups_query query, bool linearizable,
                     std::function<void(const std::shared_ptr<const v1::StoredGroups>&)> done) {
  if (!query.id.empty()) {
    if (auto refused = check_group_access(from.who, query.id)) return from.fail(*refused);
  }
  query.page.shown = consumers_readable_by(from);
  query.memory = std::make_shared<request_memory>(from.service().usage, from.who.id());
  from.read(query, linearizable,
            [&from, query, linearizable, done = std::move(done)](const groups_reply& reply) {
              const v1::StoredGroups& list = *reply.kafka_groups;
              if (query.id.empty() || list.groups(0).has_generation())
                return done(counted_in(query.memory, reply.kafka_groups));
              // This node may be behind, so only the leader can tell that there is none.
              if (!linearizable) return describe_groups(from, query, true, done);
              from.fail({errc::not_found, fmt::format("group '{}' does not exist",
                                                      proto::cursor_of_group(query.id))});
            });
}

std::optional<std::string> group_of_cursor(std::string_view name) {
  std::string escaped(name);
  std::ranges::replace(escaped, '=', '%');
  std::string id;
  if (!percent_decode(escaped, id) || proto::cursor_of_group(id) != name) return std::nullopt;
  return id;
}

std::optional<failure> check_list_prefix(std::string_view prefix) {
  const bool of_partitions = prefix.ends_with(k_partition_mark) && prefix.size() > 1;
  return check_prefix(of_partitions ? prefix.substr(0, prefix.size() - 1)
                                    : first_partition_of(prefix));
}

}  // namespace cairn::net
