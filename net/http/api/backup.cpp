// Exports and imports the pages of `cairn backup`, `cairn restore` and `cairn undo`.
#include "net/http/api/handlers.hpp"
#include "net/service/names.hpp"
#include "net/text/scan.hpp"
#include "proto/cairn/v1/break.pb.h"
#include "proto/record_codec.hpp"
#include "proto/saved_consumers.hpp"
#include "proto/undo_mark.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>

namespace cairn::net {
namespace {

bool is_restorable(const proto::saved_run& r) {
  if (r.is_gap()) return r.offset + r.count <= k_setting_max;
  const auto count = proto::count_records(r.bytes.span());
  // A command takes no more positions than it has bytes.
  if (!count || *count != r.count || r.count > r.bytes.size()) return false;
  const std::uint64_t records = proto::spread_of(r).count;
  return r.sparse ? records > 0 : records == r.count;
}

std::optional<problem> check_page(const proto::backup_page& page) {
  for (const auto& [prefix, settings] : page.defaults) {
    if (auto wrong = check_prefix(prefix)) return wrong;
  }
  for (const proto::saved_stream& s : page.streams) {
    if (auto wrong = check_stream_name(s.name)) return wrong;
    if (s.name.size() > k_stream_name_bytes_max)
      return bad_argument(fmt::format("the name of partition '{}' is too long", s.name));
    if (s.durable.content_type != clean_text(s.durable.content_type, k_content_type_bytes_max))
      return bad_argument(fmt::format("stream '{}' has an invalid content type", s.name));
    for (const cursor_info& cursor : s.cursors) {
      const bool mark =
          page.step == proto::restore_step::open && cursor.name.starts_with(proto::k_restore_mark);
      if (auto wrong = check_stream_name(cursor.name.substr(mark ? 1 : 0), "cursor")) return wrong;
    }
  }
  if (proto::has_attachment(page)) return std::nullopt;  // applying checks topics and offsets
  for (const proto::saved_run& r : page.runs) {
    if (!is_restorable(r))
      return bad_argument(
          fmt::format("malformed records at offset {} of stream {}", r.offset, r.stream));
  }
  return std::nullopt;
}

/// Checks the names and sizes. Applying checks the rest.
std::optional<problem> check_consumer(const v1::ConsumerCommand& c) {
  constexpr std::size_t k_salt_bytes_max = 64;
  constexpr std::size_t k_url_bytes_max = 8192;
  constexpr std::size_t k_webhook_bytes_max = 4 * k_url_bytes_max;
  if (c.cursor().restores() && c.cursor().has_change()) {
    if (auto wrong = check_stream_name(c.name(), "cursor")) return wrong;
    return check_selection(c.cursor().change().prefix());
  }
  if (!c.has_restore()) return bad_argument("the page restores no subscription or cursor");
  if (!c.restore().has_subscription()) return std::nullopt;
  const v1::SubscriptionSettings& settings = c.restore().subscription().settings();
  auto wrong = check_stream_name(c.name(), "subscription");
  if (!wrong && settings.has_stream()) wrong = check_stream_name(settings.stream());
  if (!wrong) wrong = check_selection(settings.prefix());
  if (!wrong && !settings.dead_letter().empty())
    wrong = check_stream_name(settings.dead_letter(), "dead_letter stream");
  const std::string& url = settings.webhook().url();
  if (!wrong && (c.restore().subscription().salt().size() > k_salt_bytes_max ||
                 settings.webhook().has_headers() ||
                 settings.webhook().ByteSizeLong() > k_webhook_bytes_max ||
                 url != clean_text(url, k_url_bytes_max)))
    return bad_argument(fmt::format("subscription '{}' has an invalid webhook", c.name()));
  return wrong;
}

// Not a restore command, because a consumer command needs the cluster version that can apply it.
void restore_consumer(exchange& x, const proto::backup_page& page) {
  if (page.runs.empty()) return x.fail(bad_argument("the page has no restore step"));
  auto given = proto::attached<v1::ConsumerCommand>(page);
  if (!given) return x.fail(bad_argument(given.error().detail));
  if (auto wrong = check_consumer(*given)) return x.fail(*wrong);
  given->DiscardUnknownFields();
  const std::string body = given->SerializeAsString();
  proto::command c{.what = proto::op::consumer{body}};
  x.write({&c, 1}, [&x](const append_receipt&) { x.answer(204, {}, {}); });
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
  const std::string place(records ? "" : in.query.take("consumers").value_or(""));
  const std::string_view bucket = in.query.take("bucket").value_or("true");
  if (bucket != "true" && bucket != "false") return bad_argument("bucket: expected true or false");
  const bucket_use use = bucket == "true" ? bucket_use::needed : bucket_use::none;
  x.parameters.read = {.what = saved_streams_query{prefix, from, place, use}, .linearizable = true};
  if (records) x.parameters.read.what = saved_runs_query{prefix, from, to, use};
  return check_prefix(prefix);
}

std::optional<problem> check_removed(exchange& x, check_input& in) {
  if (auto wrong = x.who.require_all(action::read, "")) return wrong;
  removed_query query{std::string(in.query.take("prefix").value_or(""))};
  if (auto wrong = check_prefix(query.prefix)) return wrong;
  if (auto wrong = in.query.take_number("from", 0, k_setting_max, query.from)) return wrong;
  const std::string_view later = in.query.take("later").value_or("false");
  if (later != "true" && later != "false") return bad_argument("later: expected true or false");
  query.with_later = later == "true";
  for (std::string_view rest = in.query.take("places").value_or(""); !rest.empty();) {
    removed_place& place = query.places.emplace_back();
    for (auto* const field :
         {&place.removal, &place.stream, &place.row, &place.offset, &place.end}) {
      const auto number = parse_exact_u64(take_until(rest, field == &place.end ? "," : "-"));
      if (!number || query.places.size() > removed_query::k_places_max)
        return bad_argument(fmt::format("places: expected up to {} groups of five numbers",
                                        removed_query::k_places_max));
      *field = *number;
    }
  }
  x.parameters.read = {.what = std::move(query), .linearizable = true};
  return std::nullopt;
}

void run_backup(exchange& x, const request_head&, std::string_view) {
  x.read_as<backup_reply>(x.parameters.read, [&x](const backup_reply& reply) {
    x.answer(200, k_bytes_type, reply.page.text());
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
  if (page->step == proto::restore_step::none) return restore_consumer(x, *page);
  if (auto wrong = check_page(*page)) return x.fail(*wrong);
  proto::command c{.what = proto::op::restore{as_byte_span(body),
                                              static_cast<std::uint32_t>(page->positions())}};
  if (proto::begins_merge(*page)) c = {page->streams[0].name, proto::op::merge{body}};
  x.write({&c, 1}, [&x](const append_receipt&) { x.answer(204, {}, {}); });
}

std::optional<problem> check_restore_break(exchange& x, check_input&) {
  x.body_limit_bytes = 64 * k_kib_bytes;  // about 30 bytes for each earlier break
  return x.who.require_owner();
}

void run_restore_break(exchange& x, const request_head&, std::string_view body) {
  v1::Break asked;
  if (!asked.ParseFromString(std::string(body)) || !asked.has_restore() ||
      asked.positions() < k_jump_step_min || asked.positions() > k_jump_step_max)
    return x.fail(bad_argument("the body is not a step of a break; 'cairn restore' sends those"));
  const std::uint64_t positions = asked.positions();
  asked.clear_positions();
  asked.DiscardUnknownFields();
  const std::string step = asked.SerializeAsString();
  proto::command c{.what = proto::op::jump{step, positions}};
  x.write({&c, 1}, [&x](const append_receipt&) { x.answer(204, {}, {}); });
}

}  // namespace cairn::net
