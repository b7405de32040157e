// A page of streams and records. Nodes export pages, backups store them, and restore commands carry
// them into the log. See docs/internals/formats/backup.md.
#pragma once

#include "storage/base/result.hpp"
#include "storage/base/stream.hpp"

#include <vector>

namespace cairn::proto {

/// A stream that is being restored has a cursor with this prefix. Clients cannot use such a name.
inline constexpr std::string_view k_restore_mark = "_restore/";
/// The prefix of that cursor if the records come from Kafka.
inline constexpr std::string_view k_import_mark = "_restore/kafka/";
/// Pages end at about this size, or after this many runs or streams.
inline constexpr std::size_t k_page_bytes = 4 * 1024 * 1024;
inline constexpr std::size_t k_page_rows = 16 * 1024;
/// Room for the largest record, and less than the largest entry.
inline constexpr std::size_t k_restore_bytes_max = 18 * 1024 * 1024;

struct saved_stream : stream_info {
  std::uint64_t id = 0;
  std::string last_seq;  ///< Stream-Seq
  std::vector<cursor_info> cursors;
};

struct saved_run {
  std::uint64_t stream = 0;  ///< its id
  std::uint64_t offset = 0;
  std::uint64_t count = 0;  ///< 0: `bytes` are the command that deleted or trimmed the stream
  std::uint64_t position = 0;
  unix_ms time_ms = 0;
  shared_bytes bytes;
  bool sparse = false;  ///< its stream may have gaps; only then may `bytes` have skips or be empty
  std::uint64_t rest_count = 0;  ///< offsets of its append that follow; not encoded

  /// A gap has the position and time of the last run that it replaces. That may be after its page.
  [[nodiscard]] bool is_gap() const { return count > 0 && bytes.empty(); }
  [[nodiscard]] std::uint64_t positions() const { return is_gap() ? 1 : count; }
};

/// The offsets [first, end) of a transaction. Never empty.
struct saved_range {
  std::uint64_t stream = 0;
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  std::uint64_t position = 0;  ///< its records are not below this
};

struct compaction_mark {
  std::uint64_t stream = 0;
  std::uint64_t compact_to = 0;
  std::uint64_t compacted_offset = 0;  ///< in a copy, at least the purge that it has inherited
  std::uint64_t purged_offset = 0;
};

/// What a restore command does with its page. Each step can be repeated. The numbers are on disk.
enum class restore_step : std::uint8_t {
  none = 0,
  cluster = 1,  ///< raises `streams_max` and `last_stream_id`, and adds missing defaults
  open = 2,     ///< creates the streams, empty and closed to appends; their one cursor is the mark
  fill = 3,     ///< adds the runs
  finish = 4,   ///< gives the streams their settings and cursors, and removes the mark
};

struct backup_page {
  restore_step step = restore_step::none;
  /// The positions that the runs cover, or during which the streams were read.
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  /// With runs: dead records below this position may be missing. With streams: how many
  /// subscriptions and cursors the log has at `end`.
  std::uint64_t cleaned_to = 0;
  unix_ms time_ms = 0;        ///< of the log at `end`; only with streams
  std::uint64_t next_id = 0;  ///< where the list of streams continues; 0: it is complete
  std::uint64_t last_stream_id = 0;
  std::uint64_t streams_max = 0;
  std::vector<std::pair<std::string, stream_settings>> defaults{};
  std::vector<saved_stream> streams{};
  std::vector<saved_run> runs{};
  /// With streams: the cluster knows transactional ids. In a parcel with runs: some may be open.
  bool has_transactions = false;
  /// Of its streams that may have gaps, or of those that lack records in its runs. In the step
  /// `finish`: the `purged_offset` that the streams inherit.
  std::vector<compaction_mark> marks{};
  // Of all streams, in the last page of a list. A restore makes gaps of both.
  std::vector<saved_range> open{};
  std::vector<saved_range> aborted{};

  /// How many positions it takes in the log as a restore command.
  [[nodiscard]] std::uint64_t positions() const;
  /// True if it has something that came with k_cluster_version_gaps.
  [[nodiscard]] bool is_later() const;
};

[[nodiscard]] std::string encode_page(const backup_page& page);
/// The runs share `bytes`. Does not check names or records. corruption; unsupported: a newer
/// format.
[[nodiscard]] result<backup_page> decode_page(const shared_bytes& bytes);

/// True if a page with is_later() starts like this.
[[nodiscard]] bool is_later_page(byte_span bytes);
/// The last setting after the frozen ones that this page uses. Null: none, or it is malformed.
[[nodiscard]] const stream_setting* newest_further_setting(byte_span bytes);

/// Where the records of a run are, in offsets from its start. All 0 without records.
struct record_spread {
  std::uint64_t count = 0;
  std::uint64_t first = 0;
  std::uint64_t end = 0;
};
[[nodiscard]] record_spread spread_of(const saved_run& r);

/// Makes one run of the pieces of each append, with skips for those that are gaps. The gaps stay
/// too. Lost records join no others. So a backup does not show where a node has cut its runs.
void join_pieces(std::vector<saved_run>& runs);

/// An upper bound of the encoded size.
[[nodiscard]] std::size_t saved_bytes(const saved_stream& s);

}  // namespace cairn::proto
