#include "actors/state/upkeep/history_table.hpp"

#include "proto/cluster_version.hpp"
#include "storage/base/units.hpp"

#include <charconv>
#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// No object store is asked to keep a larger one.
constexpr std::uint64_t k_pack_bytes_max = 256 * k_mib_bytes;
/// Leaves room for the jobs that follow the highest one in a bucket.
constexpr std::uint64_t k_job_max = std::uint64_t{1} << 48U;

/// Notes the job that has just begun.
void extend_tenure(v1::HistoryRow& head, bool opens_another) {
  auto& tenures = *head.mutable_tenures();
  if (opens_another || tenures.empty()) tenures.Add()->set_token(head.open_token());
  tenures.rbegin()->set_last_job(head.last_job());
  if (tenures.size() > k_tenures_max) tenures.erase(tenures.begin());
}

}  // namespace

bool is_well_formed(const v1::PackRow& pack) {
  if (pack.begin() >= pack.end()) return false;
  return pack.file_bytes() == 0 ||
         (pack.compressed_bytes() > 0 && pack.compressed_bytes() < pack.directory_at() &&
          pack.directory_at() < pack.file_bytes() && pack.run_bytes() > 0 &&
          std::max(pack.file_bytes(), pack.run_bytes()) <= k_pack_bytes_max);
}

std::string pack_name(std::uint64_t job, std::uint64_t token) {
  return fmt::format("{:010}-{:016x}.pack", job, token);
}

std::string catalog_name(std::uint64_t job, std::uint64_t token) {
  return fmt::format("{}{:010}-{:016x}", k_catalog_prefix, job, token);
}

std::string name_of(const v1::PackRow& pack) {
  return pack_name(pack.job(), pack.token());
}

std::string name_of(const v1::CatalogRow& catalog) {
  return catalog_name(catalog.job(), catalog.token());
}

std::string name_of(std::uint64_t job, const v1::TrashRow& trash) {
  return trash.name().empty() ? pack_name(job, trash.token()) : trash.name();
}

std::string open_name(const v1::HistoryRow& head) {
  if (head.open_token() == 0) return {};
  return (head.open_is_catalog() ? catalog_name : pack_name)(head.last_job(), head.open_token());
}

std::optional<std::uint64_t> job_of(std::string_view name) {
  const std::string_view numbers = name.substr(is_catalog(name) ? name.find('-') + 1 : 0);
  const char* const end = numbers.data() + numbers.size();
  std::uint64_t job = 0;
  std::uint64_t token = 0;
  const char* const dash = std::from_chars(numbers.data(), end, job).ptr;
  if (dash == end || job > k_job_max) return std::nullopt;
  std::from_chars(dash + 1, end, token, 16);
  if (name != (is_catalog(name) ? catalog_name : pack_name)(job, token)) return std::nullopt;
  return job;
}

std::uint64_t history_table::end() const {
  return packs().empty() ? 0 : packs().rbegin()->second->end();
}

std::vector<pack_row> history_table::packs_in(std::uint64_t begin, std::uint64_t end) const {
  std::vector<pack_row> found;
  auto it = packs().upper_bound(begin);
  if (it != packs().begin() && std::prev(it)->second->end() > begin) --it;
  for (; it != packs().end() && it->first < end; ++it)
    found.push_back(it->second);
  return found;
}

pack_row history_table::object_after(std::uint64_t position) const {
  auto it = packs().upper_bound(position);
  if (it != packs().begin() && std::prev(it)->second->end() > position) --it;
  while (it != packs().end() && it->second->file_bytes() == 0)
    ++it;
  return it == packs().end() ? nullptr : it->second;
}

bool history_table::has_undeleted(std::uint64_t last_job) const {
  return std::any_of(trash().begin(), trash().upper_bound(last_job), [](const auto& row) {
    return !row.second.deleted() && !is_catalog(row.second.name());
  });
}

std::uint64_t history_table::packs_in_trash() const {
  return static_cast<std::uint64_t>(std::ranges::count_if(trash(), [](const auto& row) {
    return !row.second.deleted() && !is_catalog(row.second.name());
  }));
}

