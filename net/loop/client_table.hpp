#pragma once
// Who uses a node, for the consoles. Nothing is decided by these figures.

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

/// All fields are empty for the clients that are only counted together.
struct client_name {
  std::string subject;        ///< empty: not authenticated
  std::string address;        ///< without the port
  std::string_view protocol;  ///< a literal

  auto operator<=>(const client_name&) const = default;
};

struct client_activity {
  client_name name;
  std::uint64_t connections = 0;
  std::uint64_t requests_per_second = 0;
  std::uint64_t bytes_per_second = 0;  ///< that it sends
};

/// The clients of one thread. Pure. Owner: that thread.
class client_table {
public:
  static constexpr std::size_t k_names_max = 1'000;

  struct counts {
    std::uint64_t connections = 0;
    std::uint64_t requests = 0;        ///< since the last report
    std::uint64_t received_bytes = 0;  ///< likewise
  };

  /// Counts one more connection. The result is valid until the caller has subtracted it again.
  [[nodiscard]] counts& connect(client_name name);
  /// Ends a period of that length, and forgets those who were absent all through it.
  /// @pre `period` is positive.
  [[nodiscard]] std::vector<client_activity> report(std::chrono::milliseconds period);
  [[nodiscard]] bool empty() const { return clients_.empty(); }

private:
  std::map<client_name, counts> clients_;
};

/// Adds up the reports of several threads: the `most` busiest clients, and then all others as one.
/// A request counts as 1 KiB more than its bytes, so that both kinds of load are listed.
[[nodiscard]] std::vector<client_activity> busiest_clients(const std::vector<client_activity>& all,
                                                           std::size_t most);

}  // namespace cairn::net
