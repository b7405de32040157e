#pragma once
// Conditions on the key, the headers and the JSON value of a record: the `where` of a read.
// docs/reference/streams.md#filters has the rules.

#include "proto/record_codec.hpp"

#include <vector>

namespace cairn::proto {

class json_tokens;

/// Immutable, and so thread-safe. Without conditions it matches every record.
class record_filter {
public:
  static constexpr std::size_t k_conditions_max = 16;
  static constexpr std::size_t k_bytes_max = 2048;  ///< of all conditions together
  static constexpr std::size_t k_path_names_max = 8;

  /// invalid_argument: the detail names the first bad condition as `where[N]`, counting from 0.
  [[nodiscard]] static result<record_filter> parse(std::vector<std::string> conditions);

  /// Takes time linear in the record. Parses its value last, and at most once.
  [[nodiscard]] bool matches(const record_view& record) const;

  /// As they were given.
  [[nodiscard]] const std::vector<std::string>& conditions() const { return texts_; }

private:
  /// Bit N stands for condition N.
  using condition_set = std::uint32_t;
  enum class part : std::uint8_t { key, header, value };

  /// A record *hits* it if the field has the text. For `!=`, that means that it does not hold.
  struct condition {
    part of = part::key;
    std::vector<std::string> path;  ///< of a header: its name
    std::string text;
    bool is_prefix = false;
    bool is_negated = false;

    [[nodiscard]] bool is_hit_by(std::string_view field) const;
    [[nodiscard]] bool is_hit_outside_value(const record_view& record) const;
    [[nodiscard]] bool has_field_of(const condition& other) const;
  };

  [[nodiscard]] static result<condition> parse_condition(std::string_view text);
  void add(condition added);
  [[nodiscard]] bool meets_choices(condition_set hits) const;
  /// The hits among `open`, whose first `depth` names lead to the next value. Takes that value.
  [[nodiscard]] condition_set hits_in(json_tokens& json, condition_set open, std::size_t depth,
                                      bool has_escapes) const;
  [[nodiscard]] condition_set hits_of_token(std::string_view token, condition_set open,
                                            std::size_t depth, bool has_escapes) const;

  std::vector<std::string> texts_;
  std::vector<condition> conditions_;
  // Invariant: each condition is in `negated_`, or in one choice. A match hits none of the former,
  // and one of each choice.
  condition_set negated_ = 0;
  std::vector<condition_set> choices_;  // one for each field
  condition_set of_value_ = 0;
  condition_set outside_value_ = 0;
};

}  // namespace cairn::proto
