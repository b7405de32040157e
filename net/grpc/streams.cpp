// Methods that describe or change streams and cursors.
#include "net/grpc/methods.hpp"
#include "net/service/catalog.hpp"
#include "net/service/groups.hpp"
#include "net/service/names.hpp"
#include "net/service/writes.hpp"
#include "proto/cairn/v1/api.pb.h"

#include <fmt/format.h>

namespace cairn::net::rpc {
namespace {

namespace op = proto::op;

// The fields have the names of the settings.
const google::protobuf::FieldDescriptor* field_of(const stream_setting& setting) {
  return v1::StreamSettings::descriptor()->FindFieldByName(std::string(setting.name));
}

v1::Stream stream_of(const stream_info& info, const backend& node) {
  v1::Stream out;
  out.set_stream(info.name);
  out.set_stream_id(info.stream_id);
  out.set_lowest_offset(info.bounds.lowest.value());
  out.set_next_offset(info.bounds.next.value());
  out.set_bytes(info.bytes);
  out.set_compacted_offset(info.compacted_offset.value());
  out.set_purged_offset(info.purged_offset.value());
  out.set_stable_offset(info.stable_offset.value());
  out.set_created_ms(info.created_ms);
  out.set_last_append_ms(info.last_append_ms);
  if (info.live_bytes) out.set_live_bytes(std::min(*info.live_bytes, info.bytes));
  out.set_estimated(info.estimated);
  out.set_awaits_compact(info.awaits_compact);
  if (const auto topic = node.topic_of(info.stream_id); topic && topic->partitions > 1)
    out.set_partitions(topic->partitions);
  out.set_content_type(info.durable.content_type);
  out.set_closed(info.durable.closed);
  if (info.durable.expiry.ttl_s) out.set_ttl_ms(*info.durable.expiry.ttl_s * 1000);
  out.set_expires_ms(info.durable.expiry.at_ms);
  const stream_settings settings = effective_settings(info, node);
  out.mutable_settings()->set_compact(settings.compact != 0);
  for (const stream_setting& setting : k_stream_settings) {
    if (setting.value == &stream_settings::compact) continue;
    v1::StreamSettings::GetReflection()->SetUInt64(out.mutable_settings(), field_of(setting),
                                                   settings.*setting.value);
  }
  return out;
}

void submit_command(call& c, proto::command command) {
  if (!c.check(check_command(command))) return;
  c.write({&command, 1}, [&c](const append_receipt& receipt) {
    v1::StreamChange out;
    out.set_changed(!receipt.replayed);
    c.answer(out);
  });
}

template <class Op>
void submit_settings(call& c) {
  v1::SettingsRequest asked;
  if (!c.parse(c.take(), asked)) return;
  const bool of_prefix = std::is_same_v<Op, op::set_defaults>;
  if (!(of_prefix ? c.check(check_prefix(asked.stream())) &&
                        c.check(c.who.require_all(action::manage, asked.stream()))
                  : c.use_stream(asked.stream())))
    return;
  Op change;
  const auto& fields = *v1::StreamSettings::GetReflection();
  for (std::size_t i = 0; i < k_stream_settings.size(); ++i) {
    const auto* const field = field_of(k_stream_settings[i]);
    if (!fields.HasField(asked.settings(), field)) continue;
    change.settings[i] = k_stream_settings[i].value == &stream_settings::compact
                             ? std::uint64_t{asked.settings().compact()}
                             : fields.GetUInt64(asked.settings(), field);
  }
  submit_command(c, {.stream = of_prefix ? asked.stream() : c.stream, .what = change});
}

void submit_cursor(call& c, bool removes) {
  v1::Cursor asked;
  if (!c.parse(c.take(), asked) || !c.use_stream(asked.stream())) return;
  proto::command command{.stream = c.stream, .what = op::set_cursor{asked.name(), asked.offset()}};
  if (removes) command.what = op::remove_cursor{asked.name()};
  if (asked.has_expected()) command.expected = record_offset(asked.expected());
  if (asked.has_expected() && removes) command.only_if.exists = true;
  if (asked.has_expected_stream_id()) command.only_if.stream_id = asked.expected_stream_id();
  submit_command(c, command);
}

}  // namespace

void get_stream(call& c) {
  v1::GetStreamRequest asked;
  if (!c.parse(c.take(), asked) || !c.use_stream(asked.stream())) return;
  if (asked.has_expected_offset() || asked.has_expected_stream_id())
    return c.fail(bad_argument("expected_offset and expected_stream_id are only for DeleteStream"));
  c.read(stream_query{c.stream},
         [&c](const stream_reply& got) { c.answer(stream_of(got.info, c.service().node)); });
}

void list_streams(call& c) {
  v1::ListStreamsRequest asked;
  if (!c.parse(c.take(), asked) || !c.check(check_list_prefix(asked.prefix()))) return;
  if (asked.limit() > k_read_limit_max)
    return c.fail(bad_argument(fmt::format("limit: must be at most {}", k_read_limit_max)));
  list_query list{.prefix = asked.prefix(),
                  .after = asked.after(),
                  .grouped = asked.grouped(),
                  .shown = readable_by(c.who)};
  if (asked.limit() != 0) list.max_names = asked.limit();
  c.read(std::move(list), [&c](const list_reply& got) {
    v1::ListStreamsResponse out;
    for (const stream_info& info : got.streams)
      *out.add_streams() = stream_of(info, c.service().node);
    for (const std::string& group : got.groups)
      out.add_groups(group);
    out.set_next(got.resume_after);
    c.answer(out);
  });
}

void get_cursors(call& c) {
  v1::Cursor asked;
  if (!c.parse(c.take(), asked) || !c.use_stream(asked.stream())) return;
  if (!asked.name().empty() && !c.check(check_stream_name(asked.name(), "cursor"))) return;
  c.read(cursors_query{c.stream, asked.name()}, [&c](const cursors_reply& got) {
    v1::Cursors out;
    out.set_stream_id(got.stream_id);
    for (const cursor_info& cursor : got.cursors) {
      v1::Cursor& one = *out.add_cursors();
      one.set_name(cursor.name);
      one.set_offset(cursor.offset.value());
    }
    c.answer(out);
  });
}

void trim_stream(call& c) {
  v1::TrimStreamRequest asked;
  if (!c.parse(c.take(), asked) || !c.use_stream(asked.stream())) return;
  proto::command command{.stream = c.stream, .what = op::trim{asked.before_offset()}};
  take_stream_conditions(asked, command);
  submit_command(c, command);
}

void delete_stream(call& c) {
  v1::GetStreamRequest asked;
  if (!c.parse(c.take(), asked) || !c.use_stream(asked.stream())) return;
  proto::command command{.stream = c.stream, .what = op::remove{}};
  take_stream_conditions(asked, command);
  submit_command(c, command);
}

void create_stream(call& c) {
  submit_settings<op::create>(c);
}

void update_stream(call& c) {
  submit_settings<op::configure>(c);
}

void set_defaults(call& c) {
  submit_settings<op::set_defaults>(c);
}

void set_cursor(call& c) {
  submit_cursor(c, false);
}

void delete_cursor(call& c) {
  submit_cursor(c, true);
}

}  // namespace cairn::net::rpc
