// Parses application/vnd.cairn.records+json, and the bodies of POST /v1/append and /v1/bulk.
// simdjson's on-demand parser reads the structure around the values. Each value is then checked as
// a separate JSON text, which keeps its bytes unchanged and limits memory to max_record_bytes.
#include "net/records/bulk_body.hpp"
#include "net/records/field_error.hpp"
#include "net/records/json_text.hpp"
#include "net/records/record_limits.hpp"
#include "net/text/base64.hpp"
#include "net/text/rfc3339.hpp"

#include <algorithm>
#include <list>
#include <optional>
#include <simdjson.h>
#include <string>

namespace cairn::net::detail {

namespace {

namespace ondemand = simdjson::ondemand;

constexpr std::string_view k_base64_expected = "expected base64 with padding (RFC 4648, section 4)";
/// As many as a Kafka client may send, so that any stored record can be appended again.
constexpr std::size_t k_listed_headers_max = 65'536;

std::string child(std::string_view path, std::string_view name) {
  constexpr std::size_t k_shown_bytes = 64;
  return fmt::format("{}.{}", path, name.substr(0, k_shown_bytes));
}

// A partially parsed record; fields may come in any order. Reused to keep the memory of its
// strings.
struct pending_record {
  std::optional<std::string_view> json;    // view into the body
  std::optional<std::string_view> base64;  // view into the parser's strings
  std::optional<std::string_view> text;
  std::optional<std::string_view> key;
  std::optional<bool> tombstone;
  std::optional<std::int64_t> producer_time_ms;
  bool has_headers = false;
  std::vector<proto::header_view> headers;
  std::string bytes;
  std::list<std::string> decoded;  // keys and headers that came in base64

  void clear() {
    json.reset();
    base64.reset();
    text.reset();
    key.reset();
    tombstone.reset();
    producer_time_ms.reset();
    decoded.clear();
    has_headers = false;
    headers.clear();
    bytes.clear();
  }
};

class batch_body_parser {
public:
  batch_body_parser(std::string_view body, const append_body_options& options)
      : options_(options), padded_(body) {}

  result<encoded_batch> parse() {
    encoder_.reserve(padded_.size());
    if (auto good = read_body("records"); !good) return good.error();
    if (encoder_.record_count() == 0) return at("records", "must not be empty");
    return to_batch(encoder_.finish());
  }

  result<std::vector<stream_append>> parse_many() {
    if (auto good = read_body("appends"); !good) return good.error();
    return std::move(appends_);
  }

  // simdjson cannot continue after an error, so each item is parsed as a document of its own.
  result<std::vector<result<bulk_item>>> parse_items() {
    std::vector<std::string_view> texts;
    const auto split = [&](ondemand::value value) { return split_items(value, texts); };
    if (auto good = read_only_field(padded_, "requests", split); !good) return good.error();
    std::vector<result<bulk_item>> items;
    items.reserve(texts.size());
    ondemand::parser parser;
    for (const std::string_view text : texts) {
      items.push_back(read_item(parser, text));
      if (items.back()) continue;
      if (record_count_ > options_.max_records) return too_many_records(options_);
      if (append_count_ > proto::k_parts_max)
        return at("requests", fmt::format("more than {} appends in all items", proto::k_parts_max));
      // In invalid JSON, it is uncertain where the other items begin and end.
      if (auto good = thread_json_checker().check(text, readable_from(text)); !good)
        return at(fmt::format("requests[{}]", items.size() - 1), good.error().detail);
      appends_.clear();
      encoder_ = proto::batch_encoder();
    }
    return items;
  }

private:
  /// The bytes from the start of `part` to the end of the body's padding.
  [[nodiscard]] std::size_t readable_from(std::string_view part) const {
    return padded_.size() + simdjson::SIMDJSON_PADDING -
           static_cast<std::size_t>(part.data() - padded_.data());
  }

  static status split_items(ondemand::value value, std::vector<std::string_view>& texts) {
    ondemand::array list;
    if (const auto code = value.get_array().get(list))
      return broken("requests", code, "an array of objects");
    for (auto element : list) {
      if (texts.size() == proto::k_parts_max)
        return at("requests", fmt::format("more than {} elements", proto::k_parts_max));
      ondemand::object item;
      std::string_view text;
      auto code = element.get_object().get(item);
      if (code == simdjson::SUCCESS) code = item.raw_json().get(text);
      if (code != simdjson::SUCCESS)
        return broken(fmt::format("requests[{}]", texts.size()), code, "an object");
      texts.push_back(text);
    }
    return texts.empty() ? at("requests", "must not be empty") : status();
  }

