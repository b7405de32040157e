// A prefix, the rest of a name, and a policy, one after the other in lines. What holds for a prefix
// holds for each name that begins with it.
#include "net/auth/policy.hpp"
#include "net/text/scan.hpp"

#include <cstdint>

extern "C" int policy_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn::net;
  std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto take_line = [&] {
    const auto line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    return std::string(line);
  };
  const std::string prefix = take_line();
  const std::string name = prefix + take_line();
  const auto parsed = policy::parse(text);
  if (!parsed || !is_stream_name(name)) return 0;
  const auto rights = parsed->rights_of("s");
  if (rights.decide(action::read, name).allowed) {
    CAIRN_CHECK(rights.allows_some(action::read, prefix), "a list would hide {}", name);
  } else {
    CAIRN_CHECK(!rights.decide_all(action::read, prefix).allowed, "a prefix would show {}", name);
  }
  return 0;
}
