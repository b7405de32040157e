#include "actors/history/catalog.hpp"

#include "storage/base/checksum.hpp"
#include "storage/base/running_checksum.hpp"
#include "storage/base/varint.hpp"

namespace cairn::actors {
namespace {

/// Leaves room for the packs in the largest object.
constexpr std::uint64_t k_catalog_streams_bytes_max = std::uint64_t{200} << 20U;
constexpr std::uint64_t k_catalog_part_bytes = std::uint64_t{4} << 20U;
constexpr std::uint64_t k_catalog_streams_tag = v1::Catalog::kStreamsFieldNumber * 8 + 2;

/// The tag and the length of `streams`. The length is known last, so it is padded to five bytes.
std::string streams_field_head(std::uint64_t size) {
  std::string head(1, k_catalog_streams_tag);
  for (unsigned shift = 0; shift <= 28; shift += 7)
    head += static_cast<char>((size >> shift & 0x7fU) | (shift < 28 ? 0x80U : 0U));
  return head;
}

std::optional<v1::Catalog> parse_catalog(std::string_view body) {
  v1::Catalog catalog;
  if (!catalog.ParseFromArray(body.data(), static_cast<int>(body.size()))) return std::nullopt;
  std::uint64_t end = 0;
  for (const v1::PackRow& pack : catalog.packs()) {
    if (std::exchange(end, pack.end()) != pack.begin() || !is_well_formed(pack))
      return std::nullopt;
  }
  if (!catalog.streams_in().empty() && !job_of(catalog.streams_in())) return std::nullopt;
  return catalog;
}

/// Takes a catalog in parts, and keeps all but the field `streams`.
class catalog_sieve {
public:
  void add(std::string_view part) {
    kept_ += part;
    for (;;) {
      const std::uint64_t dropped = std::min(unwanted_, kept_.size() - whole_);
      kept_.erase(whole_, dropped);
      unwanted_ -= dropped;
      varint_reader from(std::string_view(kept_).substr(whole_));
      const std::uint64_t tag = from.number();
      const std::uint64_t type = tag % 8;  // Protobuf's 0: varint; 1, 5: fixed; 2: with a length
      const std::uint64_t size = type == 1 ? 8 : type == 5 ? 4 : from.number();
      if (type != 0 && tag != k_catalog_streams_tag) from.bytes(size);
      if (!from.ok()) return;  // the next part continues the field
      const std::size_t end = kept_.size() - from.rest().size();
      if (tag == k_catalog_streams_tag) {
        unwanted_ = end - whole_ + std::min(size, storage::k_object_bytes_max);
      } else {
        whole_ = end;
      }
    }
  }
  [[nodiscard]] const std::string& kept() const { return kept_; }

private:
  std::string kept_;
  std::size_t whole_ = 0;       // the fields before this byte are complete
  std::uint64_t unwanted_ = 0;  // bytes that follow them
};

struct catalog_reading {
  std::optional<v1::Catalog> catalog;        ///< nothing: damaged
  std::array<std::uint64_t, 2> checksums{};  ///< as computed, and as stored

