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

/// What a page says beside its records.
struct page_facts {
  bool has_records = false;
  bool stopped = false;  ///< `take` has returned false
  std::optional<std::uint64_t> next_position;
  std::optional<std::uint64_t> end_position;
  std::optional<std::uint64_t> expired_before;
  std::string next;
  std::string warning;
};

using record_taker = std::function<bool(std::string_view)>;

bool take_page_member(std::string_view name, ondemand::value value, const record_taker& take,
                      page_facts& into) {
  if (name == "next_position") return !value.get_uint64().get(into.next_position.emplace());
  if (name == "end_position") return !value.get_uint64().get(into.end_position.emplace());
  if (name == "expired_before") return !value.get_uint64().get(into.expired_before.emplace());
  if (name == "next") return take_string(value, false, into.next);
  if (name == "warning") return take_string(value, false, into.warning);
  if (name != "records") return true;
  ondemand::array records;
  if (std::exchange(into.has_records, true) || value.get_array().get(records)) return false;
  for (auto item : records) {
    ondemand::object record;
    std::string_view raw;
    if (item.get(record) || record.raw_json().get(raw)) return false;
    into.stopped = into.stopped || !take(raw.substr(0, raw.rfind('}') + 1));
  }
  return true;
}

// One pass over the members. A lookup by name may go back in the text, and simdjson then assumes
// that this text is valid.
std::optional<page_facts> take_page(std::string_view page, const record_taker& take) {
  const simdjson::padded_string text(page);
  ondemand::parser parser;
  ondemand::document document;
  ondemand::object object;
  if (parser.iterate(text).get(document) || document.get_object().get(object)) return std::nullopt;
  page_facts facts;
  for (auto field : object) {
    std::string_view name;
    ondemand::value value;
    if (field.unescaped_key().get(name) || field.value().get(value) ||
        !take_page_member(name, value, take, facts))
      return std::nullopt;
  }
  if (!facts.has_records) return std::nullopt;
  return facts;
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
                    std::uint64_t* expired_before, std::string* warning) {
  const auto facts = take_page(page, take);
  if (!facts) return false;
  if (!facts->stopped) {
    if (!facts->next_position || !facts->end_position) return false;
    next_position = *facts->next_position;
    end_position = facts->end_position;
  }
  if (expired_before != nullptr && facts->expired_before) *expired_before = *facts->expired_before;
  if (warning != nullptr) *warning = facts->warning;
  return true;
}

bool parse_last_page(std::string_view page, const std::function<bool(std::string_view)>& take,
                     std::uint64_t& next_position, std::string& next) {
  const auto facts = take_page(page, take);
  if (!facts || !facts->next_position) return false;
  next_position = *facts->next_position;
  next = facts->stopped ? "" : facts->next;
  return true;
}

}  // namespace cairn::net
