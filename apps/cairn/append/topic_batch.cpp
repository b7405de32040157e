#include "apps/cairn/append/topic_batch.hpp"

#include "net/text/base64.hpp"
#include "net/text/json_out.hpp"
#include "proto/json_tokens.hpp"
#include "storage/base/check.hpp"
#include "storage/base/topic.hpp"

#include <fmt/format.h>
#include <map>
#include <optional>

namespace cairn::cli {

namespace {

/// Java's producer also stays with a partition for a while. Lines do not depend on the batches.
constexpr std::uint64_t k_keyless_run_lines = 100;

/// MurmurHash2, with Kafka's seed.
std::uint32_t murmur2(std::string_view bytes) {
  constexpr std::uint32_t k_seed = 0x9747b28c;
  constexpr std::uint32_t k_factor = 0x5bd1e995;
  const auto little_endian = [](std::string_view part) {
    std::uint32_t word = 0;
    for (std::size_t i = 0; i < part.size(); ++i)
      word |= std::uint32_t{static_cast<unsigned char>(part[i])} << (8 * i);
    return word;
  };
  std::uint32_t hash = k_seed ^ static_cast<std::uint32_t>(bytes.size());
  for (; bytes.size() >= 4; bytes.remove_prefix(4)) {
    const std::uint32_t word = little_endian(bytes.substr(0, 4)) * k_factor;
    hash = (hash * k_factor) ^ ((word ^ (word >> 24U)) * k_factor);
  }
  if (!bytes.empty()) hash = (hash ^ little_endian(bytes)) * k_factor;
  hash = (hash ^ (hash >> 13U)) * k_factor;
  return hash ^ (hash >> 15U);
}

std::optional<std::string> key_of_object(std::string_view object) {
  if (!object.starts_with(R"({"key)")) return std::nullopt;
  proto::json_tokens tokens(object);
  std::string_view name;
  if (!tokens.enter_object() || !tokens.next_member(name)) return std::nullopt;
  const std::string_view key = tokens.take_value();
  CAIRN_CHECK(key.size() > 1 && key.starts_with('"'), "a key is a JSON string");
  std::string text = proto::unescaped_json(key.substr(1, key.size() - 2), SIZE_MAX);
  std::string bytes;
  // The node refuses invalid base64, whatever the partition.
  if (name == "key_base64" && net::decode_base64(text, bytes)) return bytes;
  return text;
}

}  // namespace

std::uint32_t partition_of_key(std::string_view key, std::uint32_t partitions) {
  CAIRN_CHECK(partitions > 0, "a topic has a partition");
  return (murmur2(key) & 0x7fffffffU) % partitions;
}

std::optional<std::uint32_t> partition_of_object(std::string_view object,
                                                 std::uint32_t partitions) {
  const auto key = key_of_object(object);
  return key ? std::optional(partition_of_key(*key, partitions)) : std::nullopt;
}

std::string topic_body(const line_batch& batch, std::string_view stream, const topic_layout& topic,
                       std::string_view identity) {
  const std::uint64_t first = partition_of_key(identity, topic.partitions);
  std::map<std::uint32_t, std::string> parts{{0, ""}};
  batch.for_each_object([&](const line_record& record, std::string_view object) {
    std::optional<std::uint32_t> chosen = record.partition;
    if (!chosen) chosen = partition_of_object(object, topic.partitions);
    const std::uint64_t run = first + (record.first_line - 1) / k_keyless_run_lines;
    std::string& records =
        parts[chosen.value_or(static_cast<std::uint32_t>(run % topic.partitions))];
    records.append(records.empty() ? "" : ",").append(object);
  });
  std::string body = R"({"appends":[)";
  for (const auto& [partition, records] : parts) {
    net::append_json_string(body += R"({"stream":)", partition_stream(stream, partition));
    // A part without records needs a condition. This one also notices a deleted topic.
    if (partition == 0) body += fmt::format(R"(,"expected_stream_id":{})", topic.stream_id);
    body.append(R"(,"records":[)").append(records).append("]},");
  }
  body.back() = ']';
  return body + '}';
}

}  // namespace cairn::cli
