// Suggests Cairn's rules for Kafka's ACLs. Nothing is applied.
#pragma once

#include "apps/move/kafka/link.hpp"

#include <set>

namespace cairn::moving {

/// A `cairn auth` command that allows or denies no more than the ACL, or else a shell comment that
/// names it. Pure.
[[nodiscard]] std::string advice_for(const rd_kafka_AclBinding_t* acl);

/// For all ACLs of the cluster. Empty if it has no authorizer.
result<std::set<std::string>> acl_advice(kafka_link& link);

}  // namespace cairn::moving
