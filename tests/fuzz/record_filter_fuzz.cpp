// The input is conditions, one on each line, then an empty line and a value. No value harms the
// filter or its survey, and for valid JSON both agree with the model.
#include "net/text/scan.hpp"
#include "proto/field_survey.hpp"
#include "proto/json_path.hpp"
#include "proto/record_filter.hpp"
#include "storage/base/text.hpp"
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
  cairn::proto::field_survey survey(*filter);
  const bool surveyed = survey.examine(record);
  const std::string warning = survey.warning();
  CAIRN_CHECK(warning.empty() == survey.has_found_all(), "a missing field is not told");
  CAIRN_CHECK(warning == cairn::clean_text(warning, 2048), "the warning does not fit a header");
  if (!conditions.empty()) static_cast<void>(cairn::proto::find_json_path(rest, conditions[0]));
  if (!cairn::net::thread_json_checker().check(rest)) return 0;
  CAIRN_CHECK(matches == cairn::testing::model_matches(conditions, record), "the model differs");
  CAIRN_CHECK(surveyed == matches, "a survey changes the result");
  for (std::size_t n = 0; n < conditions.size(); ++n) {
    if (cairn::proto::has_second_condition(filter->parsed(n).text)) return 0;
    if (cairn::proto::has_bare_condition(filter->parsed(n).text)) return 0;
  }
  CAIRN_CHECK(survey.has_found_all() == cairn::testing::model_has_fields(conditions, record),
              "the model finds other fields");
  return 0;
}
