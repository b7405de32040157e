#include "storage/segment/store_header.hpp"

#include "storage/base/checksum.hpp"

#include <string_view>

namespace cairn::storage {

namespace {

constexpr std::string_view k_store_magic = "CAIRNSTO";
constexpr std::size_t k_store_at_version = 8;
constexpr std::size_t k_store_at_header_bytes = 12;
constexpr std::size_t k_store_at_flags = 14;
constexpr std::size_t k_store_at_identity = 16;
constexpr std::size_t k_store_at_base_index = 24;
constexpr std::size_t k_store_at_base_offset = 32;
constexpr std::size_t k_store_at_log_id = 40;
constexpr std::size_t k_store_at_reserved = 48;
constexpr std::size_t k_store_at_checksum = 56;
constexpr std::uint16_t k_flag_recycled = 1;
static_assert(k_store_at_checksum + sizeof(std::uint64_t) == k_store_header_bytes);

}  // namespace

void encode_store_header(const store_header& header,
                         std::span<std::byte, k_store_header_bytes> to) {
  std::byte* p = to.data();
  std::memcpy(p, k_store_magic.data(), k_store_magic.size());
  store_le(p + k_store_at_version, k_store_version);
  store_le(p + k_store_at_header_bytes, static_cast<std::uint16_t>(k_store_header_bytes));
  store_le(p + k_store_at_flags, header.recycled ? k_flag_recycled : std::uint16_t{0});
  store_le(p + k_store_at_identity, header.identity);
  store_le(p + k_store_at_base_index, header.base_index.value());
  store_le(p + k_store_at_base_offset, header.base_offset.value());
  store_le(p + k_store_at_log_id, header.log_id);
  store_le(p + k_store_at_reserved, std::uint64_t{0});
  store_le(p + k_store_at_checksum, checksum64(byte_span(to).first(k_store_at_checksum)));
}

result<store_header> decode_store_header(byte_span bytes, const std::string& path) {
  const auto bad = [&](std::string_view what) {
    return error{errc::corruption, fmt::format("{}: file header at byte 0: {}", path, what)};
  };
  if (bytes.size() < k_store_header_bytes) return bad("truncated");
  const std::byte* p = bytes.data();
  if (as_text(bytes.first(k_store_magic.size())) != k_store_magic) return bad("not a store file");
  if (load_le<std::uint64_t>(p + k_store_at_checksum) !=
      checksum64(bytes.first(k_store_at_checksum))) {
    return bad("checksum does not match");
  }
  const auto version = load_le<std::uint32_t>(p + k_store_at_version);
  if (version != k_store_version) {
    return bad(fmt::format("format version {}, this program reads {}", version, k_store_version));
  }
  if (load_le<std::uint16_t>(p + k_store_at_header_bytes) != k_store_header_bytes) {
    return bad("unknown header size");
  }
  return store_header{load_le<std::uint64_t>(p + k_store_at_identity),
                      log_index(load_le<std::uint64_t>(p + k_store_at_base_index)),
                      record_offset(load_le<std::uint64_t>(p + k_store_at_base_offset)),
                      load_le<std::uint64_t>(p + k_store_at_log_id),
                      (load_le<std::uint16_t>(p + k_store_at_flags) & k_flag_recycled) != 0};
}

}  // namespace cairn::storage
