#include "storage/log/config_file.hpp"

#include "storage/base/checksum.hpp"
#include "storage/files/second_copy.hpp"
#include "storage/files/whole_file.hpp"

#include <array>
#include <fmt/format.h>
#include <tuple>

namespace cairn::storage {

namespace {

// Byte positions of the fields, see docs/internals/formats/hard_state.md.
constexpr std::uint64_t k_magic = 0x4746434e52494143;  // "CAIRNCFG"
constexpr std::uint32_t k_version = 1;
constexpr std::size_t k_at_version = 8;
constexpr std::size_t k_at_count = 12;
constexpr std::size_t k_head_bytes = 16;
constexpr std::size_t k_at_config_term = 8;
constexpr std::size_t k_at_config_bytes = 16;
constexpr std::size_t k_config_head_bytes = 24;
constexpr std::size_t k_checksum_bytes = 8;
constexpr std::uint64_t k_file_bytes_max =
    k_head_bytes + k_configs_max * (k_config_head_bytes + k_config_bytes_max) + k_checksum_bytes;

void append_bytes(std::vector<std::byte>& to, byte_span bytes) {
  to.insert(to.end(), bytes.begin(), bytes.end());
}

}  // namespace

std::vector<std::byte> encode_configs(const std::vector<stored_config>& configs) {
  CAIRN_CHECK(configs.size() <= k_configs_max, "{} configurations", configs.size());
  std::vector<std::byte> bytes(k_head_bytes);
  store_le(bytes.data(), k_magic);
  store_le(bytes.data() + k_at_version, k_version);
  store_le(bytes.data() + k_at_count, static_cast<std::uint32_t>(configs.size()));
  for (const auto& config : configs) {
    CAIRN_CHECK(config.payload.size() <= k_config_bytes_max, "configuration of {} bytes",
                config.payload.size());
    std::array<std::byte, k_config_head_bytes> head{};
    store_le(head.data(), config.index.value());
    store_le(head.data() + k_at_config_term, config.term.value());
    store_le(head.data() + k_at_config_bytes, static_cast<std::uint32_t>(config.payload.size()));
    append_bytes(bytes, head);
    append_bytes(bytes, config.payload.span());
  }
  std::array<std::byte, k_checksum_bytes> checksum{};
  store_le(checksum.data(), checksum64(byte_span(bytes)));
  append_bytes(bytes, checksum);
  return bytes;
}

result<std::vector<stored_config>> decode_configs(const shared_bytes& bytes,
                                                  const std::string& path) {
  const auto bad = [&](std::string_view why) {
    return error{errc::corruption, fmt::format("{}: {}", path, why)};
  };
  if (bytes.size() < k_head_bytes + k_checksum_bytes) return bad("truncated");
  const std::size_t end = bytes.size() - k_checksum_bytes;
  if (load_le<std::uint64_t>(bytes.data() + end) != checksum64(bytes.span().first(end))) {
    return bad("the checksum does not match");
  }
  if (load_le<std::uint64_t>(bytes.data()) != k_magic) return bad("not a configuration file");
  const auto version = load_le<std::uint32_t>(bytes.data() + k_at_version);
  if (version != k_version) return bad(fmt::format("unknown version {}", version));
  const auto count = load_le<std::uint32_t>(bytes.data() + k_at_count);
  if (count > k_configs_max) return bad("invalid sizes");
  std::vector<stored_config> configs;
  std::size_t at = k_head_bytes;
  for (std::uint32_t i = 0; i < count; ++i) {
    if (end - at < k_config_head_bytes) return bad("invalid sizes");
    const std::byte* head = bytes.data() + at;
    stored_config config;
    config.index = log_index(load_le<std::uint64_t>(head));
    config.term = term_id(load_le<std::uint64_t>(head + k_at_config_term));
    const auto payload = load_le<std::uint32_t>(head + k_at_config_bytes);
    at += k_config_head_bytes;
    if (payload > k_config_bytes_max || payload > end - at) {
      return bad("invalid sizes");
    }
    config.payload = bytes.slice(at, payload);
    at += payload;
    if (!configs.empty() && std::tie(configs.back().index, configs.back().term) >=
                                std::tie(config.index, config.term)) {
      return bad("configurations out of order");
    }
    configs.push_back(std::move(config));
  }
  if (at != end) return bad("bytes after the last configuration");
  return configs;
}

result<std::vector<stored_config>> read_config_file(env& env, const std::string& path) {
  auto bytes = read_whole_file(env, path, k_file_bytes_max);
  if (!bytes) return bytes.error();
  return decode_configs(*bytes, path);
}

status write_config_file(env& env, const std::string& path,
                         const std::vector<stored_config>& configs) {
  return replace_with_copy(env, path, encode_configs(configs), [&env](const std::string& file) {
    return read_config_file(env, file).ok();
  });
}

}  // namespace cairn::storage
