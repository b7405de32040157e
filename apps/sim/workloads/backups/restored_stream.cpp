#include "apps/sim/workloads/backups/restored_stream.hpp"

#include "actors/state/upkeep/compaction_table.hpp"
#include "apps/sim/cluster/direct_reads.hpp"

namespace cairn::sim {

result<restored_stream> read_restored(const actors::log_store& node, const std::string& name) {
  restored_stream found;
  std::vector<model_record> records;
  for (records_query query{.stream = name};;) {
    const actors::read_outcome got = read_at_last(node, {query});
    if (got.code != errc::none) return error{got.code, got.detail};
    const auto& page = got.as<records_reply>();
    for (const record_frame& frame : page.frames)
      add_records(records, frame, name);
    found.bounds = page.bounds;
    if (page.searched_to >= page.bounds.next) break;
    if (page.searched_to <= page.start) return error{errc::unavailable, "a read got nothing"};
    query.page.start = page.searched_to;
  }
  for (const model_record& record : records) {
    if (record.offset >= found.bounds.lowest.value()) found.records[record.offset] = record;
  }
  node.streams()->with_state([&](const actors::stream_state& state, const auto&) {
    found.cursors = cursors_in(state, *state.find(name));
    found.settings = state.find(name)->settings();
    stream_info info;
    state.compaction().describe(*state.find(name), info);
    found.purged_offset = info.purged_offset.value();
  });
  return found;
}

std::string past_records::check_written(const restored_stream& got) const {
  for (const auto& [offset, record] : got.records) {
    if (offset >= all_.records.size() || record.value != all_.records[offset].value ||
        record.time_ms != all_.records[offset].time_ms)
      return fmt::format("has a record that nobody wrote at offset {}", offset);
  }
  return {};
}

std::string past_records::about(std::string_view what, std::uint64_t offset) const {
  return fmt::format("{} at offset {} (position {}, {})", what, offset,
                     all_.records[offset].position, all_.fates.of(offset).text());
}

std::string past_records::check_shown(const restored_stream& got, std::uint64_t first) const {
  for (const auto& [offset, record] : got.records) {
    const record_fate& fate = all_.fates.of(offset);
    if (fate.aborted) return about("has an aborted record", offset);
    if (offset >= next_) return about("has a later record", offset);
    if (fate.decided > position_) return about("has an open record", offset);
    if (offset < first) return about("has a trimmed record", offset);
  }
  return {};
}

std::string past_records::check_missing(const restored_stream& got, std::uint64_t first,
                                        bool needs_keys) const {
  std::set<std::string> has_value;
  std::map<std::string, std::uint64_t> lacked;  // keys that differ, and the offset they lack
  for (std::uint64_t offset = first; offset < next_; ++offset) {
    const record_fate& fate = all_.fates.of(offset);
    if (fate.aborted || fate.decided > position_) continue;
    const bool is_there = got.records.contains(offset);
    if (!is_there && fate.dead == k_never) return about("lacks the record", offset);
    if (!fate.key) continue;
    if (is_there && fate.tombstone) has_value.erase(*fate.key);
    if (is_there && !fate.tombstone) has_value.insert(*fate.key);
    lacked.erase(*fate.key);
    if (!is_there && (!fate.tombstone || has_value.contains(*fate.key))) lacked[*fate.key] = offset;
  }
  if (lacked.empty() || !needs_keys) return {};
  return about("lacks the latest record of a key", lacked.begin()->second);
}

std::string past_records::check_purged(const restored_stream& got, std::uint64_t first) const {
  std::set<std::string> later_keys;
  for (std::uint64_t end = next_; end > std::max(first, got.purged_offset); --end) {
    const record_fate& fate = all_.fates.of(end - 1);
    if (fate.aborted || fate.decided > position_ || !fate.key) continue;
    if (later_keys.insert(*fate.key).second && !got.records.contains(end - 1))
      return about(fmt::format("is purged to {}, but lacks the tombstone", got.purged_offset),
                   end - 1);
  }
  return {};
}

}  // namespace cairn::sim
