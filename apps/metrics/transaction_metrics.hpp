// What the metrics and `explain` say about Kafka's transactions. Thread-safe; never needs the disk.
#pragma once

#include "apps/metrics/node_metrics.hpp"

namespace cairn::apps {

[[nodiscard]] v1::TransactionHealth transaction_health(const node_metric_sources& from);
void add_transaction_metrics(const v1::TransactionHealth& health, metric_families& to);

}  // namespace cairn::apps
