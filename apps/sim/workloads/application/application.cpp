#include "apps/sim/workloads/application/application.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/streams/stream_ids.hpp"
#include "actors/streams/recovery_writes.hpp"
#include "apps/backup/locate.hpp"
#include "apps/backup/undo/merge.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/workloads/application/programs.hpp"
#include "apps/sim/workloads/copies/copy_limits.hpp"
#include "apps/sim/workloads/copies/finished_copy.hpp"
#include "proto/settings_codec.hpp"
#include "proto/topic_ids.hpp"
#include "storage/sim/sim_bucket.hpp"

#include <fmt/format.h>

namespace cairn::sim {
namespace {

class incident_drill {
public:
  incident_drill(std::uint64_t seed, counters& to) : on_(seed, to) {}

  /// Returns what is wrong, or nothing.
  std::string run(std::uint64_t incidents) {
    allow_undo();
    create_topic(2);
    while (incidents-- > 0 && on_.failure.empty()) {
      work(40);
      const std::uint64_t kind = on_.random.below(6);
      const auto id_before = topic_id();
      story_ += kind < 4 ? remove_and_undo(kind) : kind == 4 ? recover() : restore();
      story_ += "; ";
      check_records();
      if (kind >= 4 && topic_id() != id_before) on_.fail("the topic has lost its id");
    }
    work(20);
    projection_.check(on_);
    worker_.check(on_);
    consumer_.check(on_);
    return on_.failure.empty() ? "" : fmt::format("after {}{}", story_, on_.failure);
  }

private:
  void allow_undo() {
    const std::string patch =
        proto::encode_patch({{setting_number("undo_ms").value_or(0), 3'600'000}});
    on_.write({.what = proto::op::patch_settings{patch}});
  }

  void create_topic(std::uint32_t partitions) {
    v1::KafkaCommand c;
    c.mutable_create_topic()->set_stream("orders");
    c.mutable_create_topic()->mutable_row()->set_partitions(partitions);
    on_.send(c);
  }

  /// Up to so many steps of the programs.
  void work(std::uint64_t steps) {
    for (steps = on_.random.below(steps + 1); steps > 0 && on_.failure.empty(); --steps) {
      const std::uint64_t who = on_.random.below(12);
      if (who < 3) writer_.step(on_);
      if (who == 3 || who == 4) reader_.step(on_);
      if (who == 5) projection_.step(on_);
      if (who == 6 || who == 7) worker_.step(on_);
      if (who == 8 || who == 9) consumer_.step(on_);
      if (who == 10) on_.node->rest(5);
      if (who == 11 && on_.random.one_in(8))
        on_.node = std::make_unique<lone_node>(*on_.node, on_.random.next());
    }
  }

  void check_records() {
    for (const std::string& stream : k_site_streams) {
      std::vector<std::string> values;
      for (const site::record& r : on_.records_of(stream))
        values.push_back(r.value);
      if (values != on_.told.appended[stream])
        on_.fail(fmt::format("'{}' has {} records, and not the {} that were appended, in order",
                             stream, values.size(), on_.told.appended[stream].size()));
    }
  }

  /// The command that uses it is killed now and then, before or after a write.
  backup::cluster_access link(std::function<void()> between) {
    return {"site",
            [this](const read_request& request) {
              return read_backup_page(on_.node->store(), request);
            },
            [this, between = std::move(between)](std::string_view page) -> status {
              between();
              is_killed_ = on_.random.one_in(8);
              status written = is_killed_ && on_.random.coin() ? status() : on_.node->restore(page);
              return is_killed_ ? error{errc::unavailable, "killed"} : std::move(written);
            }};
  }

  /// Repeats it while it is killed or lacks space. The repetition of one that had finished is
  /// refused.
  void insist(const std::function<status()>& command) {
    limits_ = copy_limits(on_.random);
    for (bool is_first = true; on_.failure.empty(); is_first = false) {
      is_killed_ = false;
      const status done = command();
      if (done || (!is_first && done.code() == errc::already_exists)) break;
      if (!is_killed_ && !limits_.relieve(done)) return on_.fail(done.error().detail);
      on_.counts.add("application", is_killed_ ? "killed" : "refused");
    }
    lone_node twin(*on_.node, on_.random.next());  // the programs still need their records
    on_.fail(back_up_and_expire(twin));
  }

