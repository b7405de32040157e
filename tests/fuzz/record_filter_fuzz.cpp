// The input is conditions, one on each line, then an empty line and a value. No value harms the
// filter, and for valid JSON it agrees with the model.
#include "net/text/scan.hpp"
#include "proto/record_filter.hpp"
#include "tests/support/filter_model.hpp"

extern "C" int record_filter_fuzz(const std::uint8_t* data, std::size_t size) {
  std::string_view rest(reinterpret_cast<const char*>(data), size);
  std::vector<std::string> conditions;
  for (std::string_view line; !(line = cairn::net::take_until(rest, "\n")).empty();)
    conditions.emplace_back(line);
  const auto filter = cairn::proto::record_filter::parse(conditions);
  if (!filter) {
    CAIRN_CHECK(filter.error().detail.starts_with("where["), "the error names no condition");
    return 0;
  }
  cairn::proto::record_view record;
  record.key = record.value = cairn::as_byte_span(rest);
  const bool matches = filter->matches(record);
  if (!cairn::net::thread_json_checker().check(rest)) return 0;
  CAIRN_CHECK(matches == cairn::testing::model_matches(conditions, record), "the model differs");
  return 0;
}
