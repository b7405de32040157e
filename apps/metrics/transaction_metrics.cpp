#include "apps/metrics/transaction_metrics.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"

namespace cairn::apps {

v1::TransactionHealth transaction_health(const node_metric_sources& from) {
  v1::TransactionHealth health;
  from.streams->with_state([&](const actors::stream_state& state, const auto&) {
    const actors::transaction_table& table = state.transactions();
    health.set_ids(table.all().size());
    health.set_open(table.open().size());
    health.set_aborted_ranges(table.aborted().size());
    if (table.open().empty()) return;
    const v1::TransactionRow& oldest = table.open().begin()->second->row;
    const unix_ms age_ms = from.admission->log_time_ms.load() - oldest.since_ms();
    health.set_oldest(proto::cursor_of_group(oldest.id()));
    health.set_age_ms(static_cast<std::uint64_t>(std::max<unix_ms>(age_ms, 0)));
    health.set_timeout_ms(static_cast<std::uint64_t>(oldest.timeout_ms()));
  });
  return health;
}

void add_transaction_metrics(const v1::TransactionHealth& health, metric_families& to) {
  const auto gauge = [&](const char* name, const char* help, auto value) {
    add_sample(add_family(to, name, help, prometheus::MetricType::Gauge), {}, value);
  };
  gauge("cairn_kafka_transactional_ids", "Transactional ids that are remembered", health.ids());
  gauge("cairn_kafka_transactions_open", "Open transactions", health.open());
  gauge("cairn_kafka_oldest_transaction_seconds", "Age of the oldest open transaction; 0: none",
        static_cast<double>(health.age_ms()) / 1e3);
  gauge("cairn_aborted_ranges", "Ranges of aborted records that no round has removed yet",
        health.aborted_ranges());
}

}  // namespace cairn::apps
