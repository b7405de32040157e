#include "net/client/lease_json.hpp"

#include "net/client/record_json.hpp"
#include "storage/base/utf8.hpp"

#include <algorithm>
#include <array>
#include <boost/json/serialize.hpp>
#include <simdjson.h>

namespace cairn::net {

namespace {

bool take_leased_records(simdjson::ondemand::value value, lease& into) {
  simdjson::ondemand::array records;
  if (value.get_array().get(records)) return false;
  for (auto item : records) {
    simdjson::ondemand::object record;
    std::string_view raw;
    if (item.get(record) || record.raw_json().get(raw)) return false;
    if (!parse_record_object(raw.substr(0, raw.rfind('}') + 1), into.records.emplace_back()))
      return false;
  }
  return true;
}

bool take_lease_member(std::string_view name, simdjson::ondemand::value value, lease& into) {
  const auto take_text = [&](std::string& to) {
    std::string_view text;
    if (value.get_string().get(text)) return false;
    to = text;
    return true;
  };
  if (name == "lease") return take_text(into.id);
  if (name == "stream") return take_text(into.stream);
  if (name == "expires") return take_text(into.expires);
  if (name == "stream_id") return !value.get_uint64().get(into.stream_id);
  if (name == "attempt") return !value.get_uint64().get(into.attempt);
  return name != "records" || take_leased_records(value, into);
}

// Errors are often a program's output. The node would refuse the whole ack for one invalid byte.
std::string sendable_error(std::string_view text) {
  constexpr std::size_t k_kept_bytes = 512;
  std::string sent;
  while (!text.empty() && sent.size() < k_kept_bytes) {
    const std::size_t size = utf8_sequence_bytes(text);
    sent += size == 0 ? "?" : text.substr(0, size);
    text.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return sent;
}

}  // namespace

std::optional<std::vector<lease>> parse_leases(std::string_view body) {
  const simdjson::padded_string text(body);
  simdjson::ondemand::parser parser;
  simdjson::ondemand::document document;
  simdjson::ondemand::array items;
  if (parser.iterate(text).get(document) || document.find_field("leases").get(items))
    return std::nullopt;
  std::vector<lease> leases;
  for (auto item : items) {
    simdjson::ondemand::object object;
    if (item.get(object)) return std::nullopt;
    lease& one = leases.emplace_back();
    for (auto field : object) {
      std::string_view name;
      simdjson::ondemand::value value;
      if (field.unescaped_key().get(name) || field.value().get(value) ||
          !take_lease_member(name, value, one))
        return std::nullopt;
    }
    if (one.id.empty() || one.records.empty()) return std::nullopt;
    for (stored_record& record : one.records)
      record.stream = one.stream;
  }
  return leases;
}

std::string acks_array(const std::vector<lease_ack>& acks) {
  constexpr std::array k_actions{"done", "retry", "dead", "extend", "delay"};
  boost::json::array all;
  for (const lease_ack& ack : acks) {
    boost::json::object one{{"lease", ack.lease},
                            {"action", k_actions.at(static_cast<std::size_t>(ack.action))}};
    if (ack.next_offset) one["next_offset"] = *ack.next_offset;
    if (ack.delay_ms) one["delay_ms"] = *ack.delay_ms;
    if (ack.lease_ms) one["lease_ms"] = *ack.lease_ms;
    if (!ack.error.empty()) one["error"] = sendable_error(ack.error);
    all.push_back(std::move(one));
  }
  return boost::json::serialize(all);
}

}  // namespace cairn::net
