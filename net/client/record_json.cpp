#include "net/client/record_json.hpp"

#include "net/text/base64.hpp"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <simdjson.h>

namespace cairn::net {

namespace {

namespace ondemand = simdjson::ondemand;

bool take_string(ondemand::value value, bool is_base64, std::string& into) {
  std::string_view text;
  if (value.get_string().get(text)) return false;
  into.clear();
  if (is_base64) return decode_base64(text, into);
  into = text;
  return true;
}

bool take_headers(ondemand::value value, bool is_base64, client_record& into) {
  ondemand::object headers;
  if (value.get_object().get(headers)) return false;
  for (auto header : headers) {
    std::string_view name;
    ondemand::value text;
    if (header.unescaped_key().get(name) || header.value().get(text)) return false;
    if (!take_string(text, is_base64, into.headers.emplace_back(name, "").second)) return false;
  }
  return true;
}

bool take_member(std::string_view name, ondemand::value value, stored_record& into) {
  const bool is_base64 = name.ends_with("_base64");
  if (is_base64) name = name.substr(0, name.rfind('_'));
  if (name == "position") return !value.get_uint64().get(into.position);
  if (name == "stream") return take_string(value, false, into.stream);
  if (name == "event") return take_string(value, false, into.event);
  if (name == "offset" || name == "before_offset") return !value.get_uint64().get(into.offset);
  if (name == "timestamp") return take_string(value, false, into.timestamp);
  if (name == "producer_timestamp") return take_string(value, false, into.producer_timestamp);
  if (name == "tombstone") return !value.get_bool().get(into.tombstone);
  if (name == "key") return take_string(value, is_base64, into.key.emplace());
  if (name == "headers") return take_headers(value, is_base64, into);
  if (name != "value") return true;
  into.is_json = !is_base64;
  if (is_base64) return take_string(value, true, into.value);
  std::string_view raw;
  if (simdjson::to_json_string(value).get(raw)) return false;
  // simdjson includes what follows an object or array, up to the next token.
  into.value = raw.substr(0, raw.find_last_not_of(" \t\r\n") + 1);
  return true;
}

std::string json_quoted(std::string_view text) {
  return boost::json::serialize(boost::json::string_view(text));
}

/// Passes on a page's record objects until `take` returns false, which sets `stopped`.
bool take_page_records(ondemand::document& page, const std::function<bool(std::string_view)>& take,
                       bool& stopped) {
  ondemand::array records;
  if (page["records"].get(records)) return false;
  for (auto item : records) {
    ondemand::object record;
    std::string_view raw;
    if (item.get(record) || record.raw_json().get(raw)) return false;
    stopped = stopped || !take(raw.substr(0, raw.rfind('}') + 1));
  }
  return true;
}

}  // namespace

result<std::string> to_record_object(const client_record& record) {
  std::string out;
  if (record.tombstone && record.key && record.value.empty()) {
    out = R"({"tombstone":true)";
  } else if (record.is_json) {
    // Unchecked text could end this object and add records of its own to the batch.
    boost::system::error_code failure;
    boost::json::parse_options deep;
    deep.max_depth = 1000;
    boost::json::parse(record.value, failure, {}, deep);
    if (failure)
      return error{errc::invalid_argument, "the value is not JSON: " + failure.message()};
    out = "{\"value\":" + record.value;
  } else {
    out = R"({"value_base64":")";
    append_base64(out, as_byte_span(record.value));
    out += '"';
  }
  if (record.key) out += ",\"key\":" + json_quoted(*record.key);
  const char* before = ",\"headers\":{";
  for (const auto& [name, value] : record.headers) {
    out +=
        fmt::format("{}{}:{}", std::exchange(before, ","), json_quoted(name), json_quoted(value));
  }
  out += record.headers.empty() ? "}" : "}}";
  if (simdjson::validate_utf8(out)) return out;
  return error{errc::invalid_argument, "the key or a header is not UTF-8"};
}

status parse_record_object(std::string_view line, stored_record& into) {
  const auto broken = [&] {
    return error{errc::corruption,
                 fmt::format("the node sent an invalid record: {}", line.substr(0, 200))};
  };
  thread_local ondemand::parser parser;
  into.json.assign(line).append(simdjson::SIMDJSON_PADDING, ' ');
  into.value.clear();
  into.offset = 0;
  into.timestamp.clear();
  into.event.clear();
  into.tombstone = false;
  into.producer_timestamp.clear();
  into.key.reset();
  into.headers.clear();
  ondemand::document document;
  ondemand::object object;
  if (parser.iterate(into.json.data(), line.size(), into.json.size()).get(document) ||
      document.get_object().get(object)) {
    return broken();
  }
  bool has_offset = false;
  for (auto field : object) {
    std::string_view name;
    ondemand::value value;
    if (field.unescaped_key().get(name) || field.value().get(value)) return broken();
    if (!take_member(name, value, into)) return broken();
    has_offset = has_offset || name == "offset";
  }
  into.json.resize(line.size());
  if (into.tombstone) into.is_json = false;
  if (!has_offset && into.event.empty()) return broken();
  return {};
}

bool parse_log_page(std::string_view page, const std::function<bool(std::string_view)>& take,
                    std::uint64_t& next_position, std::optional<std::uint64_t>& end_position,
                    std::uint64_t* expired_before) {
  const simdjson::padded_string text(page);
  ondemand::parser parser;
  ondemand::document document;
  bool stopped = false;
  if (parser.iterate(text).get(document) || !take_page_records(document, take, stopped))
    return false;
  if (!stopped && (document["next_position"].get(next_position) ||
                   document["end_position"].get(end_position.emplace())))
    return false;
  if (expired_before == nullptr) return true;
  const auto found = document.find_field("expired_before").get(*expired_before);
  return found == simdjson::SUCCESS || found == simdjson::NO_SUCH_FIELD;
}

bool parse_last_page(std::string_view page, const std::function<bool(std::string_view)>& take,
                     std::uint64_t& next_position, std::string& next) {
  const simdjson::padded_string text(page);
  ondemand::parser parser;
  ondemand::document document;
  bool stopped = false;
  if (parser.iterate(text).get(document) || !take_page_records(document, take, stopped) ||
      document["next_position"].get(next_position))
    return false;
  std::string_view place;
  const auto found = stopped ? simdjson::NO_SUCH_FIELD : document["next"].get(place);
  next = place;
  return found == simdjson::SUCCESS || found == simdjson::NO_SUCH_FIELD;
}

}  // namespace cairn::net
