// Kafka requests, one after the other on a connection. Two bytes choose which calls to the node
// fail, and how. Each request is an API key (one byte), a size (one byte) and a body, which is
// tried as every version of that API. A request that can be read is answered.
#include "net/kafka/api/table.hpp"
#include "tests/fuzz/kafka_node.hpp"

namespace kafka_request_fuzzer {

using namespace cairn;
using namespace cairn::net::kafka;

constexpr std::array k_failures{errc::unavailable,    errc::not_found,    errc::outcome_unknown,
                                errc::overloaded,     errc::disk_full,    errc::corruption,
                                errc::offset_trimmed, errc::sequence_gap, errc::already_exists};

struct uncounted_port final : port_context {
  using port_context::port_context;
  void count_close() override {}
  void count_unsupported(const api*) override {}
  void count_answer(const api&, std::span<const error_code>) override {}
};

/// Has no socket, and its loop never runs.
struct unconnected_session final : session {
  explicit unconnected_session(port_context& home) : session(home) {}
  void end(std::string_view) override {}
  void on_open() override {}
  void pump() override {}
  void tick() override {}
  void drain() override {}
  void on_close() override {}
};

void serve(session& client, const api& called, int version, std::string_view body) {
  const bool flexible = version >= called.first_flexible;
  const std::unique_ptr<exchange> x = called.make(client);
  x->called = &called;
  x->version = version;
  {
    // A copy, so that the sanitizer sees a handler that keeps a view of it.
    const std::vector<char> frame(body.begin(), body.end());
    message_reader from({frame.data(), frame.size()}, version, flexible,
                        k_elements_bytes_max / called.element_bytes);
    x->decode(from);
    if (!from.ok()) return;
    x->start();
  }
  for (int round = 0; !x->advance(); ++round) {
    CAIRN_CHECK(round < 1000, "version {} of {} is never answered", version, called.name);
    x->service().poll();
    x->tick(false);
  }
  std::string response;
  message_writer to(response, version, flexible);
  x->encode(to);
  std::string pieces;
  message_writer slowly(pieces, version, flexible);
  for (bool has_more = true; has_more; has_more = slowly.has_stopped()) {
    slowly.begin_piece(pieces.size() + 1 + body.size() % 16);
    x->encode(slowly);
  }
  CAIRN_CHECK(pieces == response && slowly.errors() == to.errors(),
              "version {} of {} differs when it is written in pieces", version, called.name);
}

extern "C" int kafka_request_fuzz(const std::uint8_t* data, std::size_t size) {
  if (size < 2) return 0;
  testing::kafka_node node(data[0], k_failures.at(data[1] % k_failures.size()));
  const net::gateway_config config;
  const port_settings settings{.advertised = "broker.invalid:9092"};
  net::client_usage usage(config.limits);
  net::event_loop loop(config, usage, node);
  uncounted_port port(loop, settings, all_apis());
  const boost::intrusive_ptr<session> client(new unconnected_session(port));

  std::string_view rest(reinterpret_cast<const char*>(data) + 2, size - 2);
  for (int count = 0; count < 8 && rest.size() >= 2; ++count) {
    const std::string_view body = rest.substr(2, static_cast<std::uint8_t>(rest[1]));
    for (const api& called : all_apis()) {
      if (called.key != load_be<std::uint8_t>(rest.data())) continue;
      for (int version = called.offered.first; version <= called.offered.last; ++version)
        serve(*client, called, version, body);
    }
    rest.remove_prefix(2 + body.size());
  }
  return 0;
}

}  // namespace kafka_request_fuzzer
