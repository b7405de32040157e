#pragma once
// What a node checks before it changes the cluster's rules or issues a token. Applying cannot,
// because it must not depend on a node's file or program. Thread-safe. Errors are invalid_argument,
// name the field, and never quote a token.

#include "net/auth/access_store.hpp"
#include "net/auth/policy.hpp"

namespace cairn::net {

/// Returns `asked`, which `owner` has sent, with each rule in its one spelling. Refuses a bad rule,
/// one that is in both lists, the removal of one that only `file` has, and a patch that leaves no
/// owner. If `file` alone makes nobody an owner, the result always expects a revision.
[[nodiscard]] result<v1::PolicyPatch> check_policy_patch(const v1::PolicyPatch& asked,
                                                         const std::string& owner,
                                                         const policy& file,
                                                         const stored_rules& now);

/// Checks the rules and tokens of a backup, as far as that needs no policy.
[[nodiscard]] status check_access_restore(const v1::AccessRestore& asked);
/// The subjects and groups that `checked` makes owners, and the owners for which it has a token.
/// k_every_subject stands for those that no rule names. Refuses rules that leave no owner.
/// @pre check_access_restore() has passed.
[[nodiscard]] result<std::set<std::string>> owners_added_by(const v1::AccessRestore& checked,
                                                            const policy& file,
                                                            const stored_rules& now);

/// Checks the subject, the note and the lifetime.
[[nodiscard]] status check_token_issue(const v1::TokenIssue& asked);

}  // namespace cairn::net
