// Kafka's transactional ids, what their open transactions hold, and the aborted ranges.
// transaction_rules.hpp decides what changes it. docs/internals/adr/0094-transactions.md.
#pragma once

#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_ranges.hpp"
#include "actors/state/rows/row_table.hpp"
#include "proto/transactions.hpp"
#include "storage/base/shared_limit.hpp"

namespace cairn::actors {

/// All members must have the same. Only tests change them.
struct transaction_limits {
  std::size_t finished_ids_max = 200'000;  ///< a new id beyond them replaces an old one
  std::uint64_t open_bytes_max = 128 * k_mib_bytes;
  std::size_t aborted_ranges_max = 1'000'000;  ///< no transaction begins at this number
};

/// Invariants:
/// 1. Only open transactions have parts, and each open range belongs to a part.
/// 2. Ranges are in streams that exist. A part may outlive its stream.
/// 3. The group of a pending offset exists, and counts it.
///
/// Pure. Owner: one thread at a time. A pointer is valid until its row is removed.
class transaction_table final : public state_table {
public:
  /// What counts towards `open_bytes_max`, besides names and texts.
  static constexpr std::uint64_t k_open_bytes = 1024;
  static constexpr std::uint64_t k_part_bytes = 512;
  static constexpr std::uint64_t k_range_bytes = 128;

  struct part {
    std::uint64_t number = 0;
    v1::TransactionPartRow row{};
    mutable std::vector<std::uint64_t> firsts{};  ///< of its open ranges, rising

    [[nodiscard]] bool is_offset() const { return row.stream_id() != 0 && !row.group().empty(); }
  };
  struct transaction {
    std::uint64_t number = 0;
    v1::TransactionRow row{};
    /// By stream and group.
    mutable std::map<std::pair<std::uint64_t, std::string_view>, const part*> parts{};

    [[nodiscard]] bool is_open() const { return row.state() == v1::TXN_OPEN; }
    /// Null: there is none.
    [[nodiscard]] const part* find(std::uint64_t stream_id, std::string_view group = {}) const;
  };
  using by_position = std::map<std::uint64_t, const transaction*>;

  /// All outlive it.
  transaction_table(table_list& tables, const stream_table& streams, group_table& groups,
                    journal_table& journal)
      : state_table(tables, {row_subkind::transaction}),
        streams_(streams),
        groups_(groups),
        journal_(journal),
        transactions_(tables, row_subkind::transaction, state_part::transactions, k_id_bytes),
        parts_(tables, row_subkind::transaction_part, state_part::transactions, k_index_bytes),
        open_ranges_(tables, row_subkind::open_range),
        aborted_(tables, row_subkind::aborted_range) {}

  /// The stream's lowest open offset, else its next one; at least that of its floor. Never falls.
  [[nodiscard]] std::uint64_t stable_offset(const stream_row& s) const;
  [[nodiscard]] const transaction_ranges& open_ranges() const { return open_ranges_; }
  [[nodiscard]] const transaction_ranges& aborted() const { return aborted_; }
  /// The position of the stream's first open record, even if that has been trimmed.
  [[nodiscard]] std::optional<std::uint64_t> first_open_position(std::uint64_t stream_id) const;
  /// The lowest of these among the streams that the prefix selects; see prefix_selects().
  [[nodiscard]] std::optional<std::uint64_t> first_open_under(std::string_view prefix) const;

  /// False: this log has never had a transactional id.
  [[nodiscard]] bool was_used() const { return last_row_ != 0; }
  [[nodiscard]] const transaction* find(std::string_view id) const;
  [[nodiscard]] const std::map<std::string_view, const transaction*>& all() const { return by_id_; }
  /// The oldest first.
  [[nodiscard]] const by_position& open() const { return open_; }
  /// The open transactions that have records in this stream.
  [[nodiscard]] std::vector<const transaction*> writers_of(std::string_view stream) const;
  /// Cursors that pending offsets will create. 0 stands for all streams, or all subjects.
  [[nodiscard]] std::uint64_t reserved_cursors(std::uint64_t stream_id, subject_id who) const;
  [[nodiscard]] std::uint64_t open_bytes() const { return open_bytes_; }
  [[nodiscard]] const transaction_limits& limits() const { return limits_; }
  void set_limits(const transaction_limits& to) { limits_ = to; }
  /// Why the transaction may not grow by `bytes`, or begin with them; nothing if it may.
  [[nodiscard]] std::optional<std::string> refuse(const transaction& t, std::uint64_t bytes) const;
  /// Likewise for a batch at this offset. @pre as for wrote().
  [[nodiscard]] std::optional<std::string> refuse_batch(std::string_view id,
                                                        std::uint64_t stream_id,
                                                        std::uint64_t offset) const;

