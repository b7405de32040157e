// Repairs a log that does not open, before the other actors start.

#include "actors/cluster/roster.hpp"
#include "apps/node/node_actors.hpp"
#include "storage/files/paths.hpp"
#include "storage/log/damaged_log.hpp"

#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>

namespace cairn::apps {

namespace {

constexpr std::chrono::milliseconds k_repair_pause{100};
/// How long to wait for members with a good copy, which may still be starting.
constexpr std::chrono::seconds k_repair_patience{30};

bool is_only_member(storage::env& env, const std::string& directory) {
  const auto configs =
      storage::read_config_file(env, storage::join_path(directory, storage::k_configs_name));
  if (!configs || configs->empty()) return false;
  const auto members = raft::decode_configuration(configs->back().payload);
  return members && members->members().size() == 1;
}

}  // namespace

actors::repair_actor_config node_actors::repair_config(
    storage::log_scrubber scrubber, std::shared_ptr<const storage::log_reader> reader) const {
  const auto interval_ns = std::chrono::nanoseconds(config_.scrub_interval).count();
  return {.env = &env_,
          .hub = config_.hub,
          .parent = node_.id(),
          .cluster_id = member_.cluster_id,
          .log_name = config_.log.name,
          .self = raft::node_id(member_.self.number),
          .scrubber = std::move(scrubber),
          .reader = std::move(reader),
          .repair = {.scrub_interval_ns = static_cast<std::uint64_t>(interval_ns)},
          .admission = admission_,
          .events = config_.events};
}

status node_actors::repair_log(const std::vector<log_index>& suspects, const error& why) {
  const bool damage = why.code == errc::corruption || why.code == errc::io_error;
  if (!damage || config_.hub == nullptr || !config_.pause) return why;
  const bool alone = why.code == errc::corruption && is_only_member(env_, config_.log.directory);
  if (suspects.empty() && !alone) return why;
  auto corrected = storage::correct_store_headers(env_, config_.log.directory);
  if (alone && corrected.empty())
    corrected = storage::correct_frame_headers(env_, config_.log.directory, config_.log.log.log_id);
  const actors::event_source events(config_.events, log_component::log,
                                    actors::source_name("repair", config_.log.name));
  for (const auto& path : corrected) {
    events.warning(actors::event_kind::disk)
        .field("state", "repaired")
        .field("file", path)
        .say("corrected a wrong byte in a header. Check the disk (dmesg, smartctl).");
  }
  if (!corrected.empty()) return {};
  if (alone)
    return error{why.code, fmt::format("{}. {}", why.detail, actors::k_accept_loss_advice)};
  auto log =
      storage::read_damaged_log(env_, config_.log.directory, config_.log.log.log_id, suspects);
  if (!log || log->configs.empty()) return why;
  auto members = raft::decode_configuration(log->configs.back().payload);
  if (!members || members->members().size() < 2) return why;
  if (!actors::context_of(*members)) return why;
  why_no_log_->set("the log is being repaired: " + why.detail);
  log_warning(log_component::log)
      .say("{}. Asking the other members for a good copy, for up to {} s.", why.detail,
           k_repair_patience.count());
  dial_members(*members);
  if (!config_.pause(k_repair_pause)) return why;  // usually enough for the links

  const std::uint64_t repaired_before = admission_->repaired_entries;
  auto config = repair_config(log->scrubber, log->reader);
  config.repair.scrub_interval_ns = 0;
  const auto repair = system_.spawn<actors::repair_actor, caf::detached>(std::move(config));
  caf::anon_send(repair, actors::raft_changed{
                             {}, std::make_shared<const raft::configuration>(*std::move(members))});
  caf::scoped_actor self{system_};
  actors::repair_result left;
  auto pauses = k_repair_patience / k_repair_pause;
  do {
    self->request(repair, caf::infinite, actors::await_repair{})
        .receive([&](const actors::repair_result& answer) { left = answer; },
                 [&](const caf::error& failed) {
                   left = {errc::internal, caf::to_string(failed)};
                 });
  } while (left.code == errc::unavailable && --pauses > 0 && config_.pause(k_repair_pause));
  caf::anon_send_exit(repair, caf::exit_reason::user_shutdown);
  self->wait_for(repair);
  if (admission_->repaired_entries > repaired_before) return {};
  return left.code == errc::none ? why : error{why.code, left.detail};
}

}  // namespace cairn::apps
