// compare_load: loads Cairn, etcd or NATS JetStream from one thread, and prints the results as one
// line of JSON. bench/compare/run.py starts the clusters and runs it.

#include "bench/compare/load_loop.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <arpa/inet.h>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <charconv>
#include <cstdio>
#include <fmt/format.h>
#include <map>

namespace {

using namespace cairn;
using namespace cairn::bench;

const std::map<std::string, peer_kind> k_peers{
    {"cairn", peer_kind::cairn}, {"etcd", peer_kind::etcd}, {"nats", peer_kind::nats}};
const std::map<std::string, work_kind> k_works{{"append", work_kind::append},
                                               {"batch", work_kind::batch},
                                               {"read", work_kind::read},
                                               {"lookup", work_kind::lookup},
                                               {"work", work_kind::work}};

result<sockaddr_in> address_of(const std::string& text) {
  const auto colon = text.rfind(':');
  sockaddr_in address{};
  address.sin_family = AF_INET;
  unsigned port = 0;
  const bool has_port =
      colon != std::string::npos &&
      std::from_chars(text.data() + colon + 1, text.data() + text.size(), port).ec == std::errc{};
  if (!has_port || port == 0 || port > 65535 ||
      inet_pton(AF_INET, text.substr(0, colon).c_str(), &address.sin_addr) != 1) {
    return error{errc::invalid_argument,
                 fmt::format("'{}' is not an IPv4 address with a port", text)};
  }
  address.sin_port = htons(static_cast<std::uint16_t>(port));
  return address;
}

std::uint32_t at_share(std::vector<std::uint32_t>& sorted, double share) {
  if (sorted.empty()) return 0;
  return sorted[static_cast<std::size_t>(share * static_cast<double>(sorted.size() - 1))];
}

std::string to_json(load_metrics& metrics, const shared_state& shared) {
  std::sort(metrics.took_us.begin(), metrics.took_us.end());
  boost::json::array cpu(metrics.server_cpu_s.begin(), metrics.server_cpu_s.end());
  return boost::json::serialize(boost::json::object{
      {"seconds", metrics.seconds},
      {"requests", metrics.requests},
      {"records", metrics.records},
      {"refusals", metrics.refusals},
      {"refusal", metrics.refusal},
      {"p50_us", at_share(metrics.took_us, 0.5)},
      {"p99_us", at_share(metrics.took_us, 0.99)},
      {"p999_us", at_share(metrics.took_us, 0.999)},
      {"max_us", at_share(metrics.took_us, 1)},
      {"server_cpu_s", std::move(cpu)},
      {"own_cpu_s", metrics.own_cpu_s},
      {"next_key", shared.next_key},
  });
}

}  // namespace

int main(int argc, char** argv) {
  load_plan plan;
  shared_state shared;
  std::vector<std::string> addresses;
  CLI::App app("Loads Cairn, etcd (JSON gateway) or NATS JetStream; prints one line of JSON.");
  app.add_option("--peer", plan.work.peer, "cairn, etcd or nats")
      ->required()
      ->transform(CLI::CheckedTransformer(k_peers));
  app.add_option("--work", plan.work.work,
                 "append, batch, read, lookup, or work on the subscription --name")
      ->transform(CLI::CheckedTransformer(k_works));
  app.add_option("--address", addresses, "IPv4 address and port; several are used in turn")
      ->required();
  app.add_option("--name", plan.work.name, "name of the stream");
  app.add_flag("--keyed", plan.work.keyed,
               "Cairn: send idempotency keys, numbered from --first-key");
  app.add_option("--streams", plan.work.streams,
                 "number of streams (NAME0, NAME1, ...); for NATS, of subjects");
  app.add_option("--connections", plan.connections, "")->check(CLI::Range(1, 10000));
  app.add_option("--in-flight", plan.in_flight, "requests per connection; above 1 only for NATS")
      ->check(CLI::Range(1, 100000));
  app.add_option("--bytes", plan.work.record_bytes, "size of a record")
      ->check(CLI::Range(2, 1 << 20));
  app.add_option("--records-a-request", plan.work.records_a_request, "size of a batch or page")
      ->check(CLI::Range(1, 1000000));
  app.add_option("--warm-up", plan.warm_up_s, "seconds before the measurement starts");
  app.add_option("--seconds", plan.seconds, "at most");
  app.add_option("--limit", plan.limit, "stop after this many requests; 0: no limit");
  app.add_option("--rate", plan.rate,
                 "appends per second; latency counts from the time when a request is due")
      ->check(CLI::Range(0.1, 1e7))
      ->excludes("--in-flight", "--limit");
  app.add_option("--first-key", shared.next_key, "number of the first key");
  app.add_option("--end", plan.work.end, "read the records [0, end)");
  app.add_option("--pid", plan.server_pids, "measure the CPU time of this server process");
  CLI11_PARSE(app, argc, argv);

  for (const auto& text : addresses) {
    auto address = address_of(text);
    if (!address) {
      fmt::print(stderr, "compare_load: {}\n", address.error().detail);
      return 2;
    }
    plan.addresses.push_back(*address);
  }
  if (plan.in_flight > 1 && plan.work.peer != peer_kind::nats) {
    fmt::print(stderr, "compare_load: --in-flight works only with NATS\n");
    return 2;
  }
  if (plan.rate > 0 && plan.work.work != work_kind::append && plan.work.work != work_kind::batch) {
    fmt::print(stderr, "compare_load: --rate works only with --work append or batch\n");
    return 2;
  }
  if (plan.work.work == work_kind::lookup &&
      (plan.work.peer == peer_kind::etcd || (plan.work.end == 0 && plan.work.streams == 0))) {
    fmt::print(stderr, "compare_load: --work lookup needs Cairn or NATS, and --end or --streams\n");
    return 2;
  }
  auto metrics = run_load(plan, shared);
  if (!metrics) {
    fmt::print(stderr, "compare_load: {}\n", metrics.error().detail);
    return 1;
  }
  fmt::print("{}\n", to_json(*metrics, shared));
  return 0;
}
