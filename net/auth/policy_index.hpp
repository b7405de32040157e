#pragma once
// Finds the permissions whose pattern matches a name. Immutable and thread-safe.
//
// The patterns of all subjects are in one radix tree, and the rules are numbered in its order. So
// each subtree is a range of numbers, and a subject is a set of numbers. A search visits only the
// branches that match the name so far and hold a rule of the subject, and each of them once.

#include "net/auth/policy_rule.hpp"

#include <optional>
#include <vector>

namespace cairn::net {

class policy_index {
public:
  /// Some rules of one index, as they apply to one subject. Takes about two bits for each rule of
  /// the index at most.
  class selection {
  public:
    /// The most slashes in one of its patterns.
    [[nodiscard]] std::size_t depth() const { return depth_; }
    /// The lowest number of its rules in this range.
    [[nodiscard]] std::optional<std::size_t> first_in(std::size_t begin, std::size_t end) const;

  private:
    friend class policy_index;
    struct word {
      std::size_t base = 0;    // the number of bit 0
      std::uint64_t bits = 0;  // not 0
    };

    std::vector<word> words_;  // by base
    std::string subject_;
    std::size_t depth_ = 0;
  };

  struct question {
    action what = action::read;
    bool deny = false;
    std::string_view name{};
    bool or_longer = false;  ///< a match with some name that begins with `name` is enough
  };

  /// @pre All are permissions.
  explicit policy_index(std::vector<policy_rule> permissions);

  /// By number.
  [[nodiscard]] const std::vector<policy_rule>& rules() const { return rules_; }
  /// Leaves out the rules with k_own_name, unless `subject` is a stream name without a slash.
  [[nodiscard]] selection select(std::span<const std::size_t> numbers,
                                 std::string_view subject) const;
  /// A matching rule, or null. Without `or_longer`, it is the first in the file if there is one.
  [[nodiscard]] const policy_rule* find(const selection& among, const question& asked) const;

private:
  /// The rules from `begin` to `end` pass through it, and those before `own_end` end in it.
  struct node {
    std::string label;
    std::size_t begin = 0;
    std::size_t own_end = 0;
    std::size_t end = 0;
    std::string initials{};  // of the children's labels
    std::vector<node> children{};
  };
  class search;
  static node build(const std::vector<std::string>& keys, std::size_t begin, std::size_t end,
                    std::size_t known);

  std::vector<policy_rule> rules_;
  std::array<node, 2 * k_all_actions.size()> roots_;  // by action and effect
};

}  // namespace cairn::net
