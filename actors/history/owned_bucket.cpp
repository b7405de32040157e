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

// If two new clusters claim a path at the same moment, both may upload a pack. That does no harm:
// the names differ, and each deletes only its own trash.
status owned_bucket::check() {
  if (!objects_) {
    auto opened = target_->open(storage::object_target::patience::background);
    if (!opened) return opened.error();
    objects_ = *std::move(opened);
  }
  auto owner = objects().get(k_owner_name);
  // In a directory, two leaders that write at once can leave it empty.
  if (owner ? owner->text().empty() : owner.code() == errc::not_found) {
    if (auto claimed = claim(); !claimed) return claimed;
    owner = objects().get(k_owner_name);
  }
  if (!owner) return owner.error();
  return judge(owner->text());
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
    const auto byte = objects().get_range(pack_name((*it)->job(), (*it)->token()), 0, 1);
    found = byte ? status() : byte.error();
    if (found.code() != errc::not_found) break;
  }
  return found ? objects().put(k_owner_name, owner_text(last_job())) : found;
}

// The job has a fixed width, so the texts compare like the numbers.
status owned_bucket::judge(std::string_view owner) {
  const std::string_view cluster = owner.substr(0, owner.find('\n'));
  const std::string name = objects().describe(k_owner_name);
  if (cluster == cluster_id_) {
    if (owner <= owner_text(last_job())) return {};
    return error{
        errc::locked,
        fmt::format("{} names an upload that this cluster does not know. Either a copy of "
                    "the cluster writes there, or the cluster runs on older disks. Stop any "
                    "copy, run 'cairn verify' with --history-target, and delete this object",
                    name)};
  }
  // With jobs behind it, this cluster comes from a recovery, and another path would hide its packs.
  return error{errc::locked, fmt::format("{} names cluster {}, and this is cluster {}. {} that "
                                         "cluster is gone for good, delete this object",
                                         name, clean_text(cluster, 64), cluster_id_,
                                         last_job() == 0 ? "Use another path; or, if" : "If")};
}

status owned_bucket::upload(const built_pack& pack) {
  if (auto own = check(); !own) return own;  // a job can take minutes
  // If this fails, the next job tries again. It must not stop this one: the bucket may be full, or
  // limit the versions of an object.
  static_cast<void>(objects().put(k_owner_name, owner_text(pack.row.job())));
  if (pack.bytes.empty()) return {};
  const std::string name = pack_name(pack.row.job(), pack.row.token());
  if (auto put = objects().put(name, pack.bytes); !put) return put;
  const auto back = objects().get(name);  // not every store checks what it receives
  if (!back) return back.error();
  if (back->text() == pack.bytes) return {};
  return error{errc::corruption,
               objects().describe(name) + ": the bytes read back differ from those sent"};
}

status owned_bucket::remove(std::uint64_t job, std::uint64_t token) {
  return objects().remove(pack_name(job, token));
}

bool owned_bucket::keeps_versions() {
  return objects().keeps_versions();
}

std::string owned_bucket::owner_text(std::uint64_t job) const {
  return fmt::format("{}\n{:020}\n", cluster_id_, job);
}

std::uint64_t owned_bucket::last_job() const {
  return streams_.with_state(
      [](const stream_state& state, const auto&) { return state.history().head().last_job(); });
}

storage::object_store& owned_bucket::objects() {
  CAIRN_CHECK(objects_ != nullptr, "the owner was not checked");
  return *objects_;
}

}  // namespace cairn::actors
