// A lease id that we accept is written as a short text that means the same.
#include "proto/subscriptions.hpp"

extern "C" int lease_id_fuzz(const std::uint8_t* data, std::size_t size) {
  using cairn::proto::lease_id;
  const auto id = lease_id::parse({reinterpret_cast<const char*>(data), size});
  if (!id) return 0;
  const std::string text = id->text();
  CAIRN_CHECK(id->lease != 0, "{} would hold every row that has no lease", text);
  CAIRN_CHECK(text.size() <= size && lease_id::parse(text) == id, "{} does not come back", text);
  return 0;
}
