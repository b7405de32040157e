#include "apps/cairnd/memory_shares.hpp"

#include "actors/streams/applied_streams.hpp"
#include "apps/metrics/process_facts.hpp"
#include "net/text/scan.hpp"
#include "storage/base/log_line.hpp"

#include <algorithm>
#include <fstream>
#include <malloc.h>
#include <pthread.h>
#include <sstream>
#include <sys/resource.h>
#include <unistd.h>

namespace cairn::apps {
namespace {

using net::take_until;

constexpr std::string_view k_data_limit = "RLIMIT_DATA";

bool lists_memory(std::string_view names) {
  return fmt::format(",{},", names).find(",memory,") != std::string::npos;
}

/// A line of /proc/self/cgroup is ID:CONTROLLERS:PATH. That of v2 names no controllers.
std::string_view own_cgroup(std::string_view lines, bool is_v2) {
  while (!lines.empty()) {
    std::string_view line = take_until(lines, "\n");
    static_cast<void>(take_until(line, ":"));
    const std::string_view controllers = take_until(line, ":");
    if (is_v2 ? controllers.empty() : lists_memory(controllers)) return line;
  }
  return {};
}

std::string_view mount_field(std::string_view fields, int number) {
  for (; number > 0; --number)
    static_cast<void>(take_until(fields, " "));
  return take_until(fields, " ");
}

/// The number that follows `label`; UINT64_MAX if there is none, as for "max".
std::uint64_t cgroup_number(std::string_view text, std::string_view label = {}) {
  if (!label.empty()) static_cast<void>(take_until(text, label));
  return net::parse_exact_u64(take_until(text, "\n")).value_or(UINT64_MAX);
}

std::uint64_t data_limit_bytes() {
  rlimit limit{};
  return getrlimit(RLIMIT_DATA, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY ? UINT64_MAX
                                                                                : limit.rlim_cur;
}

/// What the process uses, if that is over nine tenths of the limit; else 0. Free parts of the heap
/// do not count, and finding them is slow.
std::uint64_t bytes_if_near(const memory_limit& limit) {
  const std::uint64_t near_bytes = limit.bytes - limit.bytes / 10;
  const bool is_data = limit.source == k_data_limit;
  std::uint64_t bytes = is_data ? process_data_bytes() : process_anonymous_bytes();
  if (bytes <= near_bytes) return 0;
  if (is_data) {
    bytes -= std::min<std::uint64_t>(bytes, mallinfo2().fordblks);  // no trim would lower it
  } else {
    malloc_trim(0);
    bytes = process_anonymous_bytes();
  }
  return bytes > near_bytes ? bytes : 0;
}

void log_budgets(const node_config& config, const memory_limit& limit) {
  const net::gateway_limits& ports = config.http_limits;
  log_info(log_component::node)
      .field("memory_bytes", limit.bytes)
      .say(
          "{} allows {} MiB of memory; the budgets are {} MiB for requests, {} MiB for unread "
          "responses, {} MiB for the write queue, {} MiB for webhooks, {} MiB for Kafka groups, "
          "{} MiB for the cluster's state, and {} connections",
          limit.source, limit.bytes / k_mib_bytes, ports.max_held_bytes / k_mib_bytes,
          ports.unsent_bytes / k_mib_bytes, config.limits.queued_bytes_max / k_mib_bytes,
          config.webhooks.body_bytes_max / k_mib_bytes, config.limits.group_bytes_max / k_mib_bytes,
          state_budget_bytes(limit) / k_mib_bytes, ports.max_connections);
  if (limit.bytes >= k_memory_bytes_min) return;
  log_warning(log_component::node)
      .say(
          "{} allows only {} MiB of memory, so large requests or many streams may crash the node. "
          "Give it at least "
          "{} MiB.",
          limit.source, limit.bytes / k_mib_bytes, k_memory_bytes_min / k_mib_bytes);
}

}  // namespace

std::uint64_t cgroup_memory_bytes(const std::function<std::string(const std::string&)>& read) {
  const std::string groups = read("/proc/self/cgroup");
  const std::string mounts = read("/proc/self/mountinfo");
  std::uint64_t least = UINT64_MAX;
  for (std::string_view lines = mounts; !lines.empty();) {
    // ID PARENT DEVICE ROOT MOUNT_POINT ... - TYPE SOURCE OPTIONS
    std::string_view kind = take_until(lines, "\n");
    const std::string_view place = take_until(kind, " - ");
    const bool is_v2 = mount_field(kind, 0) == "cgroup2";
    if (!is_v2 && (mount_field(kind, 0) != "cgroup" || !lists_memory(mount_field(kind, 2))))
      continue;
    // A container may see only its own part of the tree, mounted as the top.
    std::string root(mount_field(place, 3));
    if (!root.ends_with('/')) root += '/';
    std::string path = std::string(own_cgroup(groups, is_v2)) + '/';
    if (!path.starts_with(root)) continue;
    for (path.erase(0, root.size() - 1); !path.empty();) {
      path.resize(path.rfind('/'));
      const std::string files = fmt::format("{}{}/memory.", mount_field(place, 4), path);
      // Above `high` a process is slowed down. v1's `stat` also knows ancestors that are hidden.
      least = std::min({least, cgroup_number(read(files + (is_v2 ? "max" : "limit_in_bytes"))),
                        is_v2 ? cgroup_number(read(files + "high"))
                              : cgroup_number(read(files + "stat"), "hierarchical_memory_limit ")});
    }
  }
  return least;
}

memory_limit process_memory_limit() {
  const auto read = [](const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
  };
  const auto machine = sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
  memory_limit least{machine > 0 ? static_cast<std::uint64_t>(machine) : UINT64_MAX, "the machine"};
  if (const auto bytes = cgroup_memory_bytes(read); bytes < least.bytes)
    least = {bytes, "the cgroup"};
  const std::uint64_t data_bytes = data_limit_bytes();
  if (data_bytes < least.bytes) least = {data_bytes, k_data_limit};
  least.counts_reserved = data_bytes != UINT64_MAX;
  return least;
}

void fit_to_memory(node_config& config, const memory_limit& limit) {
  // In proportion to the limit. Below the lower bound, a body of 16 MiB would not fit.
  const auto mib = std::clamp<std::uint64_t>(limit.bytes / k_mib_bytes, 192, 65'536);
  const auto fit = [mib]<class T>(T& budget, std::uint64_t with_512_mib) {
    budget = static_cast<T>(std::min<std::uint64_t>(budget, (with_512_mib * mib + 511) / 512));
  };
  net::gateway_limits& ports = config.http_limits;
  ports.counts_reserved = limit.counts_reserved;
  fit(ports.max_held_bytes, 144 * k_mib_bytes);  // a subject's share fits Kafka's largest request
  fit(ports.unsent_bytes, 64 * k_mib_bytes);
  fit(ports.record_cache_bytes, 16 * k_mib_bytes);
  fit(ports.fork_bytes, 20 * k_mib_bytes);
  fit(ports.grpc_calls, 8192);
  if (!config.given.contains("max-connections")) fit(ports.max_connections, 4096);
  if (!config.given.contains("queued-bytes-max"))
    fit(config.limits.queued_bytes_max, 32 * k_mib_bytes);
  fit(config.limits.replication_bytes_max, 24 * k_mib_bytes);
  fit(config.limits.group_bytes_max, 32 * k_mib_bytes);
  fit(config.limits.disk_turns, 2);
  fit(config.history.table_memory_bytes, 16 * k_mib_bytes);
  fit(config.history.table_block_bytes, 4 * k_mib_bytes);
  fit(config.history.key_table_bytes, 16 * k_mib_bytes);
  fit(config.webhooks.body_bytes_max, 64 * k_mib_bytes);
  log_budgets(config, limit);
}

std::uint64_t state_budget_bytes(const memory_limit& limit) {
  return std::max(limit.bytes, 192 * k_mib_bytes) / 4 * 3 - 64 * k_mib_bytes;
}

void guard_memory(actors::applied_streams& streams) {
  static const memory_limit limit = process_memory_limit();
  actors::memory_guard& guard = streams.memory;
  guard.set_budget(state_budget_bytes(limit));
  guard.set_process(limit.bytes, [] { malloc_trim(0); });
  const bool had_ceiling = guard.budget_bytes() < guard.shared_budget_bytes();
  guard.follow_process(bytes_if_near(limit), streams.memory_used());
  if (had_ceiling || guard.budget_bytes() >= guard.shared_budget_bytes()) return;
  log_warning(log_component::node)
      .say(
          "this process uses over nine tenths of its memory. While that lasts and it leads, it "
          "limits the cluster's state to {} MiB. Give all nodes more memory.",
          guard.budget_bytes() / k_mib_bytes);
}

void fit_to_data_limit() {
  if (data_limit_bytes() == UINT64_MAX) return;
  // So that one thread can load a state where another has freed one.
  mallopt(M_ARENA_MAX, 1);  // NOLINT(concurrency-mt-unsafe): there is no other thread yet
  pthread_attr_t defaults;
  if (pthread_attr_init(&defaults) != 0) return;
  if (pthread_attr_setstacksize(&defaults, k_mib_bytes) == 0) pthread_setattr_default_np(&defaults);
  pthread_attr_destroy(&defaults);
}

}  // namespace cairn::apps
