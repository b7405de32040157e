// Which object in the bucket holds which positions, and which objects may be deleted. See
// docs/internals/adr/0091-history-in-a-bucket.md.
//
// Invariants: the packs cover the positions below end() without a gap. Each job makes at most one
// object, which is either open, in use or trash, and moves only in that order. So an object that
// any member's state calls trash is never needed again. A stranger's object gets a job of its own
// when it moves to the trash.
#pragma once

#include "actors/state/rows/row_table.hpp"
#include "proto/cairn/v1/history.pb.h"

#include <memory>

namespace cairn::actors {

/// The history row lists this many of the last tenures.
inline constexpr int k_tenures_max = 32;

/// Tokens have this bit, so they differ from the numbers of local files.
inline constexpr std::uint64_t k_pack_token_bit = std::uint64_t{1} << 62U;

inline constexpr const char* k_catalog_prefix = "catalog-";
/// The state holds the names of at most this many unknown objects.
inline constexpr int k_unknown_names_max = 4096;

[[nodiscard]] std::string pack_name(std::uint64_t job, std::uint64_t token);
[[nodiscard]] std::string catalog_name(std::uint64_t job, std::uint64_t token);
[[nodiscard]] std::string name_of(const v1::PackRow& pack);
[[nodiscard]] std::string name_of(const v1::CatalogRow& catalog);
[[nodiscard]] std::string name_of(std::uint64_t job, const v1::TrashRow& trash);
/// Of the object that the open job makes. Empty: no job is open.
[[nodiscard]] std::string open_name(const v1::HistoryRow& head);
/// Nothing: it is not the name of a pack or of a catalog.
[[nodiscard]] std::optional<std::uint64_t> job_of(std::string_view name);
[[nodiscard]] inline bool is_catalog(std::string_view name) {
  return name.starts_with(k_catalog_prefix);
}
/// True if a reader can open it.
[[nodiscard]] bool is_well_formed(const v1::PackRow& pack);

using pack_row = std::shared_ptr<const v1::PackRow>;

/// Pure. Owner: one thread at a time.
class history_table final : public state_table {
public:
  /// Where a command is in the log.
  struct place {
    log_index entry;
    record_offset entry_position;
    unix_ms time_ms = 0;
    std::uint64_t first_stream_bytes = 0;  ///< see byte_origin.hpp
    std::uint64_t rules = 0;               ///< see stream_table
  };

  explicit history_table(table_list& tables)
      : state_table(tables, {row_subkind::history}),
        packs_(tables, row_subkind::pack, state_part::other),
        trash_(tables, row_subkind::trash, state_part::other) {}

  [[nodiscard]] const v1::HistoryRow& head() const { return head_; }
  /// By their first position.
  [[nodiscard]] const std::map<std::uint64_t, pack_row>& packs() const { return packs_.all(); }
  /// Those that overlap the positions [begin, end).
  [[nodiscard]] std::vector<pack_row> packs_in(std::uint64_t begin, std::uint64_t end) const;
  /// The first one with an object that ends after `position`; null if there is none.
  [[nodiscard]] pack_row object_after(std::uint64_t position) const;
  /// By job.
  [[nodiscard]] const std::map<std::uint64_t, v1::TrashRow>& trash() const { return trash_.all(); }
  [[nodiscard]] std::uint64_t end() const;
  /// True if a pack was ever replaced without being read, so that some of its rows may be gone.
  [[nodiscard]] bool has_lost_packs() const { return head_.last_repair() != 0; }
  /// True while a pack of one of the jobs up to this one waits for its first deletion.
  [[nodiscard]] bool has_undeleted(std::uint64_t last_job) const;

  /// The packs that wait for their first deletion.
  [[nodiscard]] std::uint64_t packs_in_trash() const;

  /// `body` is a v1::HistoryCommand. Changes nothing if it fails. already_exists: a discard does
  /// not fit the findings.
  [[nodiscard]] append_outcome apply(std::string_view body, const place& at);
  /// For v1::CompactionCommand::Bypass. False: the packs or their jobs have changed meanwhile.
  [[nodiscard]] bool bypass(const v1::HistoryCommand::Compacted& c, std::uint64_t packs_end,
                            unix_ms time_ms);

  void put_head(state_rows& to) const override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;

private:
  struct pack_format {
    using rows = std::map<std::uint64_t, pack_row>;
    static std::string save(const pack_row& pack);
    static bool load(std::uint64_t number, std::string_view body, pack_row& pack);
    static std::uint64_t heap_bytes(std::uint64_t /*number*/, const pack_row& pack) {
      return proto::message_bytes(*pack);
    }
  };
  struct trash_format : message_format<v1::TrashRow> {
    static bool load(std::uint64_t job, std::string_view body, v1::TrashRow& row);
  };

  // False: refused.
  [[nodiscard]] bool begin(const v1::HistoryCommand::Begin& c, const place& at);
  [[nodiscard]] bool commit(const v1::HistoryCommand::Commit& c, const place& at);
  [[nodiscard]] bool note_deleted(const v1::HistoryCommand::Deleted& c, const place& at);
  [[nodiscard]] bool note_swept(const v1::HistoryCommand::Swept& c, const place& at);
  [[nodiscard]] bool apply_with_catalogs(const v1::HistoryCommand& c, const place& at);
  [[nodiscard]] bool commit_catalog(const v1::CatalogRow& c, const place& at);
  [[nodiscard]] bool note_read(const v1::HistoryCommand::Read& c);
  /// Empty: it is allowed.
  [[nodiscard]] std::string why_not_discard(const v1::HistoryCommand::Discard& c) const;
  using names = google::protobuf::RepeatedPtrField<std::string>;
  /// True if they are packs or catalogs, and none is open or in use.
  [[nodiscard]] bool are_strangers(const names& objects) const;
  void throw_away(const names& strangers, unix_ms time_ms);
  void cancel_job(unix_ms time_ms);
  v1::TrashRow& throw_away(std::uint64_t job, std::uint64_t token, unix_ms time_ms);

  v1::HistoryRow head_;
  row_table<pack_format> packs_;
  row_table<trash_format> trash_;
};

}  // namespace cairn::actors
