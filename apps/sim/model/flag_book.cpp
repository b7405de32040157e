#include "apps/sim/model/flag_book.hpp"

#include "actors/raft/configuration.hpp"
#include "proto/cluster_context.hpp"
#include "proto/command.hpp"
#include "proto/settings_codec.hpp"

#include <algorithm>

namespace cairn::sim {

flag_book::flag_book(const cluster_settings& usual, std::uint64_t nodes, std::uint64_t standbys)
    : usual_(usual),
      flags_(nodes, usual),
      standbys_(nodes - standbys, false),
      version_(proto::k_cluster_version_max) {
  standbys_.resize(nodes, true);
  if (standbys != 0) encode_context();
}

void flag_book::set_version(std::uint32_t version) {
  version_ = version;
  if (!context_.empty()) encode_context();
}

void flag_book::end_standby(std::uint64_t index) {
  standbys_[index] = false;
  encode_context();
}

std::uint64_t flag_book::draw(const cluster_setting& setting, testing::sim_random& random) const {
  const std::uint64_t usual = usual_.*setting.value;
  const std::uint64_t value = random.one_in(6) ? 0 : usual >> random.below(3);
  return check_setting(setting, value) ? value : usual;
}

void flag_book::redraw(std::uint64_t index, testing::sim_random& random) {
  for (const cluster_setting& setting : k_cluster_settings)
    flags_[index].*setting.value = draw(setting, random);
  encode_context();
}

std::string flag_book::draw_patch(testing::sim_random& random) const {
  settings_patch patch;
  for (std::size_t i = 0; i < k_cluster_settings.size(); ++i) {
    const std::uint64_t value = draw(k_cluster_settings[i], random);
    const bool sets = random.coin() && check_setting(k_cluster_settings[i], value);
    patch[i] = sets ? std::optional(value) : std::nullopt;
  }
  patch.erase(random.below(patch.size()));
  return proto::encode_patch(patch);
}

void flag_book::encode_context() {
  proto::cluster_context all{"c", flags_.size() + 1, {}, version_};
  for (const cluster_settings& values : flags_) {
    proto::cluster_member& member = all.members.emplace_back();
    member.number = all.members.size();
    member.node_id = member.data_id = member.peer = std::to_string(member.number);
    member.standby = standbys_[member.number - 1];
    member.flags = member_flags{.values = values, .has_bucket = values.history_after_ms != 0};
  }
  context_ = proto::encode(all);
}

void flag_book::apply(const raft::entry& e) {
  if (e.kind == raft::entry_kind::config && !context_.empty()) {
    const raft::configuration config = *raft::decode_configuration(e.payload);
    const proto::cluster_context all = *proto::decode_cluster_context(config.context.span());
    announced_.clear();
    for (const raft::node_id node : config.members())
      announced_.push_back(all.members.at(node.value() - 1).flags.value().values);
  }
  std::vector<proto::command> write;
  for (byte_span rest = e.payload.span(); e.record_count > 0 && proto::next_write(rest, write);) {
    const auto* const sent = write[0].as<proto::op::patch_settings>();
    if (sent == nullptr) continue;
    settings_patch patch = *proto::decode_patch(sent->body);
    patch.merge(set_);
    set_ = std::move(patch);
  }
}

cluster_settings flag_book::in_effect() const {
  const auto longer = [](std::uint64_t a, std::uint64_t b) {
    return a == 0 || b == 0 ? 0 : std::max(a, b);
  };
  cluster_settings all = announced_.front();
  for (const cluster_settings& one : announced_) {
    all.retention_ms = longer(all.retention_ms, one.retention_ms);
    all.retention_bytes = longer(all.retention_bytes, one.retention_bytes);
    all.undo_ms = std::max(all.undo_ms, one.undo_ms);
    // 0 wraps around, and so loses against every deadline.
    all.erase_within_ms = std::min(all.erase_within_ms - 1, one.erase_within_ms - 1) + 1;
  }
  for (const auto& [number, value] : set_) {
    if (value) all.*k_cluster_settings[number].value = *value;
  }
  return all;
}

}  // namespace cairn::sim
