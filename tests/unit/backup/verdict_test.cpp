// The proofs that a stream is exact at the point of a restore. Each case takes away the evidence
// for one proof, and leaves that for all the others.
#include "apps/backup/plan/verdict.hpp"

#include <doctest/doctest.h>

namespace cairn::backup::verdict_test {
namespace {

/// A stream that was created between two backups, had the offsets 0 to 4 at the point, and was
/// deleted before the later backup.
struct judged_stream {
  judged_stream() {
    row.id = 2;
    row.name = "team/orders";
    row.created_ms = 1000;
    seen().trail = stream_trail{.to = 5};
  }

  stream_evidence& seen() { return known.streams[row.id]; }
  /// The stream was not deleted: the later backup lists it with these offsets.
  void survive(std::uint64_t lowest, std::uint64_t next) {
    (known.later.streams[row.id] = row).bounds = {record_offset(lowest), record_offset(next)};
  }
  [[nodiscard]] bool is_exact() const {
    return stream_judge(known).judge(row).is == verdict::finding::exact;
  }
  [[nodiscard]] bool is_doubted_for(std::string_view words) const {
    const verdict found = stream_judge(known).judge(row);
    return found.is == verdict::finding::doubtful &&
           std::ranges::any_of(found.reasons, [words](std::string_view reason) {
             return reason.find(words) != std::string_view::npos;
           });
  }

  evidence known{restore_plan(), restore_point{.before_position = 100}};
  proto::saved_stream row;
};

TEST_CASE_FIXTURE(judged_stream, "verdict: a backup of a prefix lacks a stream that no list has") {
  seen().is_unlisted = true;
  CHECK(is_exact());
  known.later.source.prefix = "team/";
  CHECK(is_doubted_for("--prefix"));
  seen().is_unlisted = false;
  CHECK(is_exact());
}

TEST_CASE_FIXTURE(judged_stream, "verdict: one doubt does not hide another") {
  row.bounds.next = record_offset(3);
  known.later.compact_to[row.id] = 7;
  known.later.purged_offset[row.id] = 6;
  CHECK(is_doubted_for("compaction"));
  CHECK(is_doubted_for("deleted keys may come back"));
}

TEST_CASE_FIXTURE(judged_stream, "verdict: the last records before the point may be missing") {
  SUBCASE("the first record after the point does not follow on") {
    seen().continues_at = 5;
    CHECK(is_exact());
    seen().continues_at = 7;
  }
  SUBCASE("the later backup lists offsets that no run has") {
    survive(5, 5);
    CHECK(is_exact());
    survive(7, 7);
  }
  SUBCASE("the stream was deleted, and the cleaner ran before the later backup") {
    CHECK(is_exact());
    known.is_cleaned = true;
  }
  CHECK(is_doubted_for("removed before a backup"));
}

TEST_CASE_FIXTURE(judged_stream, "verdict: missing first records need a trim before the point") {
  seen().continues_at = 5;
  known.is_cleaned = true;
  seen().trail = stream_trail{.from = 2, .to = 5, .trimmed_to = 2};
  CHECK(is_exact());
  seen().trail = stream_trail{.from = 2, .to = 5, .trimmed_to = 1};
  CHECK(is_doubted_for("removed before a backup"));
}

TEST_CASE_FIXTURE(judged_stream, "verdict: a trim whose event is lost may precede the point") {
  survive(3, 5);
  known.lost_until_ms = row.created_ms - 1;
  CHECK(is_exact());
  known.lost_until_ms = row.created_ms;
  CHECK(is_doubted_for("trimmed"));
  survive(0, 5);
  CHECK(is_exact());
}

TEST_CASE_FIXTURE(judged_stream, "verdict: a partition may have had records before the first one") {
  known.end_ms = row.created_ms - 1;
  seen().trail.reset();
  seen().continues_at = 0;
  survive(0, 1);
  const proto::saved_stream first = row;
  row.id = first.id + 1;
  row.name = first.name + "~1";
  const auto finding = [&] {
    stream_judge judge(known);
    REQUIRE(judge.judge(first).is == verdict::finding::absent);
    return judge.judge(row).is;
  };
  survive(0, 0);
  CHECK(finding() == verdict::finding::absent);
  survive(0, 9);
  seen().continues_at = 0;
  CHECK(finding() == verdict::finding::absent);
  SUBCASE("they were trimmed, and cleaned before the backup") {
    survive(5, 9);
    seen().continues_at = 5;
  }
  SUBCASE("so were all later ones") {
    survive(9, 9);
    seen().continues_at.reset();
  }
  SUBCASE("they were compacted") {
    seen().has_gaps = true;
    known.later_gaps.add({row.id, 0, 5});
    known.later.compact_to[row.id] = 9;
  }
  CHECK(finding() == verdict::finding::doubtful);
}

TEST_CASE("split search: without a journal, a gap may be a part of a transaction") {
  restore_plan later;
  later.has_transactions = true;
  later.streams[2].name = "table";
  const proto::saved_run gap{.stream = 2, .count = 1, .bytes = {}, .sparse = true};
  const auto is_doubted = [&](bool goes_on) {
    split_search search(later, {}, {});
    search.pass(gap, true);
    if (goes_on) search.pass(gap, false);
    restore_plan plan = later;
    search.add_doubts(plan);
    return plan.caveats.doubtful.contains(k_split_transaction);
  };
  CHECK_FALSE(is_doubted(true));  // later records have replaced it, and show their own effect
  later.purged_offset[2] = 1;
  CHECK(is_doubted(true));
  CHECK_FALSE(is_doubted(false));
}

}  // namespace
}  // namespace cairn::backup::verdict_test
