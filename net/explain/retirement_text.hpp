#pragma once
// Findings about nodes that cannot go on with their data, for `explain` and `cairn doctor`. Pure.

#include "net/explain/explain.hpp"
#include "storage/base/retirement.hpp"

namespace cairn::console {

/// nullopt: the node is not retired, or does not answer.
[[nodiscard]] std::optional<retirement_facts> retirement_of(const node_view* node);

/// `who` begins the sentence, such as "n2".
[[nodiscard]] finding retirement_finding(std::string_view who, const retirement_facts& facts);

/// What helps a node whose log is fenced for `reason`.
[[nodiscard]] std::string advice_for_fence(std::string_view node, std::string_view reason);

}  // namespace cairn::console
