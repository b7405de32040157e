#include "net/loop/client_table.hpp"

#include "storage/base/check.hpp"

#include <algorithm>
#include <functional>
#include <utility>

namespace cairn::net {

namespace {

void add_activity(client_activity& to, const client_activity& more) {
  to.connections += more.connections;
  to.requests_per_second += more.requests_per_second;
  to.bytes_per_second += more.bytes_per_second;
}

}  // namespace

client_table::counts& client_table::connect(client_name name) {
  if (clients_.size() >= k_names_max && !clients_.contains(name)) name = {};
  counts& found = clients_[std::move(name)];
  ++found.connections;
  return found;
}

std::vector<client_activity> client_table::report(std::chrono::milliseconds period) {
  CAIRN_CHECK(period.count() > 0, "a period of {} ms", period.count());
  const auto period_ms = static_cast<std::uint64_t>(period.count());
  std::erase_if(clients_, [](const auto& one) {
    return one.second.connections == 0 && one.second.requests == 0;
  });
  std::vector<client_activity> all;
  all.reserve(clients_.size());
  for (auto& [name, has] : clients_) {
    // Rounded up, so that 0 means none.
    const std::uint64_t rate = (std::exchange(has.requests, 0) * 1'000 + period_ms - 1) / period_ms;
    all.push_back(
        {name, has.connections, rate, std::exchange(has.received_bytes, 0) * 1'000 / period_ms});
  }
  return all;
}

std::vector<client_activity> busiest_clients(const std::vector<client_activity>& all,
                                             std::size_t most) {
  std::vector<client_activity> named;
  std::map<client_name, std::size_t> places;
  client_activity others;
  for (const client_activity& one : all) {
    if (one.name == others.name) {
      add_activity(others, one);
    } else if (const auto [place, is_new] = places.emplace(one.name, named.size()); is_new) {
      named.push_back(one);
    } else {
      add_activity(named[place->second], one);
    }
  }
  std::ranges::sort(named, std::greater{}, [](const client_activity& one) {
    return std::pair(one.requests_per_second * 1024 + one.bytes_per_second, one.connections);
  });
  for (; named.size() > most; named.pop_back())
    add_activity(others, named.back());
  if (others.connections > 0 || others.requests_per_second > 0) named.push_back(others);
  return named;
}

}  // namespace cairn::net
