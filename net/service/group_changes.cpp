#include "net/service/group_changes.hpp"

#include "net/service/groups.hpp"
#include "net/text/rfc3339.hpp"
#include "net/text/scan.hpp"
#include "storage/base/plural.hpp"
#include "storage/base/text.hpp"

#include <set>

namespace cairn::net {
namespace {

/// One reset or deletion. The pending call of its request keeps it alive.
///
/// Applying decides whether the group has members, because a member gets partitions only after its
/// generation is in the log. The earlier checks only make the refusal quicker and more exact.
class group_change : public std::enable_shared_from_this<group_change> {
public:
  /// Without `to` it deletes the group. `first_stream` is that of the topic, or empty.
  group_change(request& from, std::string id, std::optional<read_start> to,
               std::string first_stream, group_change_ends ends)
      : from_(from),
        id_(std::move(id)),
        name_(proto::cursor_of_group(id_)),
        to_(std::move(to)),
        first_stream_(std::move(first_stream)),
        ends_(std::move(ends)),
        memory_(std::make_shared<request_memory>(from.service().usage, from.who.id())) {}

  void start() {
    if (auto refused = check_group_access(from_.who, id_)) return from_.fail(*refused);
    if (!first_stream_.empty()) {
      if (auto refused = from_.who.require(action::read, first_stream_))
        return from_.fail(*refused);
    }
    from_.who.audit(fmt::format("the request {} the group {}", to_ ? "resets" : "deletes", name_));
    from_.read(query_of({}), true, [self = shared_from_this()](const groups_reply& reply) {
      self->plan(reply.kafka_groups->groups(0));
    });
  }

private:
  [[nodiscard]] groups_query query_of(std::optional<std::vector<std::string>> streams) const {
    return {.id = id_,
            .streams = std::move(streams),
            .wanted = groups_query::depth::offsets,
            .with_texts = false,
            .memory = memory_};
  }

  void plan(const v1::StoredGroup& group) {
    if (!group.has_generation() && first_stream_.empty()) return fail_as_missing();
    if (!to_) {
      for (const v1::StoredGroup::Offset& one : group.offsets()) {
        if (from_.who.may(action::read, one.stream()))
          offsets_.push_back({one.stream(), one.offset()});
      }
    } else if (auto refused = add_partitions(group)) {
      return from_.fail(*refused);
    }
    if (group.member_count() > 0) return refuse_members(group.member_count());
    if (to_ && offsets_.empty())
      return from_.fail(
          bad_argument(fmt::format("group '{}' has no offsets: name a topic", name_)));
    // So that T~2 comes before T~10.
    std::ranges::sort(offsets_, {}, [](const moved_offset& one) {
      const std::string_view stream = one.stream;
      return std::tuple(first_partition_of(stream), stream.size(), stream);
    });
    ask_for_members();
  }

  [[nodiscard]] std::optional<failure> add_partitions(const v1::StoredGroup& group) {
    std::set<std::string_view> topics;
    if (first_stream_.empty()) {
      for (const v1::StoredGroup::Offset& one : group.offsets())
        topics.insert(first_partition_of(one.stream()));
    } else {
      topics.insert(first_stream_);
    }
    for (const std::string_view first : topics) {
      if (auto refused =
              from_.who.require_stored(action::read, first, false, "a topic of this group"))
        return refused;
      const auto topic = from_.service().node.topic_of(first);
      if (!topic) {
        return failure{errc::not_found,
                       fmt::format("topic '{}' does not exist", proto::topic_of_stream(first))};
      }
      if (offsets_.size() + topic->partitions > k_partitions_max) {
        return failure{errc::too_large,
                       fmt::format("one reset can move at most {} partitions: name a topic",
                                   k_partitions_max)};
      }
      for (std::uint32_t i = 0; i < topic->partitions; ++i)
        offsets_.push_back({partition_stream(first, i)});
    }
    return std::nullopt;
  }

  // Only the coordinator knows the members of a first rebalance. On other nodes they count as later
  // than this change, which is right: they have not fetched any offset yet.
  void ask_for_members() {
    auto call = std::make_shared<v1::GroupCall>();
    call->set_group(id_);
    call->set_subject(from_.who.id());
    call->mutable_describe();
    from_.coordinate(std::move(call), {},
                     [self = shared_from_this()](const outcome<group_answer>& got) {
                       const auto* const answer = std::get_if<group_answer>(&got);
                       const int count = answer ? (*answer)->generation().members_size() : 0;
                       if (count > 0) return self->refuse_members(static_cast<unsigned>(count));
                       return self->to_ ? self->find_offset(0) : self->write();
                     });
  }

  void find_offset(std::size_t i) {
    if (i == offsets_.size()) return find_old_offsets();
    const auto found = [self = shared_from_this(), i](record_offset offset) {
      self->offsets_[i].after = offset.value();
      self->find_offset(i + 1);
    };
    const std::string& stream = offsets_[i].stream;
    if (std::holds_alternative<start_at_time>(to_.value())) {
      const read_page page{.start = to_.value(), .max_records = 1, .max_bytes = k_kib_bytes};
      // Not beyond `latest`, or the group would skip what an open transaction commits later.
      return from_.read(records_query{.stream = stream, .page = page, .uncommitted = true},
                        [found](const records_reply& got) {
                          found(std::min(got.start, std::max(got.bounds.lowest, got.stable)));
                        });
    }
    const bool is_latest = std::holds_alternative<start_before_end>(to_.value());
    from_.read(stream_query{.stream = stream, .estimate = is_latest, .lasting = true},
               [this, found, is_latest](const stream_reply& reply) {
                 const record_offset lowest = reply.info.bounds.lowest;
                 if (is_latest) return found(std::max(lowest, reply.info.stable_offset));
                 if (!reply.info.estimated) return found(lowest);
                 // A consumer that starts too low may jump to the end, and miss records.
                 from_.fail({errc::unavailable,
                             "the lowest offset is not known while the bucket is unavailable"});
               });
  }

