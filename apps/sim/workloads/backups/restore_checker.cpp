#include "apps/sim/workloads/backups/restore_checker.hpp"

#include "apps/sim/model/records.hpp"
#include "apps/sim/workloads/backups/restored_stream.hpp"

#include <fmt/ranges.h>
#include <ranges>

namespace cairn::sim {
namespace {

/// An entry that deletes the stream leaves no `lowest`, but it may trim the stream first.
std::uint64_t lowest_at(const cluster_past::stream& s, std::uint64_t position) {
  return std::max(s.lowest.at(position), s.trimmed.at(position));
}

/// Judges one stream of the old cluster. The functions return what is wrong with it.
class stream_judge {
public:
  stream_judge(const restore_claim& claim, const cluster_past& past, std::uint64_t id)
      : claim_(claim),
        was_(past.streams().at(id)),
        all_(*past.records().find(id)),
        lowest_(claim.of_history ? all_.lowest : lowest_at(was_, claim.position)),
        next_(all_.offset_at(claim.position)) {}

  [[nodiscard]] std::string check_absent() const {
    const bool is_gone =
        claim_.of_history ? was_.deleted != k_never : was_.deleted <= claim_.position;
    if (is_gone || was_.created > claim_.position || claim_.may_lack_streams) return {};
    // No reader sees aborted records, and their gap does not show when they were written.
    const bool was_empty =
        std::ranges::all_of(std::views::iota(std::min(lowest_, next_), next_),
                            [this](std::uint64_t offset) { return all_.fates.of(offset).aborted; });
    return was_empty && claim_.maybe_empty.contains(was_.name) ? "" : "is missing";
  }

  [[nodiscard]] std::string check(const restored_stream& got) const {
    const past_records then(all_, claim_.position);
    if (std::string wrong = then.check_written(got); !wrong.empty()) return wrong;
    if (claim_.doubtful.contains(was_.name)) return {};
    if (was_.deleted <= claim_.position) return "is back, although it was deleted";
    // Expired and replaced records may come back. The new cluster removes them again.
    if (std::string wrong = then.check_shown(got, was_.trimmed.at(claim_.position)); !wrong.empty())
      return wrong;
    const std::uint64_t first = claim_.expiring.contains(was_.name)
                                    ? std::max(lowest_, got.bounds.lowest.value())
                                    : lowest_;
    const bool needs_keys = !claim_.compacted.contains(was_.name);
    if (std::string wrong = then.check_missing(got, first, needs_keys); !wrong.empty())
      return wrong;
    if (std::string wrong = needs_keys ? then.check_purged(got, first) : ""; !wrong.empty())
      return wrong;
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
  const restore_claim& claim_;
  const cluster_past::stream& was_;
  const model::stream& all_;
  const std::uint64_t lowest_;
  const std::uint64_t next_;
};

std::string check_at_position(const actors::log_store& node, const restore_claim& claim,
                              const cluster_past& past) {
  for (const auto& [id, was] : past.streams()) {
    if (was.name == k_stalled_copy) continue;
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
