#include "net/kafka/server.hpp"

#include "net/kafka/api/table.hpp"
#include "net/kafka/connection.hpp"
#include "net/metric_family.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::net::kafka {
namespace {

class kafka_worker final : public protocol, port_context {
public:
  kafka_worker(event_loop& home, const port_settings& given)
      : port_context(home, given, all_apis()),
        requests_(family<prometheus::Counter>(*home.config().registry, "cairn_kafka_requests_total",
                                              "Kafka requests answered, by API")),
        errors_(family<prometheus::Counter>(*home.config().registry, "cairn_kafka_errors_total",
                                            "Error codes in Kafka responses, by API and code")),
        unsupported_(family<prometheus::Counter>(
            *home.config().registry, "cairn_kafka_unsupported_requests_total",
            "Kafka requests whose API or version is not offered, by API")),
        open_(family<prometheus::Gauge>(*home.config().registry, "cairn_kafka_connections",
                                        "Kafka connections open now")
                  .Add({})) {
    // A family without series is not shown.
    counter(apis.front(), error_code::none);
    counter(apis.front(), error_code::timed_out);
    unsupported_.Add({{"api", "other"}});
  }

  connection_ptr connect(bool /*overflow*/) override {
    if (clients_++ == 0) watch_brokers();  // it has not looked since the last one left
    open_.Increment();
    return new connection(*this);
  }

  bool takes_overflow(std::size_t /*extra*/, int /*descriptor*/) override {
    log_warning(log_component::gateway)
        .sparsely()
        .say("closing new Kafka connections: {} clients are connected (--max-connections)",
             loop.config().limits.max_connections);
    return false;
  }

  void end_round() override {
    if (waiting.empty() || !producing.has_room()) return;
    for (const auto& one : std::exchange(waiting, {})) {
      one->waits_for_room = false;
      one->wake();
    }
  }

  void tick() override {
    if (clients_ > 0) watch_brokers();
  }

private:
  void watch_brokers() { brokers.look(loop.service().node.brokers(), loop.service().now); }
  void count_close() override {
    --clients_;
    open_.Decrement();
  }
  void count_unsupported(const api* called) override {
    unsupported_.Add({{"api", called != nullptr ? called->name : "other"}}).Increment();
  }
  void count_answer(const api& called, std::span<const error_code> errors) override {
    counter(called, error_code::none).Increment();
    for (const error_code code : errors)
      counter(called, code).Increment();
  }

  prometheus::Counter& counter(const api& called, error_code code) {
    prometheus::Counter*& known = counters_[{&called, code}];
    if (known != nullptr) return *known;
    known = code == error_code::none
                ? &requests_.Add({{"api", called.name}})
                : &errors_.Add({{"api", called.name}, {"code", std::to_string(int(code))}});
    return *known;
  }

  prometheus::Family<prometheus::Counter>& requests_;
  prometheus::Family<prometheus::Counter>& errors_;
  prometheus::Family<prometheus::Counter>& unsupported_;
  prometheus::Gauge& open_;
  std::size_t clients_ = 0;  // of this thread
  std::map<std::pair<const api*, error_code>, prometheus::Counter*> counters_;
};

}  // namespace

protocol_maker kafka_protocol(port_settings settings) {
  return [settings = std::move(settings)](event_loop& loop) {
    return std::make_unique<kafka_worker>(loop, settings);
  };
}

}  // namespace cairn::net::kafka
