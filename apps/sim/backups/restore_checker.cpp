#include "apps/sim/backups/restore_checker.hpp"

#include "apps/sim/direct_reads.hpp"

#include <fmt/ranges.h>

namespace cairn::sim {
namespace {

struct restored_stream {
  log_range bounds;
  std::map<std::uint64_t, model_record> records;  // by offset
  cursor_offsets cursors;
};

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
  found.cursors = node.streams()->with_state(
      [&](const auto& state, const auto&) { return cursors_in(state, *state.find(name)); });
  return found;
}

/// Judges one stream of the old cluster. The functions return what is wrong with it.
class stream_judge {
public:
  stream_judge(const restore_claim& claim, const cluster_past& past, std::uint64_t id)
      : claim_(claim),
        was_(past.streams().at(id)),
        all_(*past.records().find(id)),
        lowest_(claim.of_history ? all_.lowest : was_.lowest.at(claim.position)),
        next_(static_cast<std::uint64_t>(
            std::ranges::lower_bound(all_.records, claim.position, {}, &model_record::position) -
            all_.records.begin())) {}

  [[nodiscard]] std::string check_absent() const {
    const bool is_gone =
        claim_.of_history ? was_.deleted != k_never : was_.deleted <= claim_.position;
    if (is_gone || was_.created > claim_.position || claim_.may_lack_streams) return {};
    return lowest_ >= next_ && claim_.maybe_empty.contains(was_.name) ? "" : "is missing";
  }

  [[nodiscard]] std::string check(const restored_stream& got) const {
    for (const auto& [offset, record] : got.records) {
      if (offset >= all_.records.size() || record.value != all_.records[offset].value ||
          record.time_ms != all_.records[offset].time_ms)
        return fmt::format("has a record that nobody wrote at offset {}", offset);
    }
    if (claim_.doubtful.contains(was_.name)) return {};
    if (was_.deleted <= claim_.position) return "is back, although it was deleted";
    if (std::string wrong = check_shown(got); !wrong.empty()) return wrong;
    if (std::string wrong = check_missing(got); !wrong.empty()) return wrong;
    if (claim_.of_history) return {};
    // A gap that spans the position does not show where the stream ended.
    if (all_.fates.empty() && got.bounds.next.value() != next_) return "has another end";
    const cursor_offsets& cursors = was_.cursors.at(claim_.position);
    const std::uint64_t end = claim_.limits_cursors ? got.bounds.next.value() : k_never;
    const auto is_same = [end](const auto& has, const auto& had) {
      return has == had || (has.first == had.first && has.second == std::min(had.second, end));
    };
    if (claim_.has_inexact_cursors || std::ranges::equal(got.cursors, cursors, is_same)) return {};
    return fmt::format("has the cursors and offsets {}, not {}", got.cursors, cursors);
  }

  [[nodiscard]] std::string text() const {
    return fmt::format("it had [{}, {}), was created at {}{}", lowest_, next_, was_.created,
                       was_.deleted == k_never ? "" : fmt::format(", deleted at {}", was_.deleted));
  }

private:
  [[nodiscard]] std::string about(std::string_view what, std::uint64_t offset) const {
    return fmt::format("{} at offset {} (position {}, {})", what, offset,
                       all_.records[offset].position, all_.fates.of(offset).text());
  }

  // Expired and replaced records may come back. The new cluster removes them again.
  [[nodiscard]] std::string check_shown(const restored_stream& got) const {
    for (const auto& [offset, record] : got.records) {
      const record_fate& fate = all_.fates.of(offset);
      if (fate.aborted) return about("has an aborted record", offset);
      if (offset >= next_) return about("has a later record", offset);
      if (fate.decided > claim_.position) return about("has an open record", offset);
      if (offset < was_.trimmed.at(claim_.position)) return about("has a trimmed record", offset);
    }
    return {};
  }

