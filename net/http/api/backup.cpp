// Exports and imports the pages of `cairn backup` and `cairn restore`.
#include "net/http/api/handlers.hpp"
#include "net/service/names.hpp"
#include "proto/backup_page.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>

namespace cairn::net {
namespace {

std::optional<problem> check_page(const proto::backup_page& page) {
  if (page.step == proto::restore_step::none) return bad_argument("the page has no restore step");
  for (const auto& [prefix, settings] : page.defaults) {
    if (auto wrong = check_prefix(prefix)) return wrong;
  }
  for (const proto::saved_stream& s : page.streams) {
    if (auto wrong = check_stream_name(s.name)) return wrong;
    if (s.durable.content_type != clean_text(s.durable.content_type, k_content_type_bytes_max))
      return bad_argument(fmt::format("stream '{}' has an invalid content type", s.name));
    for (const cursor_info& cursor : s.cursors) {
      const bool mark =
          page.step == proto::restore_step::open && cursor.name.starts_with(proto::k_restore_mark);
      if (auto wrong = check_stream_name(cursor.name.substr(mark ? 1 : 0), "cursor")) return wrong;
    }
  }
  for (const proto::saved_run& r : page.runs) {
    if (const auto count = proto::count_records(r.bytes.span()); !count || *count != r.count)
      return bad_argument(
          fmt::format("malformed records at offset {} of stream {}", r.offset, r.stream));
  }
  return std::nullopt;
}

}  // namespace

std::optional<problem> check_backup(exchange& x, check_input& in) {
  // Records of deleted streams have no name, so a permission for the prefix is not enough.
  if (auto wrong = x.who.require_all(action::read, "")) return wrong;
  const bool records = x.route->pattern.ends_with("/records");
  std::uint64_t from = 0;
  std::uint64_t to = k_setting_max;
  if (auto wrong = in.query.take_number("from", 0, k_setting_max, from)) return wrong;
  if (auto wrong = records ? in.query.take_number("to", from, k_setting_max, to) : std::nullopt)
    return wrong;
  const std::string prefix(in.query.take("prefix").value_or(""));
  x.parameters.read = {.what = saved_streams_query{prefix, from}, .linearizable = true};
  if (records) x.parameters.read.what = saved_runs_query{prefix, from, to};
  return check_prefix(prefix);
}

void run_backup(exchange& x, const request_head&, std::string_view) {
  x.read(x.parameters.read, [&x](const read_reply& reply) {
    x.answer(200, k_bytes_type, reply.frames.at(0).payload.text());
  });
}

std::optional<problem> check_restore(exchange& x, check_input&) {
  x.body_limit_bytes = proto::k_restore_bytes_max;
  if (auto wrong = x.who.require_all(action::append, "")) return wrong;
  return x.who.require_all(action::manage, "");
}

void run_restore(exchange& x, const request_head&, std::string_view body) {
  const auto page = proto::decode_page({nullptr, as_byte_span(body)});
  if (!page) return x.fail(bad_argument(page.error().detail));
  if (auto wrong = check_page(*page)) return x.fail(*wrong);
  proto::command c{.what = proto::op::restore{as_byte_span(body),
                                              static_cast<std::uint32_t>(page->positions())}};
  x.write({&c, 1}, [&x](const append_receipt&) { x.answer(204, {}, {}); });
}

}  // namespace cairn::net