append_outcome history_table::apply(std::string_view body, const place& at) {
  const auto c = parse_command<v1::HistoryCommand>(body);
  if (std::string why = c.has_discard() ? why_not_discard(c.discard()) : ""; !why.empty())
    return {.code = errc::already_exists, .detail = std::move(why)};
  const bool done = c.has_begin()     ? begin(c.begin(), at)
                    : c.has_commit()  ? commit(c.commit(), at)
                    : c.has_deleted() ? note_deleted(c.deleted(), at)
                    : c.has_swept()   ? note_swept(c.swept(), at)
                                      : apply_with_catalogs(c, at);
  if (done) return {};
  return {.code = errc::invalid_argument, .detail = "the command does not fit the bucket's state"};
}

bool history_table::apply_with_catalogs(const v1::HistoryCommand& c, const place& at) {
  if (at.rules < proto::k_cluster_version_settings) return false;
  switch (c.what_case()) {
    case v1::HistoryCommand::kCatalog:
      return commit_catalog(c.catalog(), at);
    case v1::HistoryCommand::kRead:
      return note_read(c.read());
    case v1::HistoryCommand::kListed:
      if (c.listed().last_job() != head_.last_job() ||
          !are_strangers(c.listed().findings().unknown()))
        return false;
      *head_.mutable_findings() = c.listed().findings();
      if (head_.findings().foreign().empty() || head_.findings().missing_packs() == 0)
        head_.clear_refusal();
      return true;
    case v1::HistoryCommand::kTakeover:
      head_.set_takes_over(true);
      if (c.takeover().accepts_gaps() && at.rules >= proto::k_cluster_version_proofs)
        head_.set_accepts_gaps(true);
      head_.clear_refusal();
      return true;
    case v1::HistoryCommand::kTakeoverEnded:
      if (!head_.takes_over() || c.takeover_ended().last_job() != head_.last_job() ||
          !are_strangers(c.takeover_ended().catalogs()))
        return false;
      // The operator's consent may have overtaken the refusal.
      if (head_.accepts_gaps() && !c.takeover_ended().refusal().empty()) return false;
      if (at.rules >= proto::k_cluster_version_proofs)
        head_.set_refusal(c.takeover_ended().refusal());
      head_.clear_accepts_gaps();
      throw_away(c.takeover_ended().catalogs(), at.time_ms);
      head_.set_takes_over(false);
      head_.mutable_findings()->set_foreign(c.takeover_ended().foreign());
      return true;
    case v1::HistoryCommand::kDiscard: {
      v1::BucketFindings& found = *head_.mutable_findings();
      throw_away(found.unknown(), at.time_ms);
      const auto packs = static_cast<std::uint64_t>(
          found.unknown_size() - std::ranges::count_if(found.unknown(), is_catalog));
      found.set_unknown_packs(found.unknown_packs() - std::min(packs, found.unknown_packs()));
      found.clear_unknown();
      return true;
    }
    case v1::HistoryCommand::kCompacted:
      if (at.rules < proto::k_cluster_version_gaps || head_.open_token() != 0 ||
          c.compacted().last_job() != head_.last_job())
        return false;
      head_.set_round(std::max(head_.round(), c.compacted().round()));
      return true;
    case v1::HistoryCommand::kNoHoles:
      if (c.no_holes().last_repair() != head_.last_repair()) return false;
      head_.set_may_have_holes(false);
      return true;
    default:
      return false;
  }
}

bool history_table::begin(const v1::HistoryCommand::Begin& c, const place& at) {
  if (c.last_job() != head_.last_job()) return false;
  if (c.token() != 0 && (c.token() & k_pack_token_bit) == 0) return false;
  const bool lists = at.rules >= proto::k_cluster_version_settings;
  if (c.catalog_job() != 0 &&
      (!lists || c.catalog_job() <= c.last_job() || c.catalog_job() > k_job_max))
    return false;
  cancel_job(at.time_ms);
  if (c.token() == 0) return true;
  if (head_.last_job() == 0) head_.set_swept_ms(at.time_ms);
  // A pack is built after its job has begun. Only a listing can tell that there are no others.
  if (head_.last_job() == 0 && !lists) {
    head_.set_erased_index(at.entry.value() - 1);
    head_.set_erased_position(at.entry_position.value());
  }
  if (c.catalog_job() != 0 && !head_.has_lineage()) {
    head_.mutable_lineage()->set_token(c.token());
    head_.mutable_lineage()->set_bytes(at.first_stream_bytes);
  }
  head_.set_last_job(std::max(head_.last_job() + 1, c.catalog_job()));
  head_.set_open_token(c.token());
  head_.set_open_is_catalog(c.catalog_job() != 0);
  head_.set_open_bytes(at.first_stream_bytes);
  if (at.rules >= proto::k_cluster_version_breaks) extend_tenure(head_, c.opens_tenure());
  if (at.rules >= proto::k_cluster_version_proofs)
    head_.mutable_tenures()->rbegin()->set_cluster_id(c.cluster_id());
  return true;
}

