#include "apps/sim/workloads/streams/read_checker.hpp"

#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/faults/disk_faults.hpp"
#include "apps/sim/model/names.hpp"

namespace cairn::sim {

// A node mends a table during the read, unless it cannot write.
bool read_checker::may_find_damage(const node& n) const {
  const swarm& s = cluster_.options;
  return n.flipped || !n.rot.empty() || n.rotten_records ||
         (n.rotten_tables &&
          (s[opt::disk_full_ms] + s[opt::sync_error_ms] != 0 || n.capacity_bytes));
}

std::optional<read_call> read_checker::check_page(const node& n, std::uint64_t stream,
                                                  const actors::read_outcome& got) {
  const std::string name = stream_name(stream);
  read_call read;
  read.where = fmt::format("node {}, stream {}", n.id.value(), name);
  // A failed read is checked too, as far as it has come.
  const auto* const found = std::get_if<records_reply>(&got.reply);
  const records_reply page = found == nullptr ? records_reply{} : *found;
  read.from = page.start.value();
  read.end = page.bounds.next.value();
  if (got.code == errc::not_found) return read;

  const model::stream* const expected = cluster_.records.find(page.stream_id);
  if (expected == nullptr || page.bounds.lowest.value() > expected->lowest ||
      *read.end > expected->records.size()) {
    n.fail(read.where + ": its offsets differ from the model");
    return std::nullopt;
  }
  if (got.code != errc::none) {
    const bool is_excused = got.code == errc::offset_trimmed ||
                            got.code == errc::offset_not_written ||
                            (got.code == errc::unavailable && read.from < expected->lowest) ||
                            (got.code == errc::corruption && may_find_damage(n));
    if (!is_excused) n.fail("a read failed: " + got.detail);
    return std::nullopt;
  }
  std::vector<model_record> records;
  for (const record_frame& frame : page.frames) {
    add_records(records, frame, name);
    if (frame.rest_count != 0) cluster_.counts.add("reads", "cut frames");
  }
  for (const model_record& record : records) {
    if (record.offset >= *read.end || record != expected->records[record.offset])
      n.fail(fmt::format("{} has a wrong record at offset {}", read.where, record.offset));
    if (record.offset >= read.from) read.records.push_back({record.offset, record.value});
  }
  return read;
}

std::optional<read_call> read_checker::read_stream(const node& n, std::uint64_t stream) {
  records_query query{.stream = stream_name(stream), .page = {.max_records = 1000}};
  auto read = check_page(n, stream, read_at_last(*n.store, {query}));
  while (read && read->from + read->records.size() < *read->end) {
    query.page.start = record_offset(read->from + read->records.size());
    const auto more = check_page(n, stream, read_at_last(*n.store, {query}));
    if (!more || more->records.empty()) return std::nullopt;
    read->records.insert(read->records.end(), more->records.begin(), more->records.end());
  }
  return read;
}

void read_checker::check_log(const node& n) const {
  const model& all = cluster_.records;
  const auto records = read_log(*n.store, cluster_.log.end());
  if (!records) return n.fail(records.error().detail);
  std::vector<model_record> live = all.live_records();
  std::erase_if(live, [&](const model_record& one) {
    const record_fate& fate = all.find(one.stream)->fates.of(one.offset);
    return fate.hidden != k_never ||
           (fate.dead != k_never &&
            !std::ranges::binary_search(*records, one.position, {}, &model_record::position));
  });
  if (*records != live) {
    return n.fail(fmt::format("the {} records of its log differ from the {} of the model",
                              records->size(), live.size()));
  }
  if (n.store->streams()->summary().streams != all.ids().size())
    n.fail("its streams differ from the model");
}

}  // namespace cairn::sim
