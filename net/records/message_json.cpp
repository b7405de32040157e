#include "net/records/message_json.hpp"

#include "net/records/field_error.hpp"
#include "net/text/json_out.hpp"
#include "proto/cairn/v1/subscription.pb.h"
#include "storage/base/rfc3339.hpp"
#include "storage/base/text.hpp"

#include <fmt/ranges.h>
#include <google/protobuf/message.h>
#include <vector>

namespace cairn::net {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using json_value = simdjson::ondemand::value;

/// No list in a request is longer.
constexpr int k_elements_max = 1000;

std::string json_name_of(const google::protobuf::EnumValueDescriptor& value) {
  std::string name = value.name();
  for (char& c : name)
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return name;
}

std::string_view json_name_of(const FieldDescriptor& field) {
  std::string_view name = field.name();
  if (field.type() == FieldDescriptor::TYPE_INT64 && name.ends_with("_ms")) name.remove_suffix(3);
  return name;
}

const FieldDescriptor* field_named(const Message& of, std::string_view name) {
  const google::protobuf::Descriptor& type = *of.GetDescriptor();
  for (int i = 0; i < type.field_count(); ++i) {
    if (json_name_of(*type.field(i)) == name) return type.field(i);
  }
  return nullptr;
}

status read_members(auto& object, const std::string& path, Message& to, raw_member* extra);

status read_enum(std::string_view text, const std::string& path, const FieldDescriptor& field,
                 Message& to) {
  std::vector<std::string> names;
  for (int i = 0; i < field.enum_type()->value_count(); ++i) {
    if (names.emplace_back(json_name_of(*field.enum_type()->value(i))) != text) continue;
    to.GetReflection()->SetEnum(&to, &field, field.enum_type()->value(i));
    return {};
  }
  return detail::at(path, fmt::format("expected one of {}", fmt::join(names, ", ")));
}

status read_elements(json_value value, const std::string& path, const FieldDescriptor& field,
                     Message& to) {
  simdjson::ondemand::array elements;
  if (value.get_array().get(elements) != simdjson::SUCCESS)
    return detail::at(path, "expected an array");
  int count = 0;
  for (auto element : elements) {
    if (count == k_elements_max)
      return detail::at(path, fmt::format("more than {} elements", k_elements_max));
    if (field.type() == FieldDescriptor::TYPE_STRING) {
      std::string_view text;
      if (element.get_string().get(text) != simdjson::SUCCESS)
        return detail::at(path, "expected an array of strings");
      to.GetReflection()->AddString(&to, &field, std::string(text));
      ++count;
      continue;
    }
    Message& added = *to.GetReflection()->AddMessage(&to, &field);
    if (auto good = read_members(element, fmt::format("{}[{}]", path, count++), added, nullptr);
        !good)
      return good;
  }
  return {};
}

// A mistaken name may hold a secret, so the errors repeat none.
status read_webhook_headers(json_value value, const std::string& path, v1::WebhookHeaders& to) {
  const auto read = [&](std::string_view name, json_value one) -> status {
    std::string_view text;
    if (one.get_string().get(text) != simdjson::SUCCESS)
      return detail::at(path, "expected a string as the value of each header");
    if (to.fields_size() == k_elements_max) return detail::at(path, "too many headers");
    v1::WebhookHeaders::Field& added = *to.add_fields();
    added.set_name(std::string(name));
    added.set_value(std::string(text));
    return {};
  };
  return detail::for_each_field(value, path, read, R"(an object such as {"Name":"value"})");
}

status read_value(json_value value, const std::string& path, const FieldDescriptor& field,
                  Message& to) {
  const google::protobuf::Reflection& fields = *to.GetReflection();
  if (field.type() == FieldDescriptor::TYPE_BYTES || field.is_packable())
    return detail::at(path, "cannot be set");
  if (field.is_repeated()) return read_elements(value, path, field, to);
  if (field.type() == FieldDescriptor::TYPE_MESSAGE) {
    Message& inner = *fields.MutableMessage(&to, &field);
    if (auto* const headers = google::protobuf::DynamicCastToGenerated<v1::WebhookHeaders>(&inner))
      return read_webhook_headers(value, path, *headers);
    if (auto good = read_members(value, path, inner, nullptr); !good) return good;
    return inner.ByteSizeLong() > 0 ? status() : detail::at(path, "must not be empty");
  }
  if (field.type() == FieldDescriptor::TYPE_UINT64) {
    std::uint64_t number = 0;
    if (value.get_uint64().get(number) != simdjson::SUCCESS)
      return detail::at(path, "expected a whole number, 0 or more");
    fields.SetUInt64(&to, &field, number);
    return {};
  }
  if (field.type() == FieldDescriptor::TYPE_BOOL) {
    bool flag = false;
    if (value.get_bool().get(flag) != simdjson::SUCCESS)
      return detail::at(path, "expected true or false");
    fields.SetBool(&to, &field, flag);
    return {};
  }
  std::string_view text;
  const bool is_text = value.get_string().get(text) == simdjson::SUCCESS;
  if (field.type() == FieldDescriptor::TYPE_INT64) {
    const auto time_ms = is_text ? parse_rfc3339(text) : std::nullopt;
    // A zone can move it out of the years that can be written.
    if (!time_ms || parse_rfc3339(utc_text(*time_ms)) != time_ms)
      return detail::at(path, "expected an RFC 3339 time, such as \"2026-11-22T21:00:00Z\"");
    fields.SetInt64(&to, &field, *time_ms);
    return {};
  }
  if (!is_text) return detail::at(path, "expected a string");
  if (field.type() == FieldDescriptor::TYPE_ENUM) return read_enum(text, path, field, to);
  CAIRN_CHECK(field.type() == FieldDescriptor::TYPE_STRING, "{} cannot be read", field.full_name());
  fields.SetString(&to, &field, std::string(text));
  return {};
}

void read_null(const FieldDescriptor& field, Message& to) {
  if (field.name() == "dead_letter") to.GetReflection()->SetString(&to, &field, "");
  if (field.name() == "webhook" || field.name() == "headers")
    to.GetReflection()->MutableMessage(&to, &field);
}

status read_raw_array(json_value value, raw_member& to) {
  simdjson::ondemand::array array;
  std::string_view text;
  if (value.get_array().get(array) != simdjson::SUCCESS)
    return detail::at(to.name, "expected an array");
  if (const auto code = array.raw_json().get(text)) return detail::broken(to.name, code);
  to.array = text;
  return {};
}

std::string member_names(const Message& of, const raw_member* extra) {
  std::vector<std::string_view> names;
  names.reserve(static_cast<std::size_t>(of.GetDescriptor()->field_count()) + 1);
  for (int i = 0; i < of.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor& field = *of.GetDescriptor()->field(i);
    if (field.type() != FieldDescriptor::TYPE_BYTES) names.push_back(json_name_of(field));
  }
  if (extra != nullptr) names.push_back(extra->name);
  return fmt::format("{}", fmt::join(names, ", "));
}

std::string form_of(const Message& of, const raw_member* extra) {
  const bool is_webhook = field_named(of, "url") != nullptr;
  return fmt::format("an object{} with the fields {}",
                     is_webhook ? R"( such as {"url":"https://example.com/hook"},)" : "",
                     member_names(of, extra));
}

// Recurses as deep as the messages are nested, whatever the body is.
status read_members(auto& object, const std::string& path, Message& to, raw_member* extra) {
  std::uint64_t seen = 0;  // by field number; 0 is `extra`
  const auto read = [&](std::string_view name, json_value value) -> status {
    const std::string where = (path.empty() ? path : path + '.') + std::string(name.substr(0, 64));
    const FieldDescriptor* const field = field_named(to, name);
    if (field == nullptr && (extra == nullptr || name != extra->name))
      return detail::at(where, "unknown field; expected " + member_names(to, extra));
    const std::uint64_t bit = std::uint64_t{1} << (field == nullptr ? 0 : field->number());
    if ((std::exchange(seen, seen | bit) & bit) != 0) return detail::at(where, "duplicate field");
    if (bool is_null = false; value.is_null().get(is_null) == simdjson::SUCCESS && is_null) {
      if (field != nullptr) read_null(*field, to);
      return {};
    }
    return field == nullptr ? read_raw_array(value, *extra) : read_value(value, where, *field, to);
  };
  auto type = simdjson::ondemand::json_type::null;
  const bool is_object =
      object.type().get(type) == simdjson::SUCCESS && type == simdjson::ondemand::json_type::object;
  return detail::for_each_field(object, path.empty() ? std::string_view("body") : path, read,
                                is_object ? "" : form_of(to, extra));
}

bool is_left_out(const Message& message, const FieldDescriptor& field) {
  if (field.type() == FieldDescriptor::TYPE_BYTES ||
      field.message_type() == v1::WebhookHeaders::descriptor())
    return true;
  const google::protobuf::Reflection& fields = *message.GetReflection();
  if (field.is_repeated())
    return field.name() == "missing_offsets" && fields.FieldSize(message, &field) == 0;
  const bool is_text = field.type() == FieldDescriptor::TYPE_STRING && !field.has_presence();
  return (is_text || field.name() == "expired_before") && !fields.HasField(message, &field);
}

void append_value(std::string& out, const Message& message, const FieldDescriptor& field) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  if (field.is_repeated()) {
    out += '[';
    for (int i = 0; i < fields.FieldSize(message, &field); ++i) {
      if (i > 0) out += ',';
      if (field.type() == FieldDescriptor::TYPE_STRING) {
        append_json_string(out, fields.GetRepeatedString(message, &field, i));
      } else if (field.type() == FieldDescriptor::TYPE_UINT64) {
        append_number(out, fields.GetRepeatedUInt64(message, &field, i));
      } else {
        append_message(out, fields.GetRepeatedMessage(message, &field, i));
      }
    }
    out += ']';
  } else if (!fields.HasField(message, &field) &&
             (field.has_presence() || field.type() == FieldDescriptor::TYPE_INT64)) {
    out += "null";
  } else if (field.type() == FieldDescriptor::TYPE_MESSAGE) {
    append_message(out, fields.GetMessage(message, &field));
  } else if (field.type() == FieldDescriptor::TYPE_UINT64) {
    append_number(out, fields.GetUInt64(message, &field));
  } else if (field.type() == FieldDescriptor::TYPE_INT64) {
    append_json_string(out, utc_text(fields.GetInt64(message, &field)));
  } else if (field.type() == FieldDescriptor::TYPE_BOOL) {
    out += fields.GetBool(message, &field) ? "true" : "false";
  } else if (field.type() == FieldDescriptor::TYPE_ENUM) {
    append_json_string(out, json_name_of(*fields.GetEnum(message, &field)));
  } else {
    append_json_string(out, fields.GetString(message, &field));
  }
}

}  // namespace

status read_message(std::string_view body, Message& to, raw_member* extra) {
  if (body.empty()) return {};
  const simdjson::padded_string text(body);
  simdjson::ondemand::parser parser;
  simdjson::ondemand::document document;
  if (const auto code = parser.iterate(text).get(document)) return detail::broken("body", code);
  if (auto good = read_members(document, {}, to, extra); !good) return good;
  if (document.current_location().error() != simdjson::OUT_OF_BOUNDS)
    return detail::at("body", "unexpected data after the JSON object");
  return {};
}

void append_message(std::string& out, const Message& message) {
  out += '{';
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor& field = *message.GetDescriptor()->field(i);
    if (is_left_out(message, field)) continue;
    append_json_key(out, json_name_of(field));
    append_value(out, message, field);
  }
  out += '}';
}

}  // namespace cairn::net
