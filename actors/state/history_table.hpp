// Which object in the bucket holds which positions, and which objects may be deleted. A part of
// stream_state. See docs/adr/0091-history-in-a-bucket.md.
//
// Invariants: the packs cover the positions below end() without a gap. Each job makes at most one
// object, which is either open, a pack or trash, and moves only in that order. So an object that
// any member's state calls trash is never needed again.
#pragma once

#include "actors/state/state_rows.hpp"
#include "proto/cairn/v1/history.pb.h"
#include "storage/base/append.hpp"

#include <map>
#include <memory>
#include <set>

namespace cairn::actors {

/// Tokens have this bit, so they differ from the numbers of local files.
inline constexpr std::uint64_t k_pack_token_bit = std::uint64_t{1} << 62U;

[[nodiscard]] std::string pack_name(std::uint64_t job, std::uint64_t token);

using pack_row = std::shared_ptr<const v1::PackRow>;

/// Pure. Owner: one thread at a time.
class history_table {
public:
  /// Where a command is in the log.
  struct place {
    log_index entry;
    record_offset entry_position;
    unix_ms time_ms = 0;
    std::uint64_t first_stream_bytes = 0;  ///< see byte_origin.hpp
  };

  [[nodiscard]] const v1::HistoryRow& head() const { return head_; }
  /// By their first position.
  [[nodiscard]] const std::map<std::uint64_t, pack_row>& packs() const { return packs_; }
  /// Those that overlap the positions [begin, end).
  [[nodiscard]] std::vector<pack_row> packs_in(std::uint64_t begin, std::uint64_t end) const;
  /// The first one with an object that ends after `position`; null if there is none.
  [[nodiscard]] pack_row object_after(std::uint64_t position) const;
  /// By job.
  [[nodiscard]] const std::map<std::uint64_t, v1::TrashRow>& trash() const { return trash_; }
  [[nodiscard]] std::uint64_t end() const;
  /// True while an object of one of the jobs up to this one waits for its first deletion.
  [[nodiscard]] bool has_undeleted(std::uint64_t last_job) const;

  /// `body` is a v1::HistoryCommand. Changes nothing if it fails.
  [[nodiscard]] append_outcome apply(std::string_view body, const place& at);

  /// See the functions of subscription_table with the same names.
  void mark_all_changed();
  void take_piece(state_rows& to);
  void put_head(state_rows& to) const;
  bool restore(row_subkind subkind, std::uint64_t number, const std::string& body,
               varint_reader& from);

private:
  // False: refused.
  [[nodiscard]] bool begin(const v1::HistoryCommand::Begin& c, const place& at);
  [[nodiscard]] bool commit(const v1::HistoryCommand::Commit& c, const place& at);
  [[nodiscard]] bool note_deleted(const v1::HistoryCommand::Deleted& c, const place& at);
  [[nodiscard]] bool note_swept(const v1::HistoryCommand::Swept& c, const place& at);
  void throw_away(std::uint64_t job, std::uint64_t token, unix_ms time_ms);

  v1::HistoryRow head_;
  std::map<std::uint64_t, pack_row> packs_;
  std::map<std::uint64_t, v1::TrashRow> trash_;
  std::set<std::uint64_t> changed_packs_;  // keys of packs_, and those that it has lost
  std::set<std::uint64_t> changed_trash_;  // likewise
};

}  // namespace cairn::actors