  result<bulk_item> read_item(ondemand::parser& parser, std::string_view text) {
    ondemand::document document;
    if (const auto code = parser.iterate(text, readable_from(text)).get(document))
      return broken("item", code);
    std::optional<std::string_view> key;
    std::optional<bool> retry_conflicts;
    bool has_appends = false;
    const auto read = [&](std::string_view name, ondemand::value value) -> status {
      if (name == "idempotency_key") return read_string(value, key, std::string(name));
      if (name == "retry_conflicts") return read_bool(value, retry_conflicts, name);
      if (name != "appends") return at(name.substr(0, 64), "unknown field");
      if (std::exchange(has_appends, true)) return at(name, "duplicate field");
      return read_list(value, name);
    };
    if (auto good = for_each_field(document, "item", read); !good) return good.error();
    if (document.current_location().error() != simdjson::OUT_OF_BOUNDS)
      return at("item", "unexpected data after the JSON object");
    if (!has_appends) return at("appends", "missing field");
    return bulk_item{std::exchange(appends_, {}), std::optional<std::string>(key),
                     retry_conflicts.value_or(false)};
  }

  status read_body(std::string_view only) {
    return read_only_field(padded_, only,
                           [&](ondemand::value value) { return read_list(value, only); });
  }

  status read_list(ondemand::value value, std::string_view name) {
    ondemand::array list;
    if (const auto code = value.get_array().get(list))
      return broken(name, code, "an array of objects");
    return name == "records" ? read_records(list, name) : read_appends(list);
  }

  status read_appends(ondemand::array appends) {
    for (auto element : appends) {
      if (append_count_++ == proto::k_parts_max)
        return at("appends", fmt::format("more than {} elements", proto::k_parts_max));
      if (auto good = read_append(element, fmt::format("appends[{}]", appends_.size())); !good)
        return good;
    }
    return {};
  }

  status read_append(simdjson::simdjson_result<ondemand::value>& append, const std::string& path) {
    std::optional<std::string_view> stream;
    std::optional<record_offset> expected;
    std::optional<std::uint64_t> stream_id;
    bool has_records = false;
    const auto read = [&](std::string_view name, ondemand::value value) -> status {
      const std::string where = child(path, name);
      if (name == "stream") return read_string(value, stream, where);
      if (name == "expected_offset" || name == "expected_stream_id") {
        std::uint64_t number = 0;
        if (value.get_uint64().get(number) != simdjson::SUCCESS)
          return at(where, "expected a whole number, 0 or more");
        const bool repeats = name == "expected_offset"
                                 ? std::exchange(expected, record_offset(number)).has_value()
                                 : std::exchange(stream_id, number).has_value();
        return repeats ? at(where, "duplicate field") : status();
      }
      if (name != "records") return at(where, "unknown field");
      if (std::exchange(has_records, true)) return at(where, "duplicate field");
      ondemand::array records;
      if (const auto code = value.get_array().get(records))
        return broken(where, code, R"(an array such as [{"value":1}])");
      return read_records(records, where);
    };
    if (auto good = for_each_field(append, path, read, R"(an object with "stream" and "records")");
        !good)
      return good;
    if (!stream) return at(child(path, "stream"), "missing field");
    appends_.push_back({std::string(*stream), expected, to_batch(encoder_.finish()), stream_id});
    return {};
  }

  status read_records(ondemand::array records, std::string_view where) {
    for (auto element : records) {
      if (record_count_++ >= options_.max_records) return too_many_records(options_);
      const auto path = fmt::format("{}[{}]", where, encoder_.record_count());
      pending_.clear();
      const auto read = [&](auto name, auto value) { return read_field(name, value, path); };
      if (auto good = for_each_field(element, path, read, R"(an object such as {"value":1})");
          !good)
        return good;
      if (auto good = finish_record(path); !good) return good;
    }
    return {};
  }

