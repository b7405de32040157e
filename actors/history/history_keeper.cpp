#include "actors/history/history_keeper.hpp"

#include "actors/replica/log_store.hpp"
#include "actors/replica/promotion.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "proto/cluster_context.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_command_ns = 10'000'000'000;

std::uint64_t earlier(std::uint64_t time_ms, std::uint64_t by_ms) {
  return time_ms - std::min(time_ms, by_ms);
}

}  // namespace

history_keeper_config keeper_config(const log_store_config& log, std::string cluster_id) {
  // A pack is built in memory, so it shrinks with the budget for run tables on a small node.
  const std::uint64_t bytes_max = std::clamp<std::uint64_t>(
      log.history.table_memory_bytes, 16 * k_mib_bytes, applied_streams::k_checkpoint_bytes_max);
  const pack_limits pack{std::min(log.log.segment_bytes, bytes_max), log.retention.segment_ms};
  return {log.history, pack, log.directory, std::move(cluster_id), log.log.segment_bytes};
}

history_keeper::history_keeper(storage::env& env, history_keeper_config config,
                               std::shared_ptr<applied_streams> streams,
                               std::shared_ptr<const storage::log_reader> log)
    : config_(std::move(config)),
      node_{env,
            streams,
            std::move(log),
            {config_.history.target, config_.cluster_id, *streams},
            config_.history,
            config_.log_directory} {}

void history_keeper::set_leading(bool leads) {
  if (!leads) leader_.reset();
  if (leads && !leader_) leader_.emplace(node_, confirmer_);
}

void history_keeper::set_voters(raft::node_id self, std::vector<raft::node_id> voters) {
  confirmer_.set_voters(self, std::move(voters));
}

void history_keeper::set_standbys(const raft::configuration& members) {
  node_.standbys.clear();
  const raft::node_set standbys = standbys_of(members);
  if (standbys.empty()) return;
  const auto context = proto::decode_cluster_context(members.context.span());
  for (const raft::node_id node : standbys)
    node_.standbys[node] = context->by_number(node.value())->node_id;
}

void history_keeper::command_ended(errc code) {
  if (code == errc::invalid_argument && leader_) leader_->command_refused();
  command_until_ns_ = code == errc::none ? 0 : node_.now_ns() + backoff::k_pause_ns_min;
}

history_effects history_keeper::work() {
  node_.packs->objects()->close_idle();
  history_facts now = look();
  history_effects out;
  out.due_ns = node_.now_ns() + erasure_schedule(now.settings.erase_within_ms).look_ns();
  survey(now, out);
  node_.ages.watch(now.head, now.packs_end, now.settings.erase_within_ms,
                   node_.now_ns() / 1'000'000);
  bool has_more = confirmer_.advance(now.head);
  const bool has_checks = confirmer_.confirm(now.head, !now.has_catalogs(), lacks_room_to_wait());

  maybe_command command;
  const bool may_submit = node_.now_ns() >= command_until_ns_;
  if (may_submit && now.has_catalogs() && !has_more) command = confirmer_.report(now.head);
  if (may_submit && !command && leader_ && now.rules >= proto::k_cluster_version_history) {
    command = leader_->lead(now, out);
    has_more |= leader_->has_more();
  }
  if (command) {
    const std::string body = command->SerializeAsString();
    const proto::command write{.what = proto::op::history{body}};
    out.command = proto::encode_write({&write, 1});
    out.command->deadline_ns = command_until_ns_ = node_.now_ns() + k_command_ns;
  }
  has_more |= has_checks;
  if (has_more) out.due_ns = node_.now_ns();

  out.status.behind_since_ns = behind_since_ns_;
  out.status.trouble = worst_trouble(now);
  out.status.writes = leader_ && leader_->tenure().writes();
  out.status.takes_over = leader_ && leader_->tenure().takes_over();
  // A follower also counts the work that it expects of the leader.
  const bool expects_job =
      now.upload || now.has_expired_packs || now.head.open_token() != 0 || now.head.takes_over() ||
      (now.packs_round < now.round && !node_.streams->rounds.progress().misses_member) ||
      (now.has_catalogs() && now.head.last_commit() >= now.head.catalog().job());
  if (out.status.trouble.empty() && !has_more && !expects_job && may_submit && !command &&
      (node_.streams->confirmed_to().value() >= now.packs_end || confirmer_.waits()))
    out.idle_at = now.applied.entry.index;
  return out;
}

