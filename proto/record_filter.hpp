#pragma once
// Conditions on the key, the headers and the value of a record: the `where` of a read.
// docs/reference/streams.md#filters has the rules.

#include "proto/record_codec.hpp"

#include <array>
#include <vector>

namespace cairn::proto {

class json_tokens;

/// Immutable, and so thread-safe. Without conditions it matches every record.
class record_filter {
public:
  static constexpr std::size_t k_conditions_max = 16;
  static constexpr std::size_t k_bytes_max = 2048;    ///< of all conditions together
  static constexpr std::size_t k_path_names_max = 8;  ///< and as many `[]`
  /// Rises when conditions get a meaning that an older node would miss in silence.
  static constexpr std::uint32_t k_syntax = 2;

  /// Bit N stands for condition N.
  using condition_set = std::uint32_t;
  enum class part : std::uint8_t { key, header, value, path };
  enum class test : std::uint8_t { equals, differs, starts, contains };

  /// A record *hits* it if the field has the text. For `!=`, that means that it does not hold.
  struct condition {
    part of = part::key;
    test how = test::equals;
    /// A header's name, or what follows `value`. It keeps the star of `*=`, because a name may end
    /// in one. Where a record has such a name, the condition means `=`.
    std::string name;
    std::string text;
    std::string clue;  ///< of a path: a value with the field has this text, or an escape
    /// The places in a path where a member's name may end, the preferred one first.
    std::vector<std::uint16_t> name_ends;

    /// `name` without that star.
    [[nodiscard]] std::string_view plain_name() const {
      return std::string_view(name).substr(0, name.size() - (how == test::contains ? 1 : 0));
    }
  };

  struct verdict {
    bool matches = false;
    condition_set found = 0;   ///< the record has their fields
    condition_set parsed = 0;  ///< the value was searched for their paths
  };

  /// invalid_argument: the detail names the first bad condition as `where[N]`, counting from 0.
  [[nodiscard]] static result<record_filter> parse(std::vector<std::string> conditions);

  /// Takes time linear in the record. Parses its value last, and at most once.
  [[nodiscard]] bool matches(const record_view& record) const { return examine(record, 0).matches; }
  /// Likewise. `found` is exact for the conditions in `sought`, and may lack others.
  [[nodiscard]] verdict examine(const record_view& record, condition_set sought) const;

  /// As they were given.
  [[nodiscard]] const std::vector<std::string>& conditions() const { return texts_; }
  [[nodiscard]] const condition& parsed(std::size_t number) const { return conditions_.at(number); }

private:
  /// For each condition, how many bytes of its path lead to a value.
  using path_places = std::array<std::uint16_t, k_conditions_max>;
  struct finding;

  void add(condition added);
  [[nodiscard]] bool is_met(condition_set hits, condition_set starred) const;
  [[nodiscard]] finding find_outside_paths(const record_view& record) const;
  /// These take the next value, to which the paths of `open` lead as far as `at`.
  [[nodiscard]] finding find_in(json_tokens& json, condition_set open, const path_places& at) const;
  [[nodiscard]] finding find_in_object(json_tokens& json, condition_set open,
                                       const path_places& at) const;
  [[nodiscard]] finding find_in_token(std::string_view token, condition_set open,
                                      condition_set starred = 0) const;

  std::vector<std::string> texts_;
  std::vector<condition> conditions_;
  // Invariant: each condition is in `negated_`, or in one choice. A match hits none of the former,
  // all that mean "contains", and one of the others in each choice.
  condition_set negated_ = 0;
  std::vector<condition_set> choices_;  // one for each field
  condition_set containing_ = 0;
  condition_set of_paths_ = 0;
  condition_set outside_paths_ = 0;
};

}  // namespace cairn::proto