  // Only compaction may leave out a committed record, and each key must keep its latest value.
  [[nodiscard]] std::string check_missing(const restored_stream& got) const {
    const std::uint64_t first = claim_.expiring.contains(was_.name)
                                    ? std::max(lowest_, got.bounds.lowest.value())
                                    : lowest_;
    std::set<std::string> has_value;
    std::map<std::string, std::uint64_t> lacked;  // keys that differ, and the offset they lack
    for (std::uint64_t offset = first; offset < next_; ++offset) {
      const record_fate& fate = all_.fates.of(offset);
      if (fate.aborted || fate.decided > claim_.position) continue;
      const bool is_there = got.records.contains(offset);
      if (!is_there && fate.dead == k_never) return about("lacks the record", offset);
      if (!fate.key) continue;
      if (is_there && fate.tombstone) has_value.erase(*fate.key);
      if (is_there && !fate.tombstone) has_value.insert(*fate.key);
      lacked.erase(*fate.key);
      if (!is_there && (!fate.tombstone || has_value.contains(*fate.key)))
        lacked[*fate.key] = offset;
    }
    if (lacked.empty() || claim_.compacted.contains(was_.name)) return {};
    return about("lacks the latest record of a key", lacked.begin()->second);
  }

  const restore_claim& claim_;
  const cluster_past::stream& was_;
  const model::stream& all_;
  const std::uint64_t lowest_;
  const std::uint64_t next_;
};

std::string check_at_position(const actors::log_store& node, const restore_claim& claim,
                              const cluster_past& past) {
  for (const auto& [id, was] : past.streams()) {
    const stream_judge judge(claim, past, id);
    std::string wrong;
    if (const auto named = claim.ids.find(was.name);
        named == claim.ids.end() || named->second != id) {
      wrong = judge.check_absent();
    } else if (const auto got = read_restored(node, was.name); !got) {
      wrong = "cannot be read: " + got.error().detail;
    } else if (wrong = judge.check(*got); !wrong.empty()) {
      wrong +=
          fmt::format("; it has [{}, {})", got->bounds.lowest.value(), got->bounds.next.value());
    }
    if (wrong.empty()) continue;
    return fmt::format("stream {} {} {}; at position {} {}", id, was.name, wrong, claim.position,
                       judge.text());
  }
  return {};
}

/// The positions after `position` at which a transaction ends, up to the next record.
std::set<std::uint64_t> ends_before_next_record(const model& records, std::uint64_t position) {
  std::set<std::uint64_t> ends;
  std::uint64_t next = k_never - 1;
  for (const auto& [id, s] : records.streams()) {
    for (const model_record& record : s.records) {
      if (record.position >= position) next = std::min(next, record.position);
      ends.insert(s.fates.of(record.offset).decided);
    }
  }
  return {ends.upper_bound(position), ends.upper_bound(next)};
}

/// The end of the append that `position` is inside, if only parts without records are left of it.
std::set<std::uint64_t> end_of_conditions(const cluster_past& past, std::uint64_t position) {
  const std::uint64_t start = past.start_of_write(position);
  std::uint64_t end = position;
  while (past.start_of_write(end) != end)
    ++end;
  bool has_begun = false;
  for (const auto& [id, s] : past.records().streams()) {
    for (const model_record& record : s.records) {
      if (record.position >= position && record.position < end) return {};
      has_begun |= record.position >= start && record.position < position;
    }
  }
  return has_begun ? std::set{end} : std::set<std::uint64_t>();
}

}  // namespace

std::string check_restored(const actors::log_store& node, const restore_claim& claim,
                           const cluster_past& past) {
  std::string wrong = check_at_position(node, claim, past);
  if (wrong.empty() || (!claim.of_history && !claim.asked)) return wrong;
  restore_claim later = claim;
  for (const std::uint64_t end : claim.asked
                                     ? end_of_conditions(past, *claim.asked)
                                     : ends_before_next_record(past.records(), claim.position)) {
    later.position = end;
    if (check_at_position(node, later, past).empty()) return {};
  }
  return wrong;
}

}  // namespace cairn::sim
