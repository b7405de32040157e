// Which subject has made each stream, cursor or other row of one kind, so that it counts towards
// that subject's share.
#pragma once

#include "actors/state/rows/row_table.hpp"
#include "storage/base/shared_limit.hpp"
#include "storage/base/stream.hpp"

namespace cairn::actors {

/// The outcome of a write that `shares` refuses; nothing if it does not.
[[nodiscard]] std::optional<append_outcome> over_share(const shared_limit& shares, subject_id who,
                                                       std::uint64_t more, std::uint64_t used,
                                                       std::uint64_t limit);

/// Costs nothing, in memory or on disk, for rows without a subject. Pure. Owner: one thread at a
/// time.
class row_owners final : public state_table {
public:
  /// `subkind`: of the rows that it saves. `what`: see shared_limit.
  row_owners(table_list& tables, row_subkind subkind, state_part part, std::string_view what)
      : state_table(tables), owners_(tables, subkind, part), shares_(what) {}

  /// Replaces the owner. Set k_no_subject when the row is removed.
  void set(std::uint64_t number, subject_id who);
  [[nodiscard]] subject_id of(std::uint64_t number) const;
  [[nodiscard]] const shared_limit& shares() const { return shares_; }

  status finish_restore() override;

private:
  struct format {
    using rows = id_table<subject_id>;
    static std::string save(const subject_id& who);
    static bool load(std::uint64_t number, std::string_view body, subject_id& who);
  };

  row_table<format> owners_;
  shared_limit shares_;  // counts owners_
};

}  // namespace cairn::actors
