// The sentence about Kafka's oldest open transaction.
#include "net/explain/explain.hpp"
#include "net/explain/human.hpp"

#include <fmt/format.h>

namespace cairn::console {

// Never a problem by itself: some programs keep a transaction open for minutes on purpose.
void explain_transactions(const situation& seen, std::vector<finding>& into) {
  constexpr std::uint64_t k_long_transaction_ms = 30'000;
  const node_view* const leader = leader_in(seen);
  if (leader == nullptr || leader->facts.transactions().open() == 0) return;
  const v1::TransactionHealth& health = leader->facts.transactions();
  const std::string oldest = fmt::format(
      "The oldest open transaction, {}, began {} ago and has a timeout of {}.", health.oldest(),
      duration_text(health.age_ms()), duration_text(health.timeout_ms()));
  if (health.age_ms() < k_long_transaction_ms)
    return into.push_back({k_topic_transactions, weight::good, oldest});
  into.push_back({k_topic_transactions, weight::note,
                  oldest + " Readers of its streams wait until it ends.",
                  fmt::format("Restart its producer, or run 'cairn transactions abort {}'.",
                              health.oldest())});
}

}  // namespace cairn::console
