#include "actors/history/pack_check.hpp"

#include "actors/history/owned_bucket.hpp"
#include "actors/state/stream_state.hpp"

namespace cairn::actors {

result<pack_report> check_packs(const stream_files& files,
                                const std::shared_ptr<storage::object_target>& target,
                                const std::function<void(std::uint64_t, std::uint64_t)>& progress) {
  const auto found = files.read_manifest();
  if (!found) return found.error();
  pack_report report;
  if (!target && found->local_from == 0) return report;
  const auto state = files.read_state(found->states, true);
  if (!state) return state.error();
  const history_table& history = (*state)->history();
  std::vector<pack_row> packs = history.packs_in(0, UINT64_MAX);
  std::erase_if(packs, [](const pack_row& pack) { return pack->file_bytes() == 0; });
  report.packs = packs.size();
  for (const pack_row& pack : packs)
    report.bytes += pack->file_bytes();
  if (!target) return report;

  const auto bucket = target->open(storage::object_target::patience::background);
  auto objects = bucket ? (*bucket)->list("") : bucket.error();
  if (!objects) return objects.error();
  const pack_reader reader(files.env(), {.target = target, .cache_bytes = 0}, files.directory());
  std::uint64_t done_bytes = 0;
  for (const pack_row& pack : packs) {
    progress(done_bytes, report.bytes);
    done_bytes += pack->file_bytes();
    const auto file = reader.open(*pack);
    const status good = objects->erase(pack_name(pack->job(), pack->token())) > 0
                            ? file->verify()
                            : error{errc::not_found, file->path + ": missing"};
    if (good.code() == errc::unavailable) return good.error();
    if (good) continue;
    report.damage.push_back(
        {good.code(), fmt::format("{}; it has positions {} to {}", good.error().detail,
                                  pack->begin(), pack->end() - 1)});
  }
  objects->erase(k_owner_name);
  objects->erase(pack_name(history.head().last_job(), history.head().open_token()));
  for (const auto& [job, row] : history.trash())
    objects->erase(pack_name(job, row.token()));
  for (const auto& [name, facts] : *objects)
    report.unknown.push_back((*bucket)->describe(name));
  return report;
}

}  // namespace cairn::actors
