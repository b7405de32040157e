// The bytes of the file `retired`. Whatever they are, the node stays retired, and what it has read
// can be written and read back.
#include "storage/base/check.hpp"
#include "storage/files/retired_file.hpp"
#include "storage/sim/sim_env.hpp"

#include <cstdint>
#include <vector>

namespace retired_file_fuzzer {

using namespace cairn;

retirement_facts must_read(storage::env& env) {
  const auto found = storage::read_retired_file(env, "/data");
  CAIRN_CHECK(found.ok() && found->has_value(), "the node is not retired");
  return found->value_or(retirement_facts{});
}

extern "C" int retired_file_fuzz(const std::uint8_t* data, std::size_t size) {
  const auto input = std::as_bytes(std::span(data, size));
  testing::sim_env env(1);
  CAIRN_CHECK(env.make_directories("/data").ok(), "no directory");
  env.put_file("/data/retired", std::vector<std::byte>(input.begin(), input.end()));
  const retirement_facts first = must_read(env);
  const shared_retirement node;
  node.begin(first.cause, first.detail);
  CAIRN_CHECK(storage::write_retired_file(env, "/data", node.facts()).ok(), "not written");
  CAIRN_CHECK(must_read(env).cause == first.cause, "another cause");
  return 0;
}

}  // namespace retired_file_fuzzer
