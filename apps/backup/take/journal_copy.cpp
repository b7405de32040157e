#include "apps/backup/take/journal_copy.hpp"

#include "storage/base/planted_bug.hpp"

namespace cairn::backup {

status journal_copy::read(const cluster_access& cluster, log_range listed, std::uint64_t since,
                          gap_book& book) {
  *this = {};
  const std::uint64_t begin = listed.lowest.value();
  end_ = listed.next.value();
  covers_list_ = begin == end_;
  const auto bytes = cluster.read(
      {.what = saved_streams_query{.consumers = std::string(proto::k_consumers_journal)},
       .linearizable = true});
  if (bytes.code() == errc::invalid_argument) return {};
  const auto page = bytes ? proto::decode_page(*bytes) : bytes.error();
  auto saved = page ? proto::attached<v1::SavedJournal>(*page) : page.error();
  if (!saved) return saved.error();
  journal_ = *std::move(saved);
  for (const proto::saved_range& range : page->aborted)
    book.was_aborted(range);
  covers_list_ |= proto::journal_point{begin}.is_within(journal_);
  return proto::visit_steps(journal_, {std::min(since, begin)}, [&](const v1::JournalStep& step) {
    for (const v1::JournalRange& range : step.aborted())
      book.was_aborted(range_of(range));
    if (begin == end_ || step.position() >= end_ || !proto::journal_point{begin}.precedes(step))
      return;
    if (proto::journal_point{end_}.splits(step)) covers_list_ = false;
    moved_.redo(step);
  });
}

status journal_copy::update(proto::backup_page& page) const {
  if (!covers_list_) return {};
  page.begin = page.end = end_;
  return planted(94) ? status() : moved_.apply(page);
}

status journal_copy::keep(const std::function<bool(std::uint64_t)>& stream) {
  const auto thin = [&stream](auto& rows) {
    const auto is_other = [&stream](const auto& one) { return !stream(one.stream_id()); };
    rows.erase(std::remove_if(rows.begin(), rows.end(), is_other), rows.end());
  };
  thin(*journal_.mutable_kept());
  for (std::string& bytes : *journal_.mutable_chunks()) {
    auto chunk = proto::parse_chunk(bytes);
    if (!chunk) return chunk.error();
    for (v1::JournalStep& step : *chunk->mutable_steps()) {
      thin(*step.mutable_moves());
      thin(*step.mutable_removals());
      thin(*step.mutable_committed());
    }
    bytes = chunk->SerializeAsString();
  }
  return {};
}

void journal_copy::move_to(proto::backup_page& page) {
  if (journal_.has_head()) proto::attach(page, std::exchange(journal_, {}));
}

}  // namespace cairn::backup
