// A page of a backup, as it may come from a target, a node or POST /v1/restore. A page that decodes
// survives a round trip, and its runs can be split without losing or gaining a byte.
#include "apps/backup/plan/whole_point.hpp"
#include "apps/backup/take/backup.hpp"
#include "proto/record_codec.hpp"

namespace {

void fuzz_journal(const std::string& bytes) {
  using namespace cairn;
  const auto chunk = proto::parse_chunk(bytes);
  if (!chunk) return;
  const v1::JournalStep merged = proto::merge_steps(*chunk);
  const std::uint64_t point = merged.position() + merged.span() / 2;
  CAIRN_CHECK(proto::start_of_append(chunk->steps(0), point) <= point, "a point moves forward");
  backup::restore_plan plan;
  plan.journal.add_chunks(bytes);
  const auto undone = backup::undo_steps(plan, {.before_position = point}, 0);
  CAIRN_CHECK(undone.ok(), "a sound journal cannot be undone");
  undone->cursors.apply(plan.kafka, [](std::uint64_t) { return true; });
}

}  // namespace

extern "C" int backup_page_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn;
  fuzz_journal({reinterpret_cast<const char*>(data), size});
  auto page = proto::decode_page({nullptr, {reinterpret_cast<const std::byte*>(data), size}});
  if (!page) return 0;
  const std::string bytes = proto::encode_page(*page);
  const auto again = proto::decode_page({nullptr, as_byte_span(bytes)});
  CAIRN_CHECK(again.ok() && proto::encode_page(*again) == bytes, "a page changes in a round trip");
  CAIRN_CHECK(again->positions() == page->positions(), "a page changes its size in the log");
  if (backup::saved_consumers consumers; consumers.take(*page)) {
    const backup::consumer_names wider = consumers.limit_to("a");
    for (const std::string& name : wider.subscriptions)
      CAIRN_CHECK(!consumers.subscriptions.contains(name), "a subscription is kept and left out");
  }
  if (backup::saved_kafka kafka; kafka.take(*page)) {
    proto::backup_page bare = *page;
    backup::saved_kafka kept;
    CAIRN_CHECK(backup::keep_only_kafka(bare).ok() && kept.take(bare).ok() &&
                    kept.topics.size() == kafka.topics.size() &&
                    kept.groups.size() == kafka.groups.size(),
                "topics or groups are removed with the consumers");
  }
  backup::gap_book book;
  book.inherit(*page);
  if (book.take_ended()) book.decided(*page);
  proto::backup_page list;
  book.complete(list);
  CAIRN_CHECK(
      std::ranges::all_of(list.aborted, [](const auto& one) { return one.first < one.end; }),
      "an aborted range is empty");
  backup::stream_trail trail;
  for (proto::saved_run& rest : page->runs) {
    trail.follow(rest);
    static_cast<void>(backup::has_kafka_fields(rest));
    const proto::saved_run whole = rest;
    const proto::saved_run front = backup::split_off(rest, whole.count / 2);
    CAIRN_CHECK(front.count + rest.count == whole.count &&
                    (whole.sparse || front.bytes.size() + rest.bytes.size() == whole.bytes.size()),
                "the parts of a run do not add up");
    if (const auto count = proto::count_records(whole.bytes.span());
        whole.sparse && count && *count == whole.count) {
      CAIRN_CHECK(spread_of(front).count + spread_of(rest).count == spread_of(whole).count,
                  "a split at a skip loses records");
    }
  }
  return 0;
}