  [[nodiscard]] bool is_intact() const { return checksums[0] == checksums[1]; }
};

/// Has no catalog either if the other fields exceed `kept_max` bytes.
result<catalog_reading> read_in_parts(storage::object_store& from, const std::string& name,
                                      std::size_t kept_max) {
  const auto listed = from.list(name);
  if (!listed) return listed.error();
  if (!listed->contains(name)) return error{errc::not_found, from.describe(name) + " is missing"};
  const std::uint64_t size = listed->at(name).size_bytes;
  catalog_reading read;
  if (size < sizeof(std::uint64_t) || size > storage::k_object_bytes_max) return read;
  running_checksum checksum;
  catalog_sieve sieve;
  for (std::uint64_t first = 0; first < size;) {
    // The last part has the whole checksum.
    const bool is_last = size - first <= 2 * k_catalog_part_bytes;
    const auto part = from.get_range(name, first, is_last ? size - first : k_catalog_part_bytes);
    if (!part) return part.error();
    first += part->size();
    varint_reader in(part->text());
    const std::string_view body = in.bytes(part->size() - (is_last ? sizeof(std::uint64_t) : 0));
    checksum.add(body);
    if (sieve.kept().size() <= kept_max) sieve.add(body);
    if (is_last) read.checksums = {checksum.value(), in.fixed<std::uint64_t>()};
  }
  if (read.is_intact() && sieve.kept().size() <= kept_max)
    read.catalog = parse_catalog(sieve.kept());
  return read;
}

error damaged_catalog(storage::object_store& from, const std::string& name, bool reads_agree) {
  return {reads_agree ? errc::corruption : errc::unavailable,
          from.describe(name) + ": the catalog is damaged"};
}

}  // namespace

std::string encode_catalog(const v1::Catalog& catalog) {
  std::string bytes = catalog.SerializeAsString();
  put_fixed(bytes, checksum64(as_byte_span(bytes)));
  return bytes;
}

std::optional<v1::Catalog> decode_catalog(std::string_view bytes) {
  if (bytes.size() < sizeof(std::uint64_t)) return std::nullopt;
  varint_reader from(bytes);
  const std::string_view body = from.bytes(bytes.size() - sizeof(std::uint64_t));
  if (from.fixed<std::uint64_t>() != checksum64(as_byte_span(body))) return std::nullopt;
  return parse_catalog(body);
}

result<v1::Catalog> read_catalog(storage::object_store& from, const std::string& name) {
  const auto bytes = from.get(name);
  if (!bytes) return bytes.error();
  if (auto catalog = decode_catalog(bytes->text())) return *std::move(catalog);
  const auto again = from.get(name);  // the damage may have happened on the way
  if (!again) return again.error();
  if (auto catalog = decode_catalog(again->text())) return *std::move(catalog);
  return damaged_catalog(from, name, again->text() == bytes->text());
}

result<v1::Catalog> read_catalog_without_streams(storage::object_store& from,
                                                 const std::string& name) {
  // Damage can make the list look like other fields, so only an intact catalog may have many.
  auto read = read_in_parts(from, name, k_catalog_part_bytes);
  if (!read) return read.error();
  if (read->catalog) return *std::move(read->catalog);
  auto again = read_in_parts(from, name, read->is_intact() ? SIZE_MAX : k_catalog_part_bytes);
  if (!again) return again.error();
  if (again->catalog) return *std::move(again->catalog);
  return damaged_catalog(from, name, again->checksums == read->checksums);
}

spooled_catalog::spooled_catalog(std::string directory)
    : bytes_(std::move(directory)), written_(bytes_.add(streams_field_head(0))) {}

void spooled_catalog::add_streams(std::string_view part) {
  if (written_ && bytes_.size() + part.size() > k_catalog_streams_bytes_max)
    written_ = error{errc::limit_reached, "it exceeds 200 MiB"};
  if (written_) written_ = bytes_.add(part);
}

// Protobuf takes fields in any order.
result<shared_bytes> spooled_catalog::finish(const v1::Catalog& rest) {
  CAIRN_CHECK(rest.streams().empty(), "the catalog has two lists of streams");
  if (written_)
    written_ = bytes_.write(0, streams_field_head(bytes_.size() - streams_field_head(0).size()));
  if (written_) written_ = bytes_.add(rest.SerializeAsString());
  std::string checksum;
  if (const auto body = written_ ? bytes_.read(0, bytes_.size()) : written_.error()) {
    put_fixed(checksum, checksum64(body->span()));
  } else {
    return body.error();
  }
  written_ = bytes_.add(checksum);
  return written_ ? bytes_.read(0, bytes_.size()) : written_.error();
}

}  // namespace cairn::actors