bool history_table::bypass(const v1::HistoryCommand::Compacted& c, std::uint64_t packs_end,
                           unix_ms time_ms) {
  if (c.last_job() != head_.last_job() || packs_end != end() || c.round() <= head_.round())
    return false;
  if (!head_.open_is_catalog()) cancel_job(time_ms);
  head_.set_round(c.round());
  return true;
}

void history_table::cancel_job(unix_ms time_ms) {
  if (head_.open_token() == 0) return;
  v1::TrashRow& row = throw_away(head_.last_job(), head_.open_token(), time_ms);
  if (head_.open_is_catalog()) row.set_name(open_name(head_));
  head_.set_open_token(0);
}

bool history_table::commit(const v1::HistoryCommand::Commit& c, const place& at) {
  v1::PackRow pack = c.pack();
  if (name_of(pack) != open_name(head_) || !is_well_formed(pack) ||
      pack.end() > at.entry_position.value())
    return false;
  std::vector<pack_row> replaced = packs_in(pack.begin(), pack.end());
  const bool fits = replaced.empty() ? pack.begin() == end()
                                     : replaced.front()->begin() == pack.begin() &&
                                           replaced.back()->end() == pack.end();
  if (!fits) return false;
  if (pack.file_bytes() == 0) {  // neighbours without an object become one row
    for (const pack_row& near :
         packs_in(std::max<std::uint64_t>(pack.begin(), 1) - 1, pack.end() + 1)) {
      if (near->file_bytes() != 0) continue;
      pack.set_begin(std::min(pack.begin(), near->begin()));
      pack.set_end(std::max(pack.end(), near->end()));
      replaced.push_back(near);
    }
  }
  for (const pack_row& old : replaced) {
    if (old->file_bytes() != 0) {
      v1::TrashRow& row = throw_away(old->job(), old->token(), at.time_ms);
      if (pack.file_bytes() != 0 && at.rules >= proto::k_cluster_version_settings)
        row.set_rewritten_by(pack.job());
    }
    packs_.erase(old->begin());
  }
  if (c.repairs()) {  // those who have read the old pack may have another target than the sender
    head_.set_last_repair(pack.job());
    for (v1::HistoryRow::Reader& reader : *head_.mutable_readers())
      reader.set_position(std::min(reader.position(), pack.begin()));
  }
  if (c.may_have_holes()) head_.set_may_have_holes(true);
  pack.set_bytes_shift(head_.open_bytes() - c.open_bytes());  // may wrap around
  packs_.put(pack.begin(), std::make_shared<v1::PackRow>(pack));
  head_.set_last_commit(head_.last_job());
  if (at.rules >= proto::k_cluster_version_proofs && !head_.tenures().empty())
    head_.mutable_tenures()->rbegin()->set_last_commit(head_.last_job());
  head_.set_open_token(0);
  return true;
}

bool history_table::commit_catalog(const v1::CatalogRow& c, const place& at) {
  if (name_of(c) != open_name(head_)) return false;
  const std::array before{head_.catalog(), head_.streams_catalog()};
  *head_.mutable_catalog() = c;
  if (c.streams_hash() != 0) *head_.mutable_streams_catalog() = c;
  for (const v1::CatalogRow& old : before) {
    if (old.job() != 0 && old.job() != head_.streams_catalog().job())
      throw_away(old.job(), old.token(), at.time_ms).set_name(name_of(old));
  }
  head_.set_longest_interval_ms(std::max(head_.longest_interval_ms(), c.interval_ms()));
  head_.set_open_token(0);
  return true;
}

bool history_table::note_read(const v1::HistoryCommand::Read& c) {
  if (c.last_repair() != head_.last_repair() || c.position() > end()) return false;
  std::map<std::uint64_t, std::uint64_t> positions{{c.node(), c.position()}};
  for (const v1::HistoryRow::Reader& reader : head_.readers()) {
    if (std::ranges::count(c.voters(), reader.node()) > 0)
      positions[reader.node()] = std::max(positions[reader.node()], reader.position());
  }
  head_.clear_readers();
  for (const auto& [node, position] : positions) {
    v1::HistoryRow::Reader& reader = *head_.add_readers();
    reader.set_node(node);
    reader.set_position(position);
  }
  return true;
}

