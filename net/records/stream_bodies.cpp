#include "net/records/stream_bodies.hpp"

#include "net/records/field_error.hpp"
#include "proto/cairn/v1/access.pb.h"

#include <algorithm>
#include <fmt/format.h>
#include <simdjson.h>
#include <vector>

namespace cairn::net {
namespace {

using detail::at;
using body_field = std::optional<simdjson::dom::element>;

/// Returns the fields in the order of `names`. The first `required` of them must be present.
result<std::vector<body_field>> fields_of(simdjson::dom::element value, std::string_view path,
                                          const std::vector<std::string_view>& names,
                                          std::size_t required) {
  simdjson::dom::object object;
  if (value.get_object().get(object) != simdjson::SUCCESS)
    return at(path, "expected a JSON object");
  std::vector<body_field> found(names.size());
  for (const auto field : object) {
    const auto i = static_cast<std::size_t>(std::ranges::find(names, field.key) - names.begin());
    if (i == names.size())
      return at(field.key.substr(0, 64),
                fmt::format("unknown field; expected {}", fmt::join(names, ", ")));
    if (std::exchange(found[i], field.value)) return at(field.key.substr(0, 64), "duplicate field");
  }
  for (std::size_t i = 0; i < required; ++i) {
    if (!found[i]) return at(names[i], "missing field");
  }
  return found;
}

/// The fields point into `parser`.
result<std::vector<body_field>> fields_of_body(simdjson::dom::parser& parser, std::string_view body,
                                               const std::vector<std::string_view>& names,
                                               std::size_t required) {
  const simdjson::padded_string text(body);
  simdjson::dom::element root;
  if (parser.parse(text).get(root) != simdjson::SUCCESS)
    return at("body", "expected a JSON object");
  return fields_of(root, "body", names, required);
}

status read_whole_number(simdjson::dom::element value, std::string_view name, std::uint64_t& to) {
  if (value.get_uint64().get(to) == simdjson::SUCCESS) return {};
  return at(name, "expected a whole number, 0 or more");
}

/// `to` has the value of the header with the same meaning, if any.
template <class Number>
status read_condition(const body_field& field, std::string_view name, std::optional<Number>& to) {
  if (!field) return {};
  std::uint64_t number = 0;
  if (auto good = read_whole_number(*field, name, number); !good) return good;
  if (to && *to != Number(number)) return at(name, "differs from the condition in the header");
  to = Number(number);
  return {};
}

status read_settings(simdjson::dom::element value, std::string_view path, settings_change& to) {
  std::vector<std::string_view> names;
  for (const stream_setting& setting : k_stream_settings)
    names.push_back(setting.name);
  const auto fields = fields_of(value, path, names, 0);
  if (!fields) return fields.error();
  for (std::size_t i = 0; i < names.size(); ++i) {
    const body_field& field = (*fields)[i];
    if (field) to[i] = k_usual_settings.*k_stream_settings[i].value;
    if (!field || field->is_null()) continue;
    if (k_stream_settings[i].value == &stream_settings::compact) {
      if (!field->is_bool()) return at(names[i], "expected true or false");
      to[i] = field->get_bool().value_unsafe() ? 1U : 0U;
      continue;
    }
    if (auto good = read_whole_number(*field, names[i], *to[i]); !good) return good;
  }
  return {};
}

bool is_given(const body_field& field) {
  return field && !field->is_null();
}

status read_text_field(simdjson::dom::element value, std::string_view name, std::string& to) {
  if (!value.is_string()) return at(name, "expected a string");
  to = value.get_string().value_unsafe();
  return {};
}

status read_rule_list(const body_field& field, std::string_view name,
                      google::protobuf::RepeatedPtrField<std::string>& to) {
  if (!is_given(field)) return {};
  simdjson::dom::array lines;
  if (field->get_array().get(lines) != simdjson::SUCCESS)
    return at(name, "expected an array of rules");
  for (const simdjson::dom::element line : lines) {
    const std::string path = fmt::format("{}[{}]", name, to.size());
    if (auto good = read_text_field(line, path, *to.Add()); !good) return good;
  }
  return {};
}

}  // namespace

status parse_command_body(std::string_view body, proto::command& c, std::string& prefix) {
  namespace op = proto::op;
  if (c.is<op::remove>() || c.is<op::remove_cursor>()) return {};
  const simdjson::padded_string text(body.empty() ? std::string_view("{}") : body);
  simdjson::dom::parser parser;
  simdjson::dom::element root;
  if (parser.parse(text).get(root) != simdjson::SUCCESS) return at("body", "invalid JSON");
  if (auto* to = std::get_if<op::create>(&c.what)) return read_settings(root, "body", to->settings);
  if (auto* to = std::get_if<op::configure>(&c.what))
    return read_settings(root, "body", to->settings);
  if (auto* to = std::get_if<op::set_defaults>(&c.what)) {
    const auto fields = fields_of(root, "body", {"prefix", "settings"}, 2);
    if (!fields) return fields.error();
    std::string_view given;
    if (fields->front()->get_string().get(given) != simdjson::SUCCESS)
      return at("prefix", "expected a string");
    c.stream = prefix = given;
    return read_settings(*fields->back(), "settings", to->settings);
  }
  std::vector<std::string_view> names{"streams_max"};
  if (c.is<op::trim>()) names = {"before_offset", "expected_offset", "expected_stream_id"};
  if (c.is<op::set_cursor>()) names = {"offset", "expected", "expected_stream_id"};
  const auto fields = fields_of(root, "body", names, 1);
  if (!fields) return fields.error();
  if (names.size() > 1) {
    if (auto good = read_condition((*fields)[1], names[1], c.expected); !good) return good;
    if (auto good = read_condition((*fields)[2], names[2], c.only_if.stream_id); !good) return good;
  }
  std::uint64_t number = 0;
  if (auto good = read_whole_number(*fields->front(), names[0], number); !good) return good;
  if (auto* to = std::get_if<op::trim>(&c.what)) to->before_offset = number;
  if (auto* to = std::get_if<op::set_cursor>(&c.what)) to->offset = number;
  if (auto* to = std::get_if<op::set_streams_max>(&c.what)) to->streams_max = number;
  return {};
}

result<quota_change> parse_quota_change(std::string_view body) {
  simdjson::dom::parser parser;
  const auto fields = fields_of_body(parser, body, {"prefix", "bytes_max"}, 2);
  if (!fields) return fields.error();
  std::string_view prefix;
  if (fields->front()->get_string().get(prefix) != simdjson::SUCCESS)
    return at("prefix", "expected a string");
  if (fields->back()->is_null()) return quota_change{std::string(prefix)};
  std::uint64_t bytes_max = 0;
  if (auto good = read_whole_number(*fields->back(), "bytes_max", bytes_max); !good)
    return good.error();
  if (bytes_max > k_setting_max)
    return at("bytes_max", fmt::format("must be at most {}", k_setting_max));
  return quota_change{std::string(prefix), bytes_max};
}

status parse_policy_patch(std::string_view body, v1::PolicyPatch& to) {
  simdjson::dom::parser parser;
  const auto fields = fields_of_body(parser, body, {"add", "remove", "expected"}, 0);
  if (!fields) return fields.error();
  std::optional<std::uint64_t> expected;
  if (auto good = read_condition((*fields)[2], "expected", expected); !good) return good;
  if (expected) to.set_expected(*expected);
  if (auto good = read_rule_list((*fields)[0], "add", *to.mutable_add()); !good) return good;
  return read_rule_list((*fields)[1], "remove", *to.mutable_remove());
}

status parse_token_issue(std::string_view body, v1::TokenIssue& to) {
  constexpr std::uint64_t k_usual_lifetime_ms = std::uint64_t{90} * 86'400'000;
  simdjson::dom::parser parser;
  const auto fields = fields_of_body(parser, body, {"subject", "note", "expires_ms"}, 1);
  if (!fields) return fields.error();
  v1::IssuedToken& token = *to.mutable_token();
  status good = read_text_field(*(*fields)[0], "subject", *token.mutable_subject());
  if (good && is_given((*fields)[1]))
    good = read_text_field(*(*fields)[1], "note", *token.mutable_note());
  std::uint64_t lifetime_ms = k_usual_lifetime_ms;
  // null could mean "never".
  if (good && (*fields)[2]) good = read_whole_number(*(*fields)[2], "expires_ms", lifetime_ms);
  to.set_lifetime_ms(lifetime_ms);
  return good;
}

result<std::vector<std::string>> parse_string_fields(std::string_view body,
                                                     const std::vector<std::string_view>& names) {
  simdjson::dom::parser parser;
  const auto fields = fields_of_body(parser, body, names, names.size());
  if (!fields) return fields.error();
  std::vector<std::string> values;
  for (std::size_t i = 0; i < names.size(); ++i) {
    std::string_view value;
    if ((*fields)[i]->get_string().get(value) != simdjson::SUCCESS)
      return at(names[i], "expected a string");
    values.emplace_back(value);
  }
  return values;
}

result<group_reset> parse_group_reset(std::string_view body) {
  simdjson::dom::parser parser;
  const auto fields = fields_of_body(parser, body, {"to", "topic"}, 1);
  if (!fields) return fields.error();
  std::string_view text;
  if (fields->front()->get_string().get(text) != simdjson::SUCCESS)
    return at("to", "expected a string: earliest, latest or an RFC 3339 time");
  group_reset reset{std::string(text)};
  if (const body_field& topic = fields->back(); topic && !topic->is_null()) {
    if (topic->get_string().get(text) != simdjson::SUCCESS) return at("topic", "expected a string");
    reset.topic = text;
  }
  return reset;
}

result<std::uint64_t> parse_number_field(std::string_view body, std::string_view name) {
  simdjson::dom::parser parser;
  const auto fields = fields_of_body(parser, body, {name}, 1);
  if (!fields) return fields.error();
  std::uint64_t number = 0;
  if (auto good = read_whole_number(*fields->front(), name, number); !good) return good.error();
  return number;
}

result<bool> parse_flag_field(std::string_view body, std::string_view name) {
  simdjson::dom::parser parser;
  const auto fields = fields_of_body(parser, body, {name}, 0);
  if (!fields) return fields.error();
  const body_field& field = fields->front();
  if (field && !field->is_bool()) return at(name, "expected true or false");
  return field && field->get_bool().value_unsafe();
}

result<settings_patch> parse_settings_patch(std::string_view body) {
  std::vector<std::string_view> names(k_cluster_settings.size());
  std::ranges::transform(k_cluster_settings, names.begin(), &cluster_setting::name);
  simdjson::dom::parser parser;
  const auto fields = fields_of_body(parser, body, names, 0);
  if (!fields) return fields.error();
  settings_patch patch;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const body_field& field = (*fields)[i];
    if (field) patch[i] = std::nullopt;
    if (!field || field->is_null()) continue;
    if (auto good = read_whole_number(*field, names[i], patch[i].emplace()); !good)
      return good.error();
  }
  return patch;
}

}  // namespace cairn::net
