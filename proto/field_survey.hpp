#pragma once
// Notes which fields of a filter the examined records had. If none had one, it tells the likely
// cause, because such a filter looks like one that has no match.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::proto {

class record_filter;
struct record_view;

/// True if the text of a condition seems to go on with another one, as in `value.a=1 value.b=2`.
/// It is still compared literally. A survey counts its field as missing until a record has the
/// text.
[[nodiscard]] bool has_second_condition(std::string_view text);
/// Likewise if the second field may lack its `value.`, as in `value.a=1 b=2`. Lines of logs look
/// the same, so only a survey should warn of this.
[[nodiscard]] bool has_bare_condition(std::string_view text);

/// Owner: one reader. Its work beyond the filter's own is bounded, whatever the records are.
class field_survey {
public:
  /// `filter` must outlive it.
  explicit field_survey(const record_filter& filter);

  /// True if the filter matches the record.
  [[nodiscard]] bool examine(const record_view& record);

  [[nodiscard]] bool has_found_all() const { return missing_ == 0; }
  /// One line of printable ASCII. Empty: it has found all fields, or has examined no record.
  [[nodiscard]] std::string warning() const;

  /// Why a record lacks a field. The higher its weight, the nearer the record came.
  struct cause {
    std::size_t weight = 0;
    std::string text{};
  };

private:
  const record_filter* filter_;
  std::uint32_t missing_;  // a record_filter::condition_set
  std::uint64_t records_ = 0;
  std::size_t studied_bytes_ = 0;
  std::vector<cause> causes_;  // by condition
};

}  // namespace cairn::proto
