#include "actors/history/catalog.hpp"

#include "storage/base/checksum.hpp"
#include "storage/base/varint.hpp"

namespace cairn::actors {

std::string encode_catalog(const v1::Catalog& catalog) {
  std::string bytes = catalog.SerializeAsString();
  put_fixed(bytes, checksum64(as_byte_span(bytes)));
  return bytes;
}

std::optional<v1::Catalog> decode_catalog(std::string_view bytes) {
  if (bytes.size() < sizeof(std::uint64_t)) return std::nullopt;
  varint_reader from(bytes);
  const std::string_view body = from.bytes(bytes.size() - sizeof(std::uint64_t));
  v1::Catalog catalog;
  if (from.fixed<std::uint64_t>() != checksum64(as_byte_span(body)) ||
      !catalog.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return std::nullopt;
  std::uint64_t end = 0;
  for (const v1::PackRow& pack : catalog.packs()) {
    if (std::exchange(end, pack.end()) != pack.begin() || !is_well_formed(pack))
      return std::nullopt;
  }
  if (!catalog.streams_in().empty() && !job_of(catalog.streams_in())) return std::nullopt;
  return catalog;
}

result<v1::Catalog> read_catalog(storage::object_store& from, const std::string& name) {
  const auto bytes = from.get(name);
  if (!bytes) return bytes.error();
  if (auto catalog = decode_catalog(bytes->text())) return *std::move(catalog);
  const auto again = from.get(name);  // the damage may have happened on the way
  if (!again) return again.error();
  if (auto catalog = decode_catalog(again->text())) return *std::move(catalog);
  return error{again->text() == bytes->text() ? errc::corruption : errc::unavailable,
               from.describe(name) + ": the catalog is damaged"};
}

}  // namespace cairn::actors