// Causes come before their effects.
std::string history_keeper::worst_trouble(const history_facts& now) const {
  if (behind_since_ns_ != 0 && now.rules < proto::k_cluster_version_history)
    return "uploads need cluster version 6; finish the upgrade";
  for (const std::string& one : {leader_ ? leader_->bucket_trouble() : "", confirmer_.trouble(),
                                 surveys_.trouble, leader_ ? leader_->job_trouble() : ""}) {
    if (!one.empty()) return one;
  }
  const auto failed = node_.packs->recent_failure();
  if (!failed) return {};
  // A pack that has been replaced since is no trouble any more.
  const pack_row pack = node_.history(&history_table::object_after, failed->position);
  const bool is_in_use =
      failed->token == k_pack_token_bit || (pack && pack->token() == failed->token);
  return is_in_use ? std::string(k_bucket_read_failed) + failed->why.detail : "";
}

history_facts history_keeper::look() const {
  history_facts now;
  now.settings = node_.streams->settings();
  now.pack = {config_.pack.bytes, now.settings.retention_ms == 0 ? 0 : config_.pack.span_ms};
  node_.with_state([&now](const stream_state& state) {
    now.head = state.history().head();
    now.packs_end = state.history().end();
    now.applied = state.applied();
    now.rules = state.rules();
    const pack_row oldest = state.history().object_after(0);
    now.has_expired_packs = oldest && oldest->end() <= now.applied.kept_below.value();
    now.round = state.compaction().round();
    now.finished_round = state.compaction().finished_round();
    now.packs_round = round_of_packs(state);
    now.has_objects = oldest != nullptr;
  });
  return now;
}

// A pack that is not full waits for a quarter of the age more, so that a quiet log gets few.
void history_keeper::survey(history_facts& now, history_effects& out) {
  if (std::exchange(surveyed_with_, now.settings) != now.settings ||
      survey_.begin() != now.packs_end)
    survey_ = {now.packs_end, now.pack};
  const std::uint64_t age_ms = now.settings.history_after_ms;
  const std::uint64_t old_ms =
      earlier(static_cast<std::uint64_t>(std::max<unix_ms>(node_.env.now_ms(), 0)), age_ms);
  const auto free = node_.env.free_bytes(config_.log_directory);
  now.is_crowded = free && *free < bytes_only_on_disk();
  if (surveys_.is_due(node_.now_ns())) {
    const status found = survey_.extend(*node_.streams, now.applied.next_position.value(),
                                        now.is_crowded ? UINT64_MAX : old_ms);
    if (!surveys_.settle(node_.now_ns(), "read local records for an upload", found))
      out.damaged = record_offset(survey_.end());
  }
  const bool overdue =
      survey_.has_older(earlier(old_ms, std::max<std::uint64_t>(age_ms / 4, 1000)));
  // A small disk may have no room for a full pack.
  if (overdue || survey_.is_full() || (now.is_crowded && 2 * survey_.bytes() > *free))
    now.upload = {survey_.begin(), survey_.end()};
  if (!overdue && !(now.is_crowded && now.upload)) {
    behind_since_ns_ = 0;
  } else if (behind_since_ns_ == 0) {
    behind_since_ns_ = node_.now_ns();
  }
}

std::uint64_t history_keeper::bytes_only_on_disk() const {
  const auto tables = node_.streams->tables();
  std::uint64_t bytes = tables->files.disk_bytes();
  for (const auto& table : tables->files) {
    if (table->info.end > survey_.begin()) break;
    bytes -= table->info.disk_bytes();
  }
  return bytes;
}

// The next wait will hold as many bytes again. Eight segments are about twice the disk's reserve.
bool history_keeper::lacks_room_to_wait() const {
  if (node_.ages.is_trusted()) return false;
  const auto free = node_.env.free_bytes(config_.log_directory);
  const std::uint64_t all_bytes = node_.streams->tables()->files.disk_bytes();
  const std::uint64_t held_bytes = all_bytes - std::min(all_bytes, bytes_only_on_disk());
  return disk_is_full_ || (free && *free < held_bytes + 8 * config_.segment_bytes);
}

}  // namespace cairn::actors
