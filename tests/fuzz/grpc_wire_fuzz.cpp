// The same bytes as a gRPC message, as a timeout, and as the text of an error.
#include "net/grpc/wire.hpp"
#include "storage/base/check.hpp"

#include <algorithm>

extern "C" int grpc_wire_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn::net;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (size >= rpc::k_prefix_bytes) {
    std::string prefix;
    rpc::put_prefix(prefix, rpc::announced_bytes(text));
    CAIRN_CHECK(prefix.substr(1) == text.substr(1, 4), "a length changed");
  }
  std::string taken;
  std::string_view rest = text;
  for (rpc::wire_field field; rpc::take_field(rest, field); taken += field.whole) {
    CAIRN_CHECK(!field.whole.empty(), "no progress");
    CAIRN_CHECK(!field.first || field.whole.ends_with(*field.first), "content outside its field");
  }
  CAIRN_CHECK(taken.append(rest) == text, "bytes were lost");
  if (const auto timeout = rpc::parse_timeout(text)) {
    CAIRN_CHECK(timeout->count() >= 0 && *timeout <= std::chrono::years(10), "an overflow");
  }
  failure what;
  what.detail = what.stream = text;
  for (const auto& [name, value] :
       rpc::trailers_of(rpc::code_of(what.code), "internal", what, write_outcome::unknown)) {
    CAIRN_CHECK(
        std::all_of(value.begin(), value.end(), [](char c) { return c >= ' ' && c <= '~'; }),
        "{} is not printable", name);
  }
  return 0;
}
