#include "actors/history/owned_bucket.hpp"

#include "actors/state/stream_state.hpp"
#include "storage/base/text.hpp"

namespace cairn::actors {
namespace {

constexpr int k_packs_probed_max = 16;

}  // namespace

owned_bucket::owned_bucket(std::shared_ptr<storage::object_target> target, std::string cluster_id,
                           const applied_streams& streams)
    : target_(std::move(target)), cluster_id_(std::move(cluster_id)), streams_(streams) {
  CAIRN_CHECK(target_ != nullptr, "there is no target");
}

status owned_bucket::open() {
  if (objects_) return {};
  auto opened = target_->open(storage::object_target::patience::background);
  if (!opened) return opened.error();
  objects_ = *std::move(opened);
  return {};
}

// In a directory, two leaders that write at once can leave it empty.
result<std::string> owned_bucket::read_owner() {
  const auto owner = objects().get(k_owner_name);
  if (!owner && owner.code() != errc::not_found) return owner.error();
  // A power cut may keep the size of an object, and leave zeros in it.
  const bool has_text = owner && owner->text().find_first_not_of('\0') != std::string_view::npos;
  return std::string(has_text ? owner->text() : "");
}

status owned_bucket::write_owner() {
  return objects().put(k_owner_name, owner_text());
}

// If two new clusters claim a path at the same moment, both may upload a pack. That does no harm:
// the names differ, and each deletes only its own trash.
status owned_bucket::check_without_catalogs() {
  auto owner = read_owner();
  if (owner && owner->empty()) {
    if (auto claimed = claim(); !claimed) return claimed;
    owner = read_owner();
  }
  return owner ? judge(*owner) : owner.error();
}

// A place without the packs is the wrong one. A few of them may be lost, most likely the oldest.
status owned_bucket::claim() {
  const auto packs = streams_.with_state([](const stream_state& state, const auto&) {
    return state.history().packs_in(0, UINT64_MAX);
  });
  status found;
  int attempts = 0;
  for (auto it = packs.rbegin(); it != packs.rend() && attempts < k_packs_probed_max; ++it) {
    if ((*it)->file_bytes() == 0) continue;
    ++attempts;
    const auto byte = objects().get_range(name_of(**it), 0, 1);
    found = byte ? status() : byte.error();
    if (found.code() != errc::not_found) break;
  }
  return found ? write_owner() : found;
}

// The job has a fixed width, so the texts compare like the numbers.
status owned_bucket::judge(std::string_view owner) {
  const std::string_view cluster = owner.substr(0, owner.find('\n'));
  if (cluster == cluster_id_ && owner <= owner_text()) return {};
  const std::string name = objects().describe(k_owner_name);
  if (owner.empty()) return error{errc::unavailable, name + " was written, but is missing"};
  const auto [is_new, rules] = streams_.with_state([](const stream_state& state, const auto&) {
    return std::pair(state.history().head().last_job() == 0, state.rules());
  });
  const char* const remedy =
      rules >= proto::k_cluster_version_settings
          ? "run 'cairn history takeover'"
          : "run 'cairn verify' with --history-target, and delete this object";
  if (cluster == cluster_id_) {
    return error{errc::locked,
                 fmt::format("{} names an upload that this cluster does not know. Either a copy of "
                             "the cluster writes there, or the cluster runs on older disks. Stop "
                             "any copy, then {}",
                             name, remedy)};
  }
  // With jobs behind it, this cluster comes from a recovery, and another path would hide its packs.
  return error{
      errc::locked,
      fmt::format(
          "{} names cluster {}, and this is cluster {}. {} that "
          "cluster is gone for good, {}",
          name, clean_text(cluster, 64), cluster_id_,
          is_new ? "Use another path; 'cairn restore --history' can then bring its records. Or, if"
                 : "If",
          remedy)};
}

status owned_bucket::upload(const std::string& name, std::string_view bytes) {
  if (auto put = objects().put(name, bytes); !put) return put;
  // Not every store checks what it receives. Parts keep a pack from being in memory twice.
  constexpr std::size_t k_part_bytes = 8 * k_mib_bytes;
  for (std::size_t at = 0; at < bytes.size(); at += k_part_bytes) {
    const std::string_view part = bytes.substr(at, k_part_bytes);
    const auto back = part.size() == bytes.size() ? objects().get(name)
                                                  : objects().get_range(name, at, part.size());
    if (!back) return back.error();
    if (back->text() != part)
      return error{errc::corruption,
                   objects().describe(name) + ": the bytes read back differ from those sent"};
  }
  return {};
}

std::string owned_bucket::owner_text() const {
  const std::uint64_t last_job = streams_.with_state(
      [](const stream_state& state, const auto&) { return state.history().head().last_job(); });
  return fmt::format("{}\n{:020}\n", cluster_id_, last_job);
}

storage::object_store& owned_bucket::objects() {
  CAIRN_CHECK(objects_ != nullptr, "the bucket is not open");
  return *objects_;
}

}  // namespace cairn::actors
