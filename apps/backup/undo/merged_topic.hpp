// Puts the streams of a removal and the holders of their names together. Private to this folder.
// See docs/internals/adr/0108-merge.md.
#pragma once

#include "apps/backup/undo/name_history.hpp"
#include "apps/backup/undo/undo.hpp"

namespace cairn::backup {

/// One topic or plain stream. It works before the merge has begun, and afterwards. Only then has it
/// the holders' places, and stays the same from one attempt to the next. Every call blocks.
class merged_topic {
public:
  /// `marks` are those of the partitions, in order. not_found: the removal has ended.
  /// invalid_argument: a merge is not possible. Errors of the cluster, which must outlive it.
  [[nodiscard]] static result<merged_topic> describe(const cluster_access& cluster,
                                                     const std::string& name,
                                                     std::span<const proto::undo_mark> marks);

  /// Each stream has the id of its source, or else of its holder.
  [[nodiscard]] kept_streams& plan() { return plan_; }
  struct cautions {
    name_set rewound;         ///< cursors that go back
    bool keeps_less = false;  ///< the old settings may remove records of a holder
    /// Why old keys that were deleted later may come back. Empty: they cannot.
    std::string_view revives_keys;
  };
  [[nodiscard]] const cautions& warnings() const { return warnings_; }
  /// Completes `rewound`: describe() knows a holder's cursors only once the merge has begun.
  /// Ignores the id of another stream.
  void note_cursors(std::uint64_t holder_id, std::span<const cursor_info> cursors);
  /// Completes `revives_keys` from the log, which shows the streams in between that are no longer
  /// kept. Call it before the merge begins; the result holds while the holder stays the same.
  [[nodiscard]] status check_history();
  /// Refers to this.
  [[nodiscard]] run_source runs(const std::atomic<bool>& stop) const;
  /// The ids in plan(), in the order of the partitions.
  [[nodiscard]] const std::vector<std::uint64_t>& ids() const { return ids_; }
  /// The bytes that each holder has while it exists. The copy takes their place.
  [[nodiscard]] const std::map<std::uint64_t, std::uint64_t>& held_bytes() const { return held_; }

private:
  /// Where the records of a holder go.
  struct sequel {
    std::uint64_t stream = 0;  // in plan_
    std::uint64_t first = 0;   // this offset of the holder...
    std::uint64_t at = 0;      // ...becomes this one

    [[nodiscard]] std::uint64_t moved(std::uint64_t offset) const {
      return std::max(offset, first) - first + at;
    }
  };

  explicit merged_topic(const cluster_access& cluster) : cluster_(&cluster) {}
  [[nodiscard]] status read_sides(std::span<const proto::undo_mark> marks);
  void add_partition(std::uint32_t number, const proto::undo_mark& mark);
  void add_places(const proto::saved_stream& from, const kept_streams& of, const sequel& to);
  void add_groups();
  [[nodiscard]] bool may_lack_tombstones(const proto::saved_stream& merged,
                                         const proto::saved_stream& holder);
  [[nodiscard]] bool has_compaction() const;
  [[nodiscard]] bool needs_tombstones();
  void check_key_order(std::span<const proto::undo_mark> marks);
  [[nodiscard]] bool may_have_read_old(const std::string& cursor) const;
  [[nodiscard]] status read_runs(const std::atomic<bool>& stop, const page_handler& take) const;

  const cluster_access* cluster_;
  std::string name_;
  kept_streams old_;
  kept_streams holders_;
  bool is_trim_ = false;
  bool passes_stream_ = false;  // another had the name between the old stream and the holder
  name_history history_;
  bool needs_history_ = false;  // a stream may have been in between, with tombstones
  std::map<std::uint64_t, std::set<std::uint64_t>> emptied_at_;  // by id; see purges_across()
  std::set<std::string> old_cursors_;                            // of any partition
  bool lacks_old_cursors_ = false;           // the deletion had too many to keep
  std::map<std::uint64_t, sequel> sequels_;  // by the id of the holder
  // By the id in plan_, and then by name.
  std::map<std::uint64_t, std::map<std::string, std::uint64_t>> cursors_;
  kept_streams plan_;
  std::vector<std::uint64_t> ids_;
  std::map<std::uint64_t, std::uint64_t> held_;
  cautions warnings_;
};

}  // namespace cairn::backup
