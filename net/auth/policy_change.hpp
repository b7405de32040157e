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

/// Checks the subject, the note and the lifetime.
[[nodiscard]] status check_token_issue(const v1::TokenIssue& asked);

}  // namespace cairn::net