  status read_field(std::string_view name, ondemand::value value, const std::string& path) {
    if (name == "value") return read_json_value(value, path);
    if (name == "value_base64") return read_string(value, pending_.base64, child(path, name));
    if (name == "key") return read_string(value, pending_.key, child(path, name));
    if (name == "headers") return read_headers(value, child(path, name));
    if (name == "tombstone") return read_bool(value, pending_.tombstone, child(path, name));
    if (name == "value_text") return read_string(value, pending_.text, child(path, name));
    if (name == "key_base64") return read_base64(value, pending_.key, child(path, name));
    if (name == "header_list") return read_header_list(value, child(path, name));
    if (name == "producer_timestamp" || name == "producer_timestamp_ms")
      return read_producer_time(value, child(path, name));
    return at(child(path, name), "unknown field");
  }

  status read_base64(ondemand::value value, std::optional<std::string_view>& out,
                     const std::string& path) {
    if (auto good = read_string(value, out, path); !good) return good;
    std::string& bytes = pending_.decoded.emplace_back();
    if (!decode_base64(out.value_or(""), bytes)) return at(path, k_base64_expected);
    out = bytes;
    return {};
  }

  status read_producer_time(ondemand::value value, const std::string& path) {
    if (pending_.producer_time_ms) return at(path, "duplicate field");
    if (path.ends_with("_ms")) {
      const auto code = value.get_int64().get(pending_.producer_time_ms.emplace());
      return code == simdjson::SUCCESS ? status() : broken(path, code, "a whole number");
    }
    std::optional<std::string_view> text;
    if (auto good = read_string(value, text, path); !good) return good;
    pending_.producer_time_ms = parse_time(text.value_or(""));
    return pending_.producer_time_ms ? status() : at(path, "expected a time in RFC 3339");
  }

  // These follow Kafka's rules: any name, also repeated, and any bytes or null.
  status read_header_list(ondemand::value value, const std::string& path) {
    if (std::exchange(pending_.has_headers, true)) return at(path, "duplicate field");
    ondemand::array list;
    if (const auto code = value.get_array().get(list)) return broken(path, code, "an array");
    for (auto element : list) {
      if (pending_.headers.size() == k_listed_headers_max)
        return at(path, fmt::format("more than {} headers", k_listed_headers_max));
      std::optional<std::string_view> name;
      std::optional<std::string_view> bytes;
      bool is_null = false;
      const auto read = [&](std::string_view field, ondemand::value inner) -> status {
        if (field == "name") return read_string(inner, name, child(path, field));
        if (field == "value_base64") return read_base64(inner, bytes, child(path, field));
        if (field != "value") return at(child(path, field), "unknown field");
        if (bytes || trim_json_end(inner.raw_json_token()) != "null")
          return read_string(inner, bytes, child(path, field));
        is_null = true;
        bytes.emplace();
        return {};
      };
      if (auto good = for_each_field(element, path, read); !good) return good;
      if (!name || !bytes) return at(path, "each header needs a name, and value or value_base64");
      pending_.headers.push_back({*name, as_byte_span(*bytes), is_null});
    }
    return {};
  }

  static status read_bool(ondemand::value value, std::optional<bool>& out, std::string_view path) {
    if (out) return at(path, "duplicate field");
    if (value.get_bool().get(out.emplace()) == simdjson::SUCCESS) return {};
    return at(path, "expected true or false");
  }

  status read_json_value(ondemand::value value, const std::string& path) {
    if (pending_.json) return at(child(path, "value"), "duplicate field");
    std::string_view raw;
    const auto code = raw_text(value, raw);
    if (code != simdjson::SUCCESS) return broken(child(path, "value"), code);
    raw = trim_json_end(raw);
    if (auto good = check_size(raw.size(), options_, [&] { return path; }); !good) return good;
    if (auto good = thread_json_checker().check(raw, readable_from(raw)); !good) {
      return good.code() == errc::invalid_argument ? at(child(path, "value"), good.error().detail)
                                                   : good.error();
    }
    pending_.json = raw;
    return {};
  }

  static simdjson::error_code raw_text(ondemand::value& value, std::string_view& raw) {
    ondemand::json_type type{};
    // The check of the text says better what is wrong with a word such as NaN.
    if (value.type().get(type) != simdjson::SUCCESS) type = ondemand::json_type::null;
    if (type == ondemand::json_type::array) {
      ondemand::array array;
      if (const auto code = value.get_array().get(array)) return code;
      return array.raw_json().get(raw);
    }
    if (type == ondemand::json_type::object) {
      ondemand::object object;
      if (const auto code = value.get_object().get(object)) return code;
      return object.raw_json().get(raw);
    }
    // The loop over the object skips scalars by itself.
    raw = value.raw_json_token();
    return simdjson::SUCCESS;
  }

