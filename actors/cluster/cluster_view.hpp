#pragma once
// State that the ClusterActor shares without messages: the members, and why this node is not ready.

#include "actors/messages.hpp"
#include "storage/base/latest.hpp"

#include <memory>
#include <string>

namespace cairn::actors {

/// Thread-safe.
struct cluster_view : latest<cluster_report> {
  latest<std::string> unready;  ///< empty: ready
};

}  // namespace cairn::actors
