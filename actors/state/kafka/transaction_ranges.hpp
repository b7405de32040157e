// The offsets that transactions have written and that are not committed: open or aborted. Each
// range is a row of its own, so a checkpoint of a long transaction writes only the new ones.
#pragma once

#include "actors/state/rows/row_table.hpp"

namespace cairn::actors {

/// The offsets [first, end) of one stream.
struct offset_span {
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  bool operator==(const offset_span&) const = default;
};

/// Ranges of one kind. Invariant: none is empty, and none overlap. Pure. Owner: one thread at a
/// time.
class transaction_ranges final : public state_table {
public:
  using key = std::pair<std::uint64_t, std::uint64_t>;  ///< stream id and first offset
  struct range {
    std::uint64_t end = 0;
    std::uint64_t row = 0;
    std::uint64_t holder = 0;  ///< see cairn.v1.TransactionRangeRow
  };

  transaction_ranges(table_list& tables, row_subkind subkind)
      : state_table(tables), ranges_(tables, subkind, state_part::transactions) {}

  [[nodiscard]] const std::map<key, range>& all() const { return ranges_.all(); }
  [[nodiscard]] std::size_t size() const { return ranges_.size(); }
  /// The first range of the stream that ends after `offset`. It may start before it.
  [[nodiscard]] std::optional<offset_span> next(std::uint64_t stream_id,
                                                std::uint64_t offset = 0) const {
    return all().empty() ? std::nullopt : search(stream_id, offset);
  }
  [[nodiscard]] bool contains(std::uint64_t stream_id, std::uint64_t offset) const {
    const auto found = next(stream_id, offset);
    return found && found->first <= offset;
  }
  /// The lowest id of a stream with a range that is at least `from`.
  [[nodiscard]] std::optional<std::uint64_t> first_stream_from(std::uint64_t from) const;

  /// False, and nothing changes: it would break the invariant.
  bool add(const key& at, const range& what);
  /// @pre these two find a range at `at`, and extend() finds none behind it.
  void extend(const key& at, std::uint64_t end);
  range remove(const key& at);

  /// See row_table.
  void adopt_or_drop(std::string_view what, const auto& adopt) {
    ranges_.adopt_or_drop(what, adopt);
  }
  status finish_restore() override;

private:
  struct format {
    using rows = std::map<key, range>;
    static std::string save(const key& at, const range& what);
    static bool load(std::uint64_t number, std::string_view body, key& at, range& what);
  };

  [[nodiscard]] std::optional<offset_span> search(std::uint64_t stream_id,
                                                  std::uint64_t offset) const;

  row_table<format> ranges_;
};

}  // namespace cairn::actors
