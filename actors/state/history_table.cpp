#include "actors/state/history_table.hpp"

#include "storage/base/units.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// No object store is asked to keep a larger one.
constexpr std::uint64_t k_pack_bytes_max = 256 * k_mib_bytes;

bool is_well_formed(const v1::PackRow& pack) {
  if (pack.begin() >= pack.end()) return false;
  return pack.file_bytes() == 0 ||
         (pack.compressed_bytes() > 0 && pack.compressed_bytes() < pack.directory_at() &&
          pack.directory_at() < pack.file_bytes() && pack.run_bytes() > 0 &&
          std::max(pack.file_bytes(), pack.run_bytes()) <= k_pack_bytes_max);
}

}  // namespace

std::string pack_name(std::uint64_t job, std::uint64_t token) {
  return fmt::format("{:010}-{:016x}.pack", job, token);
}

std::uint64_t history_table::end() const {
  return packs_.empty() ? 0 : packs_.rbegin()->second->end();
}

std::vector<pack_row> history_table::packs_in(std::uint64_t begin, std::uint64_t end) const {
  std::vector<pack_row> found;
  auto it = packs_.upper_bound(begin);
  if (it != packs_.begin() && std::prev(it)->second->end() > begin) --it;
  for (; it != packs_.end() && it->first < end; ++it)
    found.push_back(it->second);
  return found;
}

pack_row history_table::object_after(std::uint64_t position) const {
  auto it = packs_.upper_bound(position);
  if (it != packs_.begin() && std::prev(it)->second->end() > position) --it;
  while (it != packs_.end() && it->second->file_bytes() == 0)
    ++it;
  return it == packs_.end() ? nullptr : it->second;
}

bool history_table::has_undeleted(std::uint64_t last_job) const {
  return std::any_of(trash_.begin(), trash_.upper_bound(last_job),
                     [](const auto& row) { return !row.second.deleted(); });
}

append_outcome history_table::apply(std::string_view body, const place& at) {
  v1::HistoryCommand c;
  if (!c.ParseFromString(std::string(body))) c.Clear();
  const bool done = c.has_begin()     ? begin(c.begin(), at)
                    : c.has_commit()  ? commit(c.commit(), at)
                    : c.has_deleted() ? note_deleted(c.deleted(), at)
                                      : c.has_swept() && note_swept(c.swept(), at);
  if (done) return {};
  return {.code = errc::invalid_argument, .detail = "the command does not fit the bucket's state"};
}

bool history_table::begin(const v1::HistoryCommand::Begin& c, const place& at) {
  if (c.last_job() != head_.last_job()) return false;
  if (c.token() != 0 && (c.token() & k_pack_token_bit) == 0) return false;
  if (head_.open_token() != 0) throw_away(head_.last_job(), head_.open_token(), at.time_ms);
  head_.set_open_token(c.token());
  if (c.token() == 0) return true;
  if (head_.last_job() == 0) {  // a pack is built after its job has begun
    head_.set_erased_index(at.entry.value() - 1);
    head_.set_erased_position(at.entry_position.value());
    head_.set_swept_ms(at.time_ms);
  }
  head_.set_last_job(head_.last_job() + 1);
  head_.set_open_bytes(at.first_stream_bytes);
  return true;
}

bool history_table::commit(const v1::HistoryCommand::Commit& c, const place& at) {
  v1::PackRow pack = c.pack();
  if (head_.open_token() == 0 || pack.token() != head_.open_token() ||
      pack.job() != head_.last_job() || !is_well_formed(pack) ||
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
    if (old->file_bytes() != 0) throw_away(old->job(), old->token(), at.time_ms);
    packs_.erase(old->begin());
    changed_packs_.insert(old->begin());
  }
  pack.set_bytes_shift(head_.open_bytes() - c.open_bytes());  // may wrap around
  changed_packs_.insert(pack.begin());
  packs_[pack.begin()] = std::make_shared<v1::PackRow>(pack);
  head_.set_last_commit(head_.last_job());
  head_.set_open_token(0);
  return true;
}

void history_table::throw_away(std::uint64_t job, std::uint64_t token, unix_ms time_ms) {
  v1::TrashRow& row = trash_[job];
  row.set_token(token);
  row.set_since_ms(time_ms);
  changed_trash_.insert(job);
}

bool history_table::note_deleted(const v1::HistoryCommand::Deleted& c, const place& at) {
  for (const std::uint64_t job : c.twice()) {
    if (trash_.erase(job) > 0) changed_trash_.insert(job);
  }
  for (const std::uint64_t job : c.once()) {
    const auto found = trash_.find(job);
    if (found == trash_.end()) continue;
    found->second.set_deleted(true);
    found->second.set_since_ms(at.time_ms);
    changed_trash_.insert(job);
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

void history_table::mark_all_changed() {
  changed_packs_.clear();
  changed_trash_.clear();
  for (const auto& [begin, pack] : packs_)
    changed_packs_.insert(changed_packs_.end(), begin);
  for (const auto& [job, row] : trash_)
    changed_trash_.insert(changed_trash_.end(), job);
}

void history_table::take_piece(state_rows& to) {
  while (!changed_packs_.empty() && !to.is_full()) {
    const std::uint64_t begin = changed_packs_.extract(changed_packs_.begin()).value();
    const auto found = packs_.find(begin);
    if (found == packs_.end()) to.add(row_subkind::pack, begin, std::nullopt);
    if (found != packs_.end()) to.add(row_subkind::pack, begin, found->second->SerializeAsString());
  }
  while (!changed_trash_.empty() && !to.is_full()) {
    const std::uint64_t job = changed_trash_.extract(changed_trash_.begin()).value();
    const auto found = trash_.find(job);
    if (found == trash_.end()) to.add(row_subkind::trash, job, std::nullopt);
    if (found != trash_.end()) to.add(row_subkind::trash, job, found->second.SerializeAsString());
  }
}

// A cluster that has never used a bucket has no row at all.
void history_table::put_head(state_rows& to) const {
  if (head_.last_job() != 0) to.add(row_subkind::history, 0, head_.SerializeAsString());
}

bool history_table::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                            varint_reader& from) {
  bool good = false;
  if (subkind == row_subkind::history) {
    good = head_.ParseFromString(body) && head_.swept_ms() >= 0;
  } else if (subkind == row_subkind::trash) {
    good = trash_[number].ParseFromString(body) && trash_[number].since_ms() >= 0;
  } else if (subkind == row_subkind::pack) {
    auto pack = std::make_shared<v1::PackRow>();
    good = pack->ParseFromString(body) && pack->begin() == number && is_well_formed(*pack);
    if (good) packs_[number] = std::move(pack);
  } else {
    return false;
  }
  if (!good) from.fail();
  return true;
}

}  // namespace cairn::actors
