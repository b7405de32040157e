#include "apps/cairnd/memory_shares.hpp"

#include <doctest/doctest.h>
#include <map>

namespace cairn::apps {
namespace {

std::uint64_t cgroup_limit_in(const char* groups, const char* mounts,
                              std::map<std::string, std::string> files) {
  files["/proc/self/cgroup"] = groups;
  files["/proc/self/mountinfo"] = mounts;
  return cgroup_memory_bytes([&](const std::string& path) { return files[path]; });
}

TEST_CASE("memory: the lowest limit of a v2 cgroup and its ancestors counts") {
  const char* const mounts =
      "1 0 8:1 / / rw - ext4 sda rw\n2 1 0:2 / /c rw shared:9 - cgroup2 none rw\n";
  CHECK(cgroup_limit_in("0::/\n", mounts, {{"/c/memory.max", "7\n"}}) == 7);
  CHECK(cgroup_limit_in("0::/a\n", mounts, {{"/c/a/memory.high", "6\n"}}) == 6);
  CHECK(cgroup_limit_in("0::/a/b:c/d\n", mounts,
                        {{"/c/a/b:c/d/memory.max", "max\n"},
                         {"/c/a/b:c/memory.max", "5\n"},
                         {"/c/a/memory.max", "9\n"}}) == 5);
  CHECK(cgroup_limit_in("0::/a\n", mounts, {{"/c/b/memory.max", "5\n"}}) == UINT64_MAX);
  CHECK(cgroup_limit_in("", "", {}) == UINT64_MAX);
}

TEST_CASE("memory: a v1 cgroup is found below the root of its mount") {
  const char* const mounts = "2 1 0:2 /pod /c rw - cgroup none rw,cpu,memory\n";
  const char* const groups = "5:pids:/x\n4:cpu,memory:/pod/a\n0::/\n";
  CHECK(cgroup_limit_in(groups, mounts, {{"/c/a/memory.limit_in_bytes", "7\n"}}) == 7);
  CHECK(cgroup_limit_in("4:memory:/pod\n", mounts,
                        {{"/c/memory.stat", "rss 1\nhierarchical_memory_limit 4\nswap 2\n"}}) == 4);
  CHECK(cgroup_limit_in("4:memory:/pod2\n", mounts, {{"/c/memory.limit_in_bytes", "7\n"}}) ==
        UINT64_MAX);
}

TEST_CASE("memory: budgets never rise, always fit the largest body, and leave flags alone") {
  const node_config usual;
  node_config config;
  fit_to_memory(config, {});
  fit_to_memory(config, {2 * k_gib_bytes});
  CHECK(config.http_limits.max_held_bytes == usual.http_limits.max_held_bytes);
  config.given = {"queued-bytes-max"};
  fit_to_memory(config, {1});
  CHECK(config.http_limits.max_held_bytes < usual.http_limits.max_held_bytes);
  CHECK(config.http_limits.max_held_bytes > 3 * usual.http_limits.body_bytes);
  CHECK(config.limits.disk_turns > 0);
  CHECK(config.limits.queued_bytes_max == usual.limits.queued_bytes_max);
}

}  // namespace
}  // namespace cairn::apps
