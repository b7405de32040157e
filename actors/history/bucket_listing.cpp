#include "actors/history/bucket_listing.hpp"

#include "storage/files/paths.hpp"

#include <fmt/format.h>

namespace cairn::actors {

known_objects::known_objects(const history_table& history, bool with_packs)
    : head(history.head()), packs(history.packs_in(0, with_packs ? UINT64_MAX : 0)) {
  for (const auto& row : history.trash()) {
    if (with_packs || is_catalog(row.second.name())) trash.insert(trash.end(), row);
  }
}

v1::BucketFindings bucket_difference::findings() const {
  v1::BucketFindings found;
  found.set_missing_packs(missing.size());
  for (const std::string& name : unknown) {
    if (!is_catalog(name)) found.set_unknown_packs(found.unknown_packs() + 1);
    if (found.unknown_size() < k_unknown_names_max) found.add_unknown(name);
  }
  if (!foreign.empty()) found.set_foreign(*foreign.rbegin());
  return found;
}

std::string about_size(const v1::PackRow& pack, std::uint64_t size_bytes) {
  return fmt::format("{} is damaged: its size is {} bytes instead of {}", name_of(pack), size_bytes,
                     pack.file_bytes());
}

bucket_difference compare(const known_objects& known, const storage::object_list& listed) {
  bucket_difference found;
  std::set<std::string>& rest = found.unknown;
  for (const auto& [name, facts] : listed) {
    std::string_view whole = name;
    // In a directory, an interrupted upload leaves records under this name.
    if (whole.ends_with(storage::k_temporary_suffix) && !is_catalog(name))
      whole.remove_suffix(storage::k_temporary_suffix.size());
    if (!job_of(whole)) continue;
    rest.emplace(whole);
    if (is_catalog(name)) found.catalogs.insert(name);
  }
  for (const pack_row& pack : known.packs) {
    if (pack->file_bytes() == 0) continue;
    const std::string name = name_of(*pack);
    rest.erase(name);
    if (const auto object = listed.find(name); object != listed.end()) {
      found.has_known_pack = true;
      if (object->second.size_bytes == pack->file_bytes()) continue;
      if (found.wrong_size.empty()) found.wrong_size = about_size(*pack, object->second.size_bytes);
    }
    found.missing.push_back(pack);
  }
  for (const auto& [job, row] : known.trash) {
    if (rest.erase(name_of(job, row)) > 0 && row.deleted()) found.returned.insert(job);
    if (row.token() != 0 && is_catalog(row.name())) found.own.insert(row.name());
  }
  const v1::HistoryRow& head = known.head;
  for (const std::string& name :
       {open_name(head), name_of(head.catalog()), name_of(head.streams_catalog())}) {
    rest.erase(name);
    if (is_catalog(name)) found.own.insert(name);
  }
  for (const v1::CatalogRow* const row : {&head.catalog(), &head.streams_catalog()}) {
    const auto object = listed.find(name_of(*row));
    if (object != listed.end() && row->file_bytes() != 0 &&
        object->second.size_bytes != row->file_bytes())
      found.damaged_catalogs.insert(object->first);
  }
  for (const std::string& name : found.catalogs) {
    if (job_of(name) >= head.settled_job() && rest.erase(name) > 0) found.foreign.insert(name);
  }
  return found;
}

}  // namespace cairn::actors