  std::string remove_and_undo(std::uint64_t kind) {
    const std::string name = on_.random.coin() ? "orders" : "jobs";
    const auto topic = on_.node->store().streams()->topic_of(name);
    const std::uint64_t next = on_.told.appended[name].size();
    if (!topic || next == 0) return "nothing";
    consumer_.heartbeat(on_);
    on_.node->rest(2);  // a copy is known by a time before the removal
    const std::set<std::string> finished = on_.told.finished;
    const std::string removals = proto::removals_of(name, topic->partitions);
    proto::command c{name, proto::op::remove_topic{as_byte_span(removals), topic->partitions}};
    if (kind == 2) c.what = proto::op::trim{1 + on_.random.below(next)};
    if (kind == 3) {
      settings_change change;
      change.at(number_of_setting(&stream_settings::retention_records)) = 2;
      c.what = proto::op::configure{change};
    }
    on_.write(c);
    if (kind == 0 && name == "orders")
      create_topic(static_cast<std::uint32_t>(1 + on_.random.below(3)));
    work(kind == 1 ? 2 : 30);

    const auto between = [&] {
      // Such a row shows what was unfinished at that time, and what has come since.
      for (std::uint64_t value = 1; kind >= 2 && value <= on_.last_value; ++value) {
        if (!finished.contains(std::to_string(value)))
          worker_.may_repeat.insert(std::to_string(value));
      }
      work(4);
    };
    const backup::cluster_access cluster = limits_.around(link(between), true);
    backup::restore_options options;
    options.before_finishing = [this] {
      consumer_.heartbeat(on_);
      return status();
    };
    const auto undo = [&]() -> status {
      auto plan = backup::plan_merge(cluster, {.name = name});
      if (!plan) return plan.error();
      on_.counts.add("application", plan->items.empty() ? "undos" : "merges");
      const auto done = plan->items.empty()
                            ? backup::undo(cluster, std::move(plan->plain), options, pace_)
                            : backup::merge(cluster, plan->items[0], options, pace_);
      return done ? status() : done.error();
    };
    insist([&] {
      const status done = undo();
      // A writer has taken the name since the plan.
      return done.code() == errc::already_exists ? undo() : done;
    });
    return fmt::format("{} of '{}'",
                       kind < 2    ? "a deletion"
                       : kind == 2 ? "a trim"
                                   : "a retention",
                       name);
  }

  /// The id that Kafka clients see. It must also lead back to the topic.
  std::pair<std::uint64_t, std::uint64_t> topic_id() {
    const auto topic = on_.node->store().streams()->topic_of("orders");
    if (!topic) return {};
    const auto id = topic->id_in(cluster_id_);
    const auto found = on_.node->store().streams()->topic_of(id.second);
    if (!found || found->id != topic->id) on_.fail("the topic is not found by its id");
    return id;
  }

  /// Gives the survivor records at positions and offsets where the lost cluster has shown others,
  /// as a later leader would. Returns the ends before them.
  actors::stable_ends write_doubted_tail() {
    actors::stable_ends sure = on_.node->store().streams()->with_state(
        [](const auto& state, const auto&) { return actors::stable_ends_of(state); });
    for (std::uint64_t left = 1 + on_.random.below(8); left > 0; --left)
      on_.append({.stream = on_.any_stream()}, 3);
    on_.counts.add("application", "doubted tails");
    return sure;
  }