  // By stream, because a plain cursor with the group's name counts as its offset too.
  void find_old_offsets() {
    std::vector<std::string> streams(offsets_.size());
    std::ranges::transform(offsets_, streams.begin(), &moved_offset::stream);
    from_.read(query_of(std::move(streams)), [self = shared_from_this()](const groups_reply& got) {
      const v1::StoredGroup& group = got.kafka_groups->groups(0);
      if (!group.pending().empty()) {
        return self->ends_.in_use(
            fmt::format("an open transaction has offsets for group '{}', and would overwrite the "
                        "new ones: wait for its end, or abort it",
                        self->name_));
      }
      auto old = group.offsets().begin();  // in the order of the query
      for (moved_offset& one : self->offsets_) {
        if (old != group.offsets().end() && old->stream() == one.stream)
          one.before = (old++)->offset();
      }
      self->write();
    });
  }

  void write() {
    v1::KafkaCommand c;
    if (to_) {
      v1::KafkaCommand::Commit& commit = *c.mutable_commit();
      commit.set_group(id_);
      commit.set_generation(-1);  // only an empty group takes this
      for (const moved_offset& one : offsets_) {
        v1::KafkaCommand::Commit::Offset& offset = *commit.add_offsets();
        offset.set_stream(one.stream);
        offset.set_offset(static_cast<std::int64_t>(one.after.value()));
      }
    } else {
      c.mutable_remove_group()->set_group(id_);
    }
    const std::string body = c.SerializeAsString();
    proto::command command{.what = proto::op::kafka{body}};
    from_.write({&command, 1}, [self = shared_from_this()](const append_receipt& receipt) {
      self->finish(receipt);
    });
  }

  void finish(const append_receipt& receipt) {
    v1::KafkaAnswer answer;
    if (!answer.ParseFromString(receipt.answer))
      return from_.fail({errc::outcome_unknown, "the leader's answer is malformed"});
    if (answer.error() == v1::GROUP_NOT_FOUND) return fail_as_missing();
    if (answer.error() != v1::GROUP_OK) {
      return ends_.in_use(fmt::format(
          "group '{}' has members, or offsets in an open transaction: stop its consumers first",
          name_));
    }
    const auto& codes = answer.codes();
    const auto bad = std::ranges::find_if(codes, [](std::uint32_t code) { return code != 0; });
    if (bad == codes.end()) return ends_.done(offsets_);
    // Applying judges each partition alone, as for any commit.
    const auto moved = std::ranges::count(codes, 0U);
    const errc code = errc_of(*bad);
    from_.fail(
        {moved == 0 ? code : errc::outcome_unknown,
         fmt::format(
             "reset only {} of {}: '{}' {}, reset the group again", moved,
             plural(offsets_.size(), "partition"),
             offsets_.at(static_cast<std::size_t>(bad - codes.begin())).stream,
             code == errc::limit_reached
                 ? "has too many cursors, or there are too many groups. When you have deleted some"
                 : "is being deleted or restored. When that has finished")});
  }

  void refuse_members(std::uint64_t count) const {
    ends_.in_use(
        fmt::format("group '{}' has {}: stop its consumers first. One that was killed counts until "
                    "its session has timed out",
                    name_, plural(count, "member")));
  }

  void fail_as_missing() const {
    from_.fail({errc::not_found, fmt::format("group '{}' does not exist", name_)});
  }

  request& from_;
  const std::string id_;
  const std::string name_;
  const std::optional<read_start> to_;
  const std::string first_stream_;
  const group_change_ends ends_;
  const std::shared_ptr<request_memory> memory_;
  std::vector<moved_offset> offsets_;
};

std::optional<read_start> start_of_reset(std::string_view to) {
  if (to == "earliest") return start_earliest{};
  if (to == "latest") return start_before_end{};
  // A number would be taken for milliseconds, though an offset is more likely meant.
  const auto time_ms = parse_exact_u64(to) ? std::nullopt : parse_time(to);
  if (!time_ms) return std::nullopt;
  return start_at_time{*time_ms};
}

}  // namespace

void reset_group(request& from, std::string id, std::string_view to,
                 const std::optional<std::string>& topic, group_change_ends ends) {
  auto start = start_of_reset(to);
  if (!start) {
    return from.fail(bad_argument(fmt::format(
        "to: is '{}', expected earliest, latest, or a time such as 2026-11-22T21:00:00Z",
        clean_text(to, 80))));
  }
  if (topic && !is_stream_name(proto::stream_of_topic(*topic))) {
    return from.fail(bad_argument(fmt::format(
        "topic: is '{}', expected the name of a topic or a stream, without ~ and a partition",
        clean_text(*topic, 80))));
  }
  std::make_shared<group_change>(from, std::move(id), std::move(start),
                                 topic ? proto::stream_of_topic(*topic) : "", std::move(ends))
      ->start();
}

void delete_group(request& from, std::string id, group_change_ends ends) {
  std::make_shared<group_change>(from, std::move(id), std::nullopt, "", std::move(ends))->start();
}

}  // namespace cairn::net