  static status read_string(ondemand::value value, std::optional<std::string_view>& out,
                            const std::string& path) {
    if (out) return at(path, "duplicate field");
    std::string_view text;
    if (const auto code = value.get_string().get(text)) return broken(path, code, "a string");
    out = text;
    return {};
  }

  status read_headers(ondemand::value value, const std::string& path) {
    if (pending_.has_headers) return at(path, "duplicate field");
    pending_.has_headers = true;
    ondemand::object headers;
    if (const auto code = value.get_object().get(headers))
      return broken(path, code, R"(an object such as {"name":"text"})");
    for (auto field : headers) {
      std::string_view name;
      std::string_view text;
      if (const auto code = field.unescaped_key().get(name)) return broken(path, code);
      if (const auto code = field.value().get_string().get(text)) {
        return broken(child(path, name), code, "a string");
      }
      if (pending_.headers.size() > k_record_headers_max)
        break;  // check_headers() reports the error
      pending_.headers.push_back({name, as_byte_span(text)});
    }
    if (auto good = check_headers(pending_.headers); !good) return at(path, good.error().detail);
    return {};
  }

  status finish_record(const std::string& path) {
    if (pending_.json && pending_.base64) {
      return at(path, "value and value_base64 exclude each other");
    }
    if (pending_.text && (pending_.json || pending_.base64))
      return at(path, "value_text excludes value and value_base64");
    proto::new_record record;
    record.producer_time_ms = pending_.producer_time_ms;
    if (pending_.tombstone.value_or(false)) {
      if (pending_.json || pending_.base64 || pending_.text)
        return at(path, "a tombstone has no value");
      if (!pending_.key && !record.producer_time_ms)  // Kafka allows a record of two nulls
        return at(path, "a tombstone needs the key that it deletes");
      record.kind = proto::value_kind::bytes;
      record.tombstone = true;
    } else if (pending_.json) {
      record.value = as_byte_span(*pending_.json);
    } else if (pending_.text) {
      record.value = as_byte_span(*pending_.text);
      record.kind = proto::value_kind::text;
    } else if (pending_.base64) {
      const auto size = base64_decoded_bytes(*pending_.base64);
      if (auto good = check_size(size, options_, [&] { return path; }); !good) return good;
      if (!decode_base64(*pending_.base64, pending_.bytes))
        return at(child(path, "value_base64"), k_base64_expected);
      record.value = as_byte_span(pending_.bytes);
      record.kind = proto::value_kind::bytes;
    } else {
      return at(path,
                pending_.key
                    ? R"(missing value or value_base64; to delete the key, add "tombstone":true)"
                    : "missing value or value_base64");
    }
    if (pending_.key) record.key = as_byte_span(*pending_.key);
    record.headers = pending_.headers;
    if (auto good = check_size(counted_bytes(record), options_, [&] { return path; }); !good) {
      return good;
    }
    encoder_.append(record);
    return {};
  }

  const append_body_options& options_;
  simdjson::padded_string padded_;
  proto::batch_encoder encoder_;
  pending_record pending_;
  std::vector<stream_append> appends_;
  std::uint32_t record_count_ = 0;  // of the whole body
  std::size_t append_count_ = 0;    // likewise
};

}  // namespace

result<encoded_batch> parse_record_batch(std::string_view body,
                                         const append_body_options& options) {
  if (body.empty()) return at("body", "expected JSON, found nothing");
  return batch_body_parser(body, options).parse();
}

}  // namespace cairn::net::detail

namespace cairn::net {

result<std::vector<stream_append>> parse_appends(std::string_view body) {
  append_body_options options;
  options.max_record_bytes = body.size();
  return detail::batch_body_parser(body, options).parse_many();
}

result<std::vector<result<bulk_item>>> parse_bulk(std::string_view body) {
  append_body_options options;
  options.max_record_bytes = body.size();
  return detail::batch_body_parser(body, options).parse_items();
}

}  // namespace cairn::net
