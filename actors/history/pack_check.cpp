#include "actors/history/pack_check.hpp"

#include "actors/history/bucket_listing.hpp"
#include "actors/history/catalog.hpp"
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
    const auto object = objects->find(name_of(*pack));
    status good = object != objects->end() ? file->verify()
                                           : error{errc::not_found, file->path + ": missing"};
    if (good.code() == errc::unavailable) return good.error();
    if (good && object->second.size_bytes != pack->file_bytes())
      good = error{errc::corruption, about_size(*pack, object->second.size_bytes)};
    if (good) continue;
    report.damage.push_back(
        {good.code(), fmt::format("{}; it has positions {} to {}", good.error().detail,
                                  pack->begin(), pack->end() - 1)});
  }
  const bucket_difference listed = compare(known_objects(history), *objects);
  const auto fail = [&](const std::string& name, std::string_view why) {
    report.damage.push_back(
        {errc::corruption, fmt::format("{}: {}", (*bucket)->describe(name), why)});
  };
  for (const std::string& name :
       std::set{name_of(history.head().catalog()), name_of(history.head().streams_catalog())}) {
    const auto catalog = read_catalog(**bucket, name);  // a later one may have replaced it
    if (catalog.code() == errc::unavailable) return catalog.error();
    if (catalog.code() == errc::corruption)
      fail(name, "the catalog is damaged. Delete it; the leader writes a new one");
  }
  for (const std::uint64_t job : listed.returned) {
    if (const std::string name = name_of(job, history.trash().at(job)); !is_catalog(name))
      fail(name,
           "the log has deleted this pack, and it may hold records that must be erased. Delete it");
  }
  for (const std::string& name : listed.unknown) {
    if (is_catalog(name) || job_of(name) > history.head().last_job()) {
      report.unknown.push_back((*bucket)->describe(name));
    } else {
      fail(name,
           "the log has deleted this pack or never had it, and it may hold records that must be "
           "erased. "
           "'cairn history discard' removes it");
    }
  }
  for (const auto& [name, facts] : *objects) {
    // Catalogs are often newer than the checkpoint.
    if ((listed.foreign.contains(name) && job_of(name) <= history.head().last_job()) ||
        (!job_of(name) && name != k_owner_name))
      report.unknown.push_back((*bucket)->describe(name));
  }
  return report;
}

}  // namespace cairn::actors
