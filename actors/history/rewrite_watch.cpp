#include "actors/history/rewrite_watch.hpp"

#include "actors/history/catalog.hpp"

#include <ranges>

namespace cairn::actors {
namespace {

/// The pack of this job, or the one that has its records now. Null: they have all died.
pack_row heir_of(const history_table& history, std::uint64_t job) {
  while (history.trash().contains(job))
    job = history.trash().at(job).rewritten_by();
  for (const auto& row : history.packs()) {
    if (row.second->job() == job && row.second->file_bytes() != 0) return row.second;
  }
  return nullptr;
}

}  // namespace

bool rewrite_watch::advance() {
  if (node_.ages.is_trusted() || !tenure_.may_write()) return false;
  std::map<std::uint64_t, check> before = std::exchange(checks_, {});
  node_.with_state([&](const stream_state& state) {
    for (const auto& [job, row] : state.history().trash()) {
      if (row.deleted() || row.rewritten_by() == 0) continue;
      check& one =
          checks_.try_emplace(row.rewritten_by(), before[row.rewritten_by()]).first->second;
      if (one.lost && state.history().trash().contains(one.lost->job())) one = {};
    }
  });
  for (auto& [job, one] : checks_) {
    if (one.has_passed || !node_.ages.is_settled(job) || !one.is_due(node_.now_ns())) continue;
    // If the heir is younger, the pack of `job` waits for it in turn.
    const pack_row pack = node_.history(heir_of, job);
    const status seen = pack ? node_.read_anew(*pack) : status();
    one.lost = node_.shows_loss(seen, one) ? pack : nullptr;
    one.has_passed =
        one.settle(node_.now_ns(), "read a rewritten pack, so the old ones stay", seen);
    return one.has_passed;
  }
  return false;
}

bool rewrite_watch::has_lasted(std::uint64_t job) const {
  const auto found = checks_.find(job);
  return node_.ages.is_trusted() || (found != checks_.end() && found->second.has_passed);
}

std::vector<pack_row> rewrite_watch::lost() const {
  std::vector<pack_row> packs;
  for (const check& one : std::views::values(checks_)) {
    if (one.lost) packs.push_back(one.lost);
  }
  return packs;
}

std::string rewrite_watch::trouble() const {
  for (const check& one : std::views::values(checks_)) {
    if (!one.trouble.empty()) return one.trouble;
  }
  return {};
}

// The state forgets the row of a replaced pack, but a catalog with it stays as long as the pack.
std::vector<pack_row> rewrite_watch::find_sources(const v1::PackRow& lost) {
  constexpr std::uint64_t k_again_ns = 60'000'000'000;
  const auto found = checks_.find(lost.job());
  if (found == checks_.end() || node_.now_ns() < found->second.search_at_ns) return {};
  found->second.search_at_ns = node_.now_ns() + k_again_ns;
  for (const std::string& name : std::views::reverse(tenure_.found().catalogs)) {
    if (job_of(name) > lost.job() || !tenure_.found().own.contains(name)) continue;
    const auto catalog = read_catalog_without_streams(node_.bucket.objects(), name);
    if (!catalog) continue;
    std::vector<pack_row> sources = sources_in(*catalog, lost);
    const auto is_intact = [this](const pack_row& pack) { return node_.read_anew(*pack).ok(); };
    if (!sources.empty() && std::ranges::all_of(sources, is_intact)) return sources;
  }
  return {};
}

std::vector<pack_row> rewrite_watch::sources_in(const v1::Catalog& catalog,
                                                const v1::PackRow& lost) const {
  const v1::Lineage own = node_.history(&history_table::head).lineage();
  if (!lost.has_origin() || catalog.lineage().token() != own.token() || catalog.packs().empty() ||
      catalog.packs().rbegin()->end() < lost.end())
    return {};
  std::vector<pack_row> sources;
  std::uint64_t compacted_job = 0;
  for (const v1::PackRow& pack : catalog.packs()) {
    if (pack.end() <= lost.begin() || pack.begin() >= lost.end() || pack.file_bytes() == 0)
      continue;
    if (pack.begin() < lost.begin() || pack.end() > lost.end()) return {};
    compacted_job = std::max(compacted_job, pack.origin().compacted_job());
    const auto row = std::make_shared<v1::PackRow>(pack);
    row->set_bytes_shift(pack.bytes_shift() + own.bytes() - catalog.lineage().bytes());  // may wrap
    sources.push_back(row);
  }
  // What a round has removed must not come back: its tombstone may be gone.
  if (compacted_job != lost.origin().compacted_job()) return {};
  return sources;
}

}  // namespace cairn::actors
