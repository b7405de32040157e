#include "apps/move/properties.hpp"

#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::moving {
namespace {

constexpr std::string_view k_refused_properties[] = {"auto.offset.reset", "topic.auto.offset.reset",
                                                     "group.id",          "isolation.level",
                                                     "topic.blacklist",   "transactional.id"};

// A password on a line of its own may have a '=' too, so a name must look like one.
bool is_property_name(std::string_view name) {
  return name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._") == std::string::npos &&
         (name.contains('.') || name == "acks" || name == "debug" || name == "log_level" ||
          name == "partitioner" || name == "retries");
}

}  // namespace

result<properties> parse_properties(std::string_view file) {
  const auto text = net::decode_saved_text(file);
  if (!text) return text.error();
  const char* const line_end = text->find('\n') == std::string::npos ? "\r" : "\n";
  properties all;
  std::string_view rest = *text;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    std::string_view line = net::without_byte_order_mark(net::take_until(rest, line_end));
    line = trimmed(line.substr(0, line.find_last_not_of('\r') + 1));
    if (line.empty() || line.front() == '#' || line.front() == '!') continue;
    const auto bad = [number](std::string_view why) {
      return error{errc::invalid_argument, fmt::format("line {}: {}", number, why)};
    };
    const bool has_value = line.contains('=');
    const std::string name(trimmed(net::take_until(line, "=")));
    if (!has_value || !is_property_name(name))
      return bad("expected NAME=VALUE, such as security.protocol=SASL_SSL");
    if (std::ranges::count(k_refused_properties, name) != 0)
      return bad(fmt::format("remove {}: it could make the copy skip or repeat records", name));
    if (name == "sasl.jaas.config" || name.starts_with("ssl.truststore."))
      return bad(name +
                 " is for Java. Use librdkafka's sasl.username, sasl.password and "
                 "ssl.ca.location");
    all.emplace_back(name, trimmed(line));
  }
  return all;
}

std::string without_secrets(std::string text, const properties& given) {
  for (const auto& [name, value] : given) {
    if (value.empty() ||
        !(name.ends_with("password") || name.ends_with("secret") || name.ends_with("key.pem")))
      continue;
    for (auto at = text.find(value); at != std::string::npos; at = text.find(value, at + 3))
      text.replace(at, value.size(), "***");
  }
  return text;
}

}  // namespace cairn::moving