  std::string recover() {
    projection_.step(on_);  // it has dealt with the last break
    auto survivor = std::make_unique<lone_node>(*on_.node, on_.random.next());
    const site::promises kept = on_.told;
    work(30);
    for (bool catches_up = on_.random.coin(); catches_up;)
      catches_up = projection_.step(on_);
    on_.node = std::move(survivor);
    on_.told = kept;
    std::optional<actors::stable_ends> sure;
    if (on_.random.coin()) sure = write_doubted_tail();
    const std::string id = std::to_string(on_.random.next());
    for (const append_item& entry :
         on_.node->store().streams()->with_state([&](const auto&state, const auto&) {
           return actors::recovery_writes(state, id, sure, cluster_id_);
         }))
      on_.node->write(entry);
    on_.node->write(actors::id_gap_write(id));
    cluster_id_ = id;
    on_.counts.add("application", "recoveries");
    return "a recovery";
  }

  std::string restore() {
    projection_.step(on_);
    testing::sim_env clock;
    testing::sim_bucket bucket(clock);
    const auto target = bucket.open();
    bool has_break = false;  // before it, the new node cannot judge the reader's id
    // The new node has no other records, so its limit need not stop the restore.
    const backup::cluster_access cluster = limits_.around(link([&] {
                                                            if (has_break) reader_.step(on_);
                                                          }),
                                                          false);
    const auto taken = backup::take_backup(cluster, *target, "", true, pace_);
    const auto plan = taken ? backup::plan_restore(*target, {}, "", pace_) : taken.error();
    if (!plan) {
      on_.fail(plan.error().detail);
      return "a backup";
    }
    const site::promises kept = on_.told;
    work(30);
    const unix_ms now_ms = on_.node->store().streams()->summary().applied.timestamp_ms + 1;
    on_.node = std::make_unique<lone_node>(on_.random.next(), now_ms);
    on_.told = kept;
    allow_undo();
    create_topic(3);  // a client has asked for it
    std::string mark;
    backup::restore_options options;
    options.check_cluster = [&mark](const std::string& name, bool) {
      mark = name;
      return status();
    };
    options.clears_cluster = [&has_break] { return !has_break; };
    options.has_reserved_ids = [] { return true; };
    options.before_writing = [&](const auto&) {
      if (!std::exchange(has_break, true)) make_break(*plan, mark);
      return status();
    };
    insist([&] {
      const auto done = backup::restore(cluster, *target, *plan, options, pace_);
      return done ? status() : done.error();
    });
    const std::uint64_t saved = projection_.position();
    if (saved != 0 && on_.read({log_query{"", {record_offset(saved)}}}).code != errc::rolled_back)
      on_.fail(fmt::format("the old position {} is not refused", saved));
    const auto found = backup::locate(cluster, *target, *plan, {}, shown_position(saved), pace_);
    if (!found) on_.fail(found.error().detail);
    if (found)
      projection_.move(found->revert_from.value(), found->position.value(),
                       found->missed_deletions);
    on_.counts.add("application", "restores");
    return "a restore";
  }

  void make_break(const backup::restore_plan& plan, const std::string& mark) {
    v1::Break c;
    const std::string old_id = std::exchange(cluster_id_, std::to_string(on_.random.next()));
    c.set_mark(mark + ' ' + cluster_id_);
    *c.mutable_topic_ids() =
        proto::topic_ids_after(plan.breaks, old_id, plan.cluster.last_stream_id, cluster_id_);
    c.mutable_restore()->set_added(plan.breaks.added());
    c.mutable_restore()->set_last_id(plan.cluster.last_stream_id);
    const std::string body = c.SerializeAsString();
    const std::uint64_t target = jump_target(plan.source.position, on_.random.next());
    for (std::uint64_t end = 0; end < target; end += jump_step(end, target))
      on_.write({.what = proto::op::jump{body, jump_step(end, target)}});
  }

  site on_;
  site_writer writer_;
  site_reader reader_;
  site_projection projection_;
  site_worker worker_{on_};
  site_consumer consumer_;
  const std::atomic<bool> never_ = false;
  backup::pacer pace_{never_};
  copy_limits limits_;
  bool is_killed_ = false;
  std::string story_;
  std::string cluster_id_ = "first";
};

}  // namespace

void application::check() {
  const std::string wrong = incident_drill(random_.next(), counts_).run(options_[opt::incidents]);
  if (!wrong.empty()) cluster_.fail("the application, " + wrong);
}

}  // namespace cairn::sim