  /// Adds or replaces the row of an id. @pre it has no parts, and `since_position` is new.
  void put(const v1::TransactionRow& row);
  /// @pre it is not open.
  void forget(const transaction& t);
  /// Adds a part to an open transaction, or replaces a pending offset.
  void put_part(const transaction& t, v1::TransactionPartRow row);
  /// Notes stored records. @pre the partition is in the id's open transaction.
  void wrote(std::string_view id, std::uint64_t stream_id, offset_span offsets,
             std::uint64_t position, std::int32_t last_sequence);
  /// Removes all parts, and returns them. Their ranges are committed or aborted.
  std::vector<v1::TransactionPartRow> settle(const transaction& t, bool commits);
  /// Call it while the stream still exists.
  void stream_removed(std::uint64_t stream_id);
  /// Forgets the stream's aborted ranges that end at or before `offset`. @pre no member and no pack
  /// has their records.
  void forget_aborted(std::uint64_t stream_id, std::uint64_t offset);
  /// Likewise for one range.
  void forget_range(const transaction_ranges::key& at);

  /// Aborts transactions after their timeout, and forgets idle ids.
  void take_due(due_commands& to) override;

  void put_head(state_rows& to) const override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;
  status finish_restore() override;

private:
  /// A long id, with its entries in the indexes.
  static constexpr std::uint64_t k_id_bytes = 400;
  static constexpr std::uint64_t k_index_bytes = 256;  ///< of a part

  template <class Value>
  struct format {
    using rows = std::map<std::uint64_t, Value>;
    static std::string save(const Value& one) { return one.row.SerializeAsString(); }
    static bool load(std::uint64_t number, std::string_view body, Value& one) {
      one.number = number;
      return parse_row(body, one.row) && is_valid(one);
    }
  };

  [[nodiscard]] static bool is_valid(const transaction& t);
  [[nodiscard]] static bool is_valid(const part& /*p*/) { return true; }
  /// These add something to the indexes and totals, or take it out.
  void count(const transaction& t, bool in);
  void count(const part& p, bool in);
  void count_first(const part& p, bool in);
  void count_bytes(subject_id who, std::uint64_t bytes, bool in);
  [[nodiscard]] subject_id owner_of(const part& p) const;
  /// True if its last range ends at this offset.
  [[nodiscard]] bool continues(const part& p, std::uint64_t offset) const;
  void close_ranges(const part& p, bool aborts);

  const stream_table& streams_;
  group_table& groups_;
  journal_table& journal_;
  transaction_limits limits_;
  std::uint64_t last_row_ = 0;  // of all four kinds
  row_table<format<transaction>> transactions_;
  row_table<format<part>> parts_;
  transaction_ranges open_ranges_;
  transaction_ranges aborted_;

  // Derived from the rows.
  std::map<std::string_view, const transaction*> by_id_;
  by_position open_;
  std::map<subject_id, by_position> finished_;             // none is empty
  std::set<std::pair<unix_ms, std::uint64_t>> deadlines_;  // of open_, with their numbers
  // The parts with ranges: by the stream's name and their number, and by their first position.
  std::set<std::pair<std::string_view, std::uint64_t>> written_;
  std::multiset<std::uint64_t> first_positions_;
  std::map<std::pair<std::uint64_t, subject_id>, std::uint64_t> reserved_;  // never 0
  std::uint64_t open_bytes_ = 0;
  shared_limit open_shares_{"bytes of open transactions"};
  shared_limit aborted_shares_{"aborted ranges"};

  // Not part of the replicated state.
  unix_ms looked_ms_ = 0;
};

}  // namespace cairn::actors
