#include "net/rules/stream_rules.hpp"

#include "net/http/router.hpp"
#include "net/limits.hpp"
#include "proto/trace_words.hpp"

#include <cstring>
#include <fmt/format.h>
#include <set>

namespace cairn::net {

std::optional<problem> check_stream_name(std::string_view name, std::string_view what) {
  if (is_stream_name(name)) return std::nullopt;
  return bad_argument(
      fmt::format("invalid {} name '{}': expected 1 to {} characters from "
                  "A-Z a-z 0-9 . _ - / : @ + =; it must not start with '_', and no part between "
                  "slashes may be empty, '.' or '..'",
                  what, name.substr(0, 80), k_stream_name_bytes_max));
}

std::optional<problem> check_prefix(std::string_view prefix, std::string_view what) {
  if (is_stream_name(prefix) || is_stream_name(std::string(prefix) + 'a')) return std::nullopt;
  return bad_argument(
      fmt::format("invalid {} '{}': no valid name starts with it", what, prefix.substr(0, 80)));
}

std::optional<problem> check_appends(std::span<const proto::command> parts, caller& who,
                                     const backend& node) {
  if (parts.empty() || parts.size() > proto::k_parts_max)
    return bad_argument(fmt::format("appends: expected 1 to {} elements", proto::k_parts_max));
  std::set<std::string_view> names;
  for (const proto::command& part : parts) {
    if (auto wrong = check_stream_name(part.stream)) return wrong;
    if (!names.insert(part.stream).second)
      return bad_argument(fmt::format("appends: stream '{}' is named twice", part.stream));
    if (part.body().count == 0 && !part.expected)
      return bad_argument(
          fmt::format("appends: stream '{}' needs records or an expected_offset", part.stream));
    if (auto wrong =
            who.require(part.body().count == 0 ? action::read : action::append, part.stream))
      return wrong;
  }
  for (const proto::command& part : parts) {
    const std::uint64_t limit = node.max_record_bytes(part.stream);
    if (part.body().records.size() <= limit ||
        proto::largest_record_bytes(part.body().records) <= limit)
      continue;
    return problem_of({.code = errc::too_large,
                       .detail = fmt::format("stream '{}' accepts records of at most {} bytes",
                                             part.stream, limit)},
                      part.stream);
  }
  return std::nullopt;
}

void scope_identity(proto::command& write, const caller& who) {
  if (!write.identity || who.subject().empty()) return;
  hash128& hash = write.identity->hash;
  std::memcpy(hash.data(), who.private_hash(as_text(hash)).data(), hash.size());
}

std::optional<problem> check_command(const proto::command& c) {
  namespace op = proto::op;
  const settings_change settings = c.settings();
  for (std::size_t i = 0; i < settings.size(); ++i) {
    const bool of_record = k_stream_settings[i].value == &stream_settings::max_record_bytes;
    const std::uint64_t limit = of_record ? gateway_limits{}.body_bytes : k_setting_max;
    if (settings[i] > limit)
      return bad_argument(fmt::format("{}: must be at most {}", k_stream_settings[i].name, limit));
  }
  if (const auto* limit = c.as<op::set_streams_max>(); limit && limit->streams_max == 0)
    return bad_argument("streams_max: must be at least 1");
  if (const auto* cursor = c.as<op::set_cursor>()) return check_stream_name(cursor->name, "cursor");
  if (const auto* cursor = c.as<op::remove_cursor>())
    return check_stream_name(cursor->name, "cursor");
  if (c.is<op::trim>() && c.stream == proto::k_trace_stream) return std::nullopt;
  return check_prefix(c.stream);
}

std::shared_ptr<const list_query::name_filter> readable_by(caller who) {
  return std::make_shared<list_query::name_filter>(
      [who = std::move(who)](std::string_view name) { return who.may(action::read, name); });
}

problem problem_of_appends(const failure& what, std::span<const std::string> streams) {
  return problem_of(what, what.part && *what.part < streams.size() ? streams[*what.part] : "");
}

stream_settings effective_settings(const stream_info& stream, const backend& node) {
  stream_settings settings = stream.settings;
  if (settings.max_record_bytes == 0)
    settings.max_record_bytes = node.max_record_bytes(stream.name);
  return settings;
}

std::vector<append_receipt> receipts_of(append_receipt whole,
                                        std::span<const std::uint32_t> counts) {
  const std::vector<record_offset> offsets = std::exchange(whole.other_offsets, {});
  std::vector<append_receipt> receipts{whole};
  for (std::size_t i = 1; i < counts.size() && i <= offsets.size(); ++i) {
    whole.position = whole.position.plus(std::max(counts[i - 1], 1U));
    whole.offset = offsets[i - 1];
    whole.count = counts[i];
    receipts.push_back(whole);
  }
  return receipts;
}

}  // namespace cairn::net
