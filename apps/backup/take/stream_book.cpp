#include "apps/backup/take/stream_book.hpp"

#include "storage/base/topic.hpp"

namespace cairn::backup {

void stream_book::set(std::uint64_t id, const stream_facts& facts) {
  const stream_trail& has = facts.trail;
  const log_range listed = facts.listed.value_or(log_range{});
  const std::uint64_t flags =
      (facts.listed ? list_ << 2U : 0) | (has.has_gaps ? 2U : 0U) | (has.deleted ? 1U : 0U);
  rows_.set(id, pack_numbers({flags, listed.next.value(), listed.lowest.value(), has.to, has.from,
                              static_cast<std::uint64_t>(has.last_ms), has.trimmed_to,
                              facts.last_end.value()}));
}

stream_facts stream_book::unpack(std::string_view row) const {
  const auto [flags, next, lowest, to, from, last_ms, trimmed_to, last_end] = unpack_numbers(row);
  stream_facts facts{
      {from, to, trimmed_to, static_cast<unix_ms>(last_ms), (flags & 1U) != 0, (flags & 2U) != 0},
      std::nullopt,
      record_offset(last_end)};
  if (list_ != 0 && flags >> 2U == list_)
    facts.listed = log_range{record_offset(lowest), record_offset(next)};
  return facts;
}

void stream_book::inherit(const proto::backup_page& page, bool has_bucket) {
  for (const proto::saved_stream& s : page.streams) {
    stream_facts facts = of(s.id);
    // Without the bucket, the cluster may name a lower offset than it did then.
    facts.trail = {s.bounds.lowest.value(), s.bounds.next.value(),
                   has_bucket ? 0 : s.bounds.lowest.value()};
    if (!has_bucket) facts.last_end = s.bounds.next;
    set(s.id, facts);
  }
  // It also does where a gap has grown backwards, over records that had expired.
  for (const proto::compaction_mark& mark : page.marks) {
    if (!knows(mark.stream)) continue;
    stream_facts facts = of(mark.stream);
    facts.trail.trimmed_to = facts.trail.from;
    facts.trail.has_gaps = true;
    set(mark.stream, facts);
  }
}

void stream_book::start_over() {
  for (auto row = rows_.first(); row; row = rows_.after(row->id))
    set(row->id, {.listed = unpack(row->text).listed});
}

bool stream_book::any_listed(
    const std::function<bool(std::uint64_t, const stream_trail&, log_range)>& holds) const {
  for (auto row = rows_.first(); row; row = rows_.after(row->id)) {
    const stream_facts facts = unpack(row->text);
    if (facts.listed && holds(row->id, facts.trail, *facts.listed)) return true;
  }
  return false;
}

void stream_book::begin_list() {
  ++list_;
  spool_.emplace(directory_);
  page_bytes_.clear();
  last_page_ = {};
  keeps_last_page_ = false;
}

status stream_book::add_page(const proto::backup_page& page) {
  CAIRN_CHECK(spool_.has_value(), "no list has begun");
  if (std::exchange(keeps_last_page_, !page.streams.empty() || !page.defaults.empty())) {
    if (auto added = spool_->add(last_page_.text()); !added) return added;
    page_bytes_.push_back(last_page_.size());
  }
  last_page_ = shared_bytes::from(proto::encode_page(page));
  for (const proto::saved_stream& s : page.streams) {
    stream_facts facts = of(s.id);
    facts.listed = s.bounds;
    set(s.id, facts);
  }
  return {};
}

status stream_book::read_pages(const std::function<status(proto::backup_page&, bool)>& take) const {
  CAIRN_CHECK(spool_ && !last_page_.empty(), "the list has no page");
  const auto pass = [&take](const result<shared_bytes>& bytes, bool is_last) -> status {
    auto page = bytes ? proto::decode_page(*bytes) : bytes.error();
    return page ? take(*page, is_last) : page.error();
  };
  std::uint64_t first = 0;
  for (const std::size_t size : page_bytes_) {
    if (auto taken = pass(spool_->read(first, size), false); !taken) return taken;
    first += size;
  }
  return pass(last_page_, true);
}

result<name_set> stream_book::topics_where(const std::function<bool(std::uint64_t)>& has_stream,
                                           std::size_t count) const {
  name_set topics;
  const status read = read_pages([&](const proto::backup_page& page, bool) {
    for (const proto::saved_stream& s : page.streams) {
      if (has_stream(s.id)) topics.emplace(first_partition_of(s.name));
      if (topics.size() > count) topics.erase(std::prev(topics.end()));
    }
    return status();
  });
  if (!read) return read.error();
  return topics;
}

}  // namespace cairn::backup
