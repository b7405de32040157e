// Limits for the bytes under a prefix. The limits are replicated. The sums are this node's own, and
// no outcome may depend on them. See docs/internals/adr/0102-quotas.md.
#pragma once

#include "actors/state/rows/room_use.hpp"
#include "actors/state/rows/row_table.hpp"
#include "actors/state/streams/stream_table.hpp"
#include "actors/state/streams/usage_table.hpp"
#include "storage/base/units.hpp"
#include "storage/base/usage.hpp"

namespace cairn::actors {

/// Why an append may use the *extra room* of a quota that is used up.
struct quota_plea {
  bool frees = false;  ///< it makes older records go, so it gets room however full the prefix was
  std::uint64_t kept_bytes = 0;  ///< what its stream then keeps; a smaller quota refuses it
};

/// How much of their own room the tombstones under a quota take.
enum class tombstone_load : std::uint8_t {
  light,
  heavy,     ///< half or more
  blocking,  ///< more than all, and the quota is used up
};

/// Invariant: a quota's sums are those of the usage_table over the streams that it has counted.
/// Pure. Owner: one thread at a time.
class quota_table final : public state_table {
public:
  static constexpr std::size_t k_quotas_max = 1000;

  quota_table(table_list& tables, const stream_table& streams, const usage_table& usage)
      : state_table(tables),
        streams_(streams),
        usage_(usage),
        rows_(tables, row_subkind::quota, state_part::other) {}

  [[nodiscard]] bool empty() const { return rows_.size() == 0; }
  [[nodiscard]] std::vector<quota_info> list() const;
  /// False: reached_by() finds nothing for any stream.
  [[nodiscard]] bool any_is_reached() const { return reached_ > 0 && usage_.is_measured(); }
  /// The narrowest quota that is used up and selects this stream. With a `plea`: only if it
  /// has no extra room for that.
  [[nodiscard]] std::optional<quota_info> reached_by(std::string_view stream,
                                                     std::optional<quota_plea> plea = {}) const;
  /// True if three quarters are used: of any quota, or of one that selects this stream.
  [[nodiscard]] bool any_is_near() const;
  [[nodiscard]] bool is_near(std::string_view stream) const;
  /// Changes when other quotas are near.
  [[nodiscard]] std::uint64_t near_mark() const;
  /// Of the quota that has the highest.
  [[nodiscard]] tombstone_load tombstones() const;
  /// Of an op::quota. A change ranks with deletions: it stops the writer that fills the disk.
  [[nodiscard]] room_use use_of(std::string_view body) const;
  [[nodiscard]] bool is_counting() const { return !counting_.empty(); }

  /// Applies the op::quota at `position`. invalid_argument, limit_reached, unavailable.
  [[nodiscard]] append_outcome apply(std::string_view body, std::uint64_t position);
  /// Call it whenever the bytes of usage_table::of() change. Only the difference matters.
  void resize(const stream_row& s, std::uint64_t before_bytes, std::uint64_t bytes) {
    if (!empty() && bytes != before_bytes) change_sums(s.name, before_bytes, bytes);
  }
  /// Likewise for usage_table::tombstone_bytes().
  void resize_tombstones(const stream_row& s, std::uint64_t before_bytes, std::uint64_t bytes) {
    if (bytes != before_bytes) change_sums(s.name, before_bytes, bytes, true);
  }
  /// Adds a bounded number of streams to a sum that is not complete. @pre is_counting()
  void count_some();

  status finish_restore() override;

private:
  struct quota;
  using entry = std::pair<const std::string, quota>;
  struct quota {
    std::uint64_t row = 0;  // the position of the command that created it
    std::uint64_t bytes_max = 0;
    mutable std::uint64_t bytes = 0;
    mutable std::uint64_t tombstone_bytes = 0;             // part of `bytes`
    mutable std::optional<std::string> uncounted_from{};   // a stream's name
    mutable std::optional<std::uint64_t> reached_bytes{};  // the lowest sum since it was used up
    mutable const entry* wider = nullptr;                  // the longest other prefix of its own
    mutable bool was_loaded_full = false;  // so it may have been given its extra room before

    [[nodiscard]] bool is_near() const {
      return uncounted_from || bytes >= bytes_max - bytes_max / 4;
    }
    [[nodiscard]] std::uint64_t tombstone_room_bytes() const { return bytes_max + k_mib_bytes; }
    /// What the limit applies to.
    [[nodiscard]] std::uint64_t used_bytes() const {
      return bytes - (is_near() ? std::min({tombstone_bytes, tombstone_room_bytes(), bytes}) : 0);
    }
  };
  struct format {
    using rows = std::map<std::string, quota, std::less<>>;
    static std::string save(const std::string& prefix, const quota& one);
    static bool load(std::uint64_t number, std::string_view body, std::string& prefix, quota& one);
  };

  [[nodiscard]] const entry* narrowest_of(std::string_view stream) const;
  void change_sums(std::string_view stream, std::uint64_t before_bytes, std::uint64_t bytes,
                   bool of_tombstones = false);
  void count_some(const entry& of);
  void note_sum(const quota& one);
  void build_indexes();

  const stream_table& streams_;
  const usage_table& usage_;
  row_table<format> rows_;
  std::vector<const entry*> counting_;  // those with `uncounted_from`
  std::size_t reached_ = 0;             // those with `reached_bytes`
  bool has_topics_ = false;             // some prefix is `T~`
};

}  // namespace cairn::actors
