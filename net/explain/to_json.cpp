#include "net/explain/to_json.hpp"

#include "net/explain/actor_types.hpp"
#include "proto/cairn/v1/inspect.pb.h"
#include "storage/base/utf8.hpp"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <cmath>
#include <google/protobuf/descriptor.h>
#include <limits>
#include <string>
#include <string_view>

namespace cairn::console {

namespace {

namespace json = boost::json;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

json::string text_of(std::string_view bytes) {
  // Invalid UTF-8 is replaced, as in other output of records.
  json::string text;
  while (!bytes.empty()) {
    const auto size = utf8_sequence_bytes(bytes);
    text.append(size == 0 ? json::string_view("\xef\xbf\xbd")
                          : json::string_view(bytes.data(), size));
    bytes.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return text;
}

json::value number_of(double number) {
  // JSON has no infinity; the last bucket of a histogram is identified by its label.
  if (!std::isfinite(number)) return nullptr;
  return number;
}

/// The value of a field; `index` >= 0: of one element of a repeated field.
json::value value_of(const Message& message, const FieldDescriptor* field, int index) {
  const Reflection* r = message.GetReflection();
  const bool one = index < 0;
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return one ? r->GetInt32(message, field) : r->GetRepeatedInt32(message, field, index);
    case FieldDescriptor::CPPTYPE_INT64:
      return one ? r->GetInt64(message, field) : r->GetRepeatedInt64(message, field, index);
    case FieldDescriptor::CPPTYPE_UINT32:
      return one ? r->GetUInt32(message, field) : r->GetRepeatedUInt32(message, field, index);
    case FieldDescriptor::CPPTYPE_UINT64: {
      const auto number =
          one ? r->GetUInt64(message, field) : r->GetRepeatedUInt64(message, field, index);
      const bool never = number == std::numeric_limits<std::uint64_t>::max();
      if (never && field->name().ends_with("_ms")) return nullptr;
      return number;
    }
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return number_of(one ? r->GetDouble(message, field)
                           : r->GetRepeatedDouble(message, field, index));
    case FieldDescriptor::CPPTYPE_FLOAT:
      return number_of(static_cast<double>(one ? r->GetFloat(message, field)
                                               : r->GetRepeatedFloat(message, field, index)));
    case FieldDescriptor::CPPTYPE_BOOL:
      return one ? r->GetBool(message, field) : r->GetRepeatedBool(message, field, index);
    case FieldDescriptor::CPPTYPE_ENUM:
      return json::string(
          (one ? r->GetEnum(message, field) : r->GetRepeatedEnum(message, field, index))->name());
    case FieldDescriptor::CPPTYPE_STRING:
      return text_of(one ? r->GetString(message, field)
                         : r->GetRepeatedString(message, field, index));
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return to_json(one ? r->GetMessage(message, field)
                         : r->GetRepeatedMessage(message, field, index));
  }
  return nullptr;
}

}  // namespace

json::value to_json(const Message& message, const FieldDescriptor* field) {
  if (!field->is_repeated()) return value_of(message, field, -1);
  json::array list;
  for (int i = 0; i < message.GetReflection()->FieldSize(message, field); ++i)
    list.push_back(value_of(message, field, i));
  if (!field->is_map()) return list;
  json::object map;
  for (const json::value& entry : list) {
    const json::value& key = entry.at("key");
    map[key.is_string() ? std::string(key.get_string()) : json::serialize(key)] = entry.at("value");
  }
  return map;
}

json::object to_json(const Message& message) {
  json::object object;
  const auto* descriptor = message.GetDescriptor();
  for (int i = 0; i < descriptor->field_count(); ++i) {
    const auto* field = descriptor->field(i);
    if (!field->has_presence() || message.GetReflection()->HasField(message, field))
      object[field->name()] = to_json(message, field);
  }
  if (const auto* actor = google::protobuf::DynamicCastToGenerated<v1::ActorState>(&message)) {
    const actor_type type = actor_type_of(actor->kind());
    object["type"] = type.name;
    object["purpose"] = type.purpose;
  }
  return object;
}

}  // namespace cairn::console
