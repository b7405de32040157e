#include "apps/cairn/consumers/job.hpp"

#include "net/text/base64.hpp"
#include "storage/base/check.hpp"

#include <boost/json/parse.hpp>
#include <fmt/format.h>

namespace cairn::cli {

std::string job_input(const net::stored_record& record, job_format format) {
  if (format == job_format::ndjson) return record.json + '\n';
  if (!record.is_json) return record.value;
  if (format == job_format::text && record.value.starts_with('"')) {
    boost::system::error_code failure;
    const auto text = boost::json::parse(record.value, failure);
    if (!failure) return std::string(std::string_view(text.get_string())) + '\n';
  }
  return record.value + '\n';
}

std::vector<std::string> job_environment(std::vector<std::string> inherited,
                                         std::string_view subscription, const net::lease& lease) {
  // Not CAIRN_STREAM: that would send a `cairn append` in the command to the stream it works on.
  constexpr std::string_view k_prefix = "CAIRN_WORK_";
  CAIRN_CHECK(!lease.records.empty(), "the lease {} has no record", lease.id);
  std::erase_if(inherited, [&](const std::string& one) { return one.starts_with(k_prefix); });
  const auto add = [&](std::string_view name, const auto& value) {
    inherited.push_back(fmt::format("{}{}={}", k_prefix, name, value));
  };
  const net::stored_record& record = lease.records.front();
  add("SUBSCRIPTION", subscription);
  add("STREAM", lease.stream);
  add("STREAM_ID", lease.stream_id);
  add("OFFSET", record.offset);
  add("ATTEMPT", lease.attempt);
  add("TIMESTAMP", record.timestamp);
  if (record.tombstone) add("TOMBSTONE", 1);
  if (!record.key || record.key->size() > k_job_key_bytes_max) return inherited;
  if (record.key->find('\0') == std::string::npos) {
    add("KEY", *record.key);
  } else {
    std::string encoded;
    net::append_base64(encoded, as_byte_span(*record.key));
    add("KEY_BASE64", encoded);
  }
  return inherited;
}

std::string job_error(std::string_view cause, std::string_view errors) {
  constexpr std::string_view k_blanks = " \t\r\n";
  constexpr std::string_view k_cut = ": ...";
  CAIRN_CHECK(cause.size() + k_cut.size() < k_job_error_bytes_max, "long cause: {}", cause);
  errors = errors.substr(0, errors.find_last_not_of(k_blanks) + 1);
  if (errors.empty()) return std::string(cause);
  errors.remove_prefix(errors.find_first_not_of(k_blanks));
  const std::size_t room = k_job_error_bytes_max - cause.size() - k_cut.size();
  if (errors.size() <= room) return fmt::format("{}: {}", cause, errors);
  errors.remove_prefix(errors.size() - room);
  // The cut may be inside a character, which has at most three more bytes.
  for (int i = 0; i < 3 && !errors.empty() && static_cast<unsigned char>(errors[0]) >> 6U == 2; ++i)
    errors.remove_prefix(1);
  return fmt::format("{}{}{}", cause, k_cut, errors);
}

}  // namespace cairn::cli
