#pragma once
// Who may do what to which streams (docs/reference/security.md). A policy has the rules of a file,
// and may have those of the cluster too. Immutable, thread-safe and cheap to copy.

#include "net/auth/policy_index.hpp"
#include "net/auth/policy_rule.hpp"

#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

struct policy_verdict {
  bool allowed = false;
  /// The deciding rule; null: none allows it. Lives as long as the subject_rights.
  const policy_rule* rule = nullptr;
};

/// The rules for one subject and its groups. Keeps them alive. A decision costs by the length of
/// the name, not by the number of rules or groups.
class subject_rights {
public:
  /// `stream` is empty for actions on the cluster.
  [[nodiscard]] policy_verdict decide(action what, std::string_view stream) const;
  /// Allowed if it is allowed for every possible name that begins with `prefix`.
  [[nodiscard]] policy_verdict decide_all(action what, std::string_view prefix) const;
  /// True if a rule allows it for some name under `prefix`, and not all of them are denied.
  [[nodiscard]] bool allows_some(action what, std::string_view prefix) const;
  /// True if it has all five actions on all streams.
  [[nodiscard]] bool is_owner() const;
  /// Its grants and denies. They live as long as the policy or this.
  [[nodiscard]] std::vector<const policy_rule*> rules() const;

private:
  friend class policy;
  [[nodiscard]] const policy_rule* rule_for(const policy_index::question& asked) const;
  [[nodiscard]] const policy_rule* rule_for_all(action what, bool deny,
                                                std::string_view prefix) const;

  std::shared_ptr<const policy_index> index_;  // null: no rights
  policy_index::selection mine_;
};

class policy {
public:
  /// Reads the bytes of the file: see policy_rows.hpp. invalid_argument: "line 3: ...".
  [[nodiscard]] static result<policy> parse(std::string_view text);
  /// The same file with these rules of the cluster, in place of earlier ones. Indexes all rules
  /// again. invalid_argument only if one does not come from spell_rule().
  [[nodiscard]] result<policy> with_cluster(std::span<const std::string> rules) const;

  /// Both sources count, groups span both, and a deny in either wins. But whom the file alone
  /// makes an owner stays one. An empty `subject` gets what all subjects have in common.
  [[nodiscard]] subject_rights rights_of(const std::string& subject) const;
  /// The subjects and groups that rules name. Others may have permissions through
  /// k_every_subject. Points into the policy.
  [[nodiscard]] std::set<std::string_view> names() const;
  /// `names`, and all that are in one of them, also through other groups.
  [[nodiscard]] std::set<std::string> with_members(std::set<std::string> names) const;
  [[nodiscard]] bool is_revoked(const std::string& token_id) const;

  /// The rules of the file in their one spelling: sorted, and each once.
  [[nodiscard]] const std::vector<std::string>& file_rules() const;
  /// A hash of file_rules(), in hex.
  [[nodiscard]] const std::string& fingerprint() const;

private:
  struct file_part;
  struct tables;
  policy(std::shared_ptr<const file_part> file, std::vector<policy_rule> of_cluster);
  [[nodiscard]] subject_rights collect(const std::string& subject, bool file_only) const;

  std::shared_ptr<const file_part> file_;
  std::shared_ptr<const tables> tables_;
};

/// Refuses an `added` rule with a name that looks like another one in either list, or that is both
/// a subject and a revoked id. Conflicts among the `kept` rules pass: concurrent changes can leave
/// them. All rules come from spell_rule(). invalid_argument names the rule.
[[nodiscard]] status check_added_rules(std::span<const std::string> kept,
                                       std::span<const std::string> added);

}  // namespace cairn::net