std::string history_table::why_not_discard(const v1::HistoryCommand::Discard& c) const {
  const v1::BucketFindings& found = head_.findings();
  if (!found.foreign().empty()) {
    return fmt::format(
        "{} is a foreign catalog, so another cluster may need the unknown packs. If that cluster "
        "is gone for good, run 'cairn history takeover' first",
        found.foreign());
  }
  if (found.missing_packs() != 0) {
    return fmt::format(
        "the unknown packs may have the records of missing ones (missing: {}). Put those back, or "
        "accept their loss first",
        found.missing_packs());
  }
  if (c.unknown_packs() == found.unknown_packs()) return {};
  return fmt::format("the number of unknown packs is {}, not {}", found.unknown_packs(),
                     c.unknown_packs());
}

bool history_table::are_strangers(const names& objects) const {
  if (objects.empty()) return true;
  std::set<std::uint64_t> jobs;
  for (const std::string& name : objects) {
    const auto job = job_of(name);
    if (!job) return false;
    jobs.insert(*job);
  }
  const std::set<std::string_view> all(objects.begin(), objects.end());
  const auto is_named = [&](const auto& row) {
    return jobs.contains(row.second->job()) && row.second->file_bytes() != 0 &&
           all.contains(name_of(*row.second));
  };
  return objects.size() <= k_unknown_names_max && !all.contains(open_name(head_)) &&
         !all.contains(name_of(head_.catalog())) &&
         !all.contains(name_of(head_.streams_catalog())) && std::ranges::none_of(packs(), is_named);
}

void history_table::throw_away(const names& strangers, unix_ms time_ms) {
  for (const std::string& name : strangers) {
    cancel_job(time_ms);  // an open job must be the last one
    head_.set_last_job(head_.last_job() + 1);
    throw_away(head_.last_job(), 0, time_ms).set_name(name);
  }
}

v1::TrashRow& history_table::throw_away(std::uint64_t job, std::uint64_t token, unix_ms time_ms) {
  v1::TrashRow& row = trash_.edit_or_add(job);
  row.set_token(token);
  row.set_since_ms(time_ms);
  return row;
}

bool history_table::note_deleted(const v1::HistoryCommand::Deleted& c, const place& at) {
  head_.set_settled_job(std::max(head_.settled_job(), c.settled_job()));
  if (c.settled_job() == head_.catalog().job())
    head_.set_longest_interval_ms(head_.catalog().interval_ms());
  for (const std::uint64_t job : c.twice())
    trash_.erase(job);
  for (const std::uint64_t job : c.once()) {
    if (!trash_.contains(job)) continue;
    v1::TrashRow& row = trash_.edit(job);
    row.set_deleted(true);
    row.set_since_ms(at.time_ms);
  }
  return true;
}

bool history_table::note_swept(const v1::HistoryCommand::Swept& c, const place& at) {
  if (head_.last_job() == 0 || c.erased_index() >= at.entry.value() ||
      c.erased_position() > at.entry_position.value() || c.begun_ms() < 0 ||
      (c.erased_index() != 0 && has_undeleted(c.last_job())))
    return false;
  head_.set_swept_ms(c.begun_ms());
  if (c.erased_index() > head_.erased_index()) {
    head_.set_erased_index(c.erased_index());
    head_.set_erased_position(c.erased_position());
  }
  return true;
}

// A cluster that has never used a bucket has no row at all.
void history_table::put_head(state_rows& to) const {
  if (head_.ByteSizeLong() != 0) to.add(row_subkind::history, 0, head_.SerializeAsString());
}

bool history_table::restore(row_type /*type*/, std::uint64_t /*number*/, std::string_view body) {
  return parse_row(body, head_) && head_.swept_ms() >= 0;
}

std::string history_table::pack_format::save(const pack_row& pack) {
  return pack->SerializeAsString();
}

bool history_table::pack_format::load(std::uint64_t number, std::string_view body, pack_row& pack) {
  const auto parsed = std::make_shared<v1::PackRow>();
  pack = parsed;
  return parse_row(body, *parsed) && pack->begin() == number && is_well_formed(*pack);
}

bool history_table::trash_format::load(std::uint64_t /*job*/, std::string_view body,
                                       v1::TrashRow& row) {
  return parse_row(body, row) && row.since_ms() >= 0 && (row.name().empty() || job_of(row.name()));
}

}  // namespace cairn::actors
