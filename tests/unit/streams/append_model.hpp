// A model of the log for tests of searches. It uses no search and no run table: only what the test
// has appended, and the name and the trim of each stream.
#pragma once

#include "actors/streams/read/run_search.hpp"
#include "tests/unit/streams/modelled_stream.hpp"

namespace cairn::testing {

class append_model {
public:
  using positions = std::vector<std::uint64_t>;

  struct stream {
    std::uint64_t id = 0;
    std::uint64_t first = 0;  ///< its live records are among the offsets [first, end)
    std::uint64_t end = 0;
    std::uint64_t last_run = 0;
  };
  /// What is live under a prefix.
  struct selection {
    positions records;
    positions runs;
    std::map<std::string, stream> streams;
    std::uint64_t gaps = 0;  ///< aborted or replaced records
  };

  /// `node` must outlive it.
  explicit append_model(const gap_reads_test::modelled_stream& node) : node_(node) {}

  /// Call it after each append to this stream. It ignores one that was refused.
  void note(std::string_view name) {
    const actors::stream_view s = actors::view_of(*node_.log->streams(), name);
    const std::uint64_t end = node_.log->log().next_offset().value();
    std::uint64_t& next = next_offsets_[s.id];
    const std::uint64_t run = end - (s.info.bounds.next.value() - next);
    for (std::uint64_t at = run; at < end; ++at)
      records_[at] = {s.id, next++, run};
  }

  [[nodiscard]] selection select(std::string_view prefix) const {
    selection all;
    for (const auto& [position, r] : records_) {
      const actors::stream_view s = actors::view_of(*node_.log->streams(), r.stream_id);
      if (s.id == 0 || !s.info.name.starts_with(prefix) || r.offset < s.floor.offset) continue;
      if (s.info.name == "s" && !node_.live.contains(r.offset)) {
        ++all.gaps;
        continue;
      }
      all.records.push_back(position);
      if (all.runs.empty() || all.runs.back() != r.run) all.runs.push_back(r.run);
      stream& own = all.streams.try_emplace(s.info.name, stream{s.id, r.offset}).first->second;
      own.end = r.offset + 1;
      own.last_run = r.run;
    }
    return all;
  }

  /// Where the run of each of these positions starts. Leaves out events, and appends not noted.
  [[nodiscard]] positions runs_at(const positions& found) const {
    positions runs;
    for (const std::uint64_t at : found) {
      if (records_.contains(at)) runs.push_back(records_.at(at).run);
    }
    return runs;
  }

private:
  struct record {
    std::uint64_t stream_id = 0;
    std::uint64_t offset = 0;
    std::uint64_t run = 0;
  };

  const gap_reads_test::modelled_stream& node_;
  std::map<std::uint64_t, record> records_;              // by position
  std::map<std::uint64_t, std::uint64_t> next_offsets_;  // by stream id
};

}  // namespace cairn::testing
