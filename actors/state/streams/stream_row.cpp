#include "actors/state/streams/stream_row.hpp"

namespace cairn::actors {
namespace {

void put_durable(std::string& to, const stream_row::protocol& d) {
  proto::put_durable_write(to, {.closes = d.closed,
                                .content_type = d.content_type,
                                .seq = d.last_seq,
                                .expiry = d.expiry,
                                .fork = d.fork});
  put_numbers(to, d.used_ms);
  if (!d.closed_by) return;
  put_fixed(to, d.closed_by->hash);
  put_numbers(to, d.closed_by->epoch, d.closed_by->seq);
}

void take_durable(varint_reader& from, stream_row& s) {
  const proto::durable_write saved = proto::take_durable_write(from);
  s.durable = std::make_unique<stream_row::protocol>(
      durable_info{std::string(saved.content_type), saved.expiry, saved.fork, saved.closes});
  s.durable->last_seq = saved.seq;
  s.durable->used_ms = static_cast<unix_ms>(std::min(from.number(), k_setting_max));
  if (!from.empty())
    s.durable->closed_by = {from.fixed<hash128>(), true, from.number(), from.number()};
}

}  // namespace

void put_first_settings(std::string& to, const stream_settings& settings) {
  for (const stream_setting& setting : k_first_settings)
    put_numbers(to, settings.*setting.value);
}

stream_settings take_first_settings(varint_reader& from) {
  stream_settings settings;
  for (const stream_setting& setting : k_first_settings)
    settings.*setting.value = std::min(from.number(), k_setting_max);
  return settings;
}

void put_stream_row(std::string& to, const stream_row& s) {
  put_text(to, s.name);
  put_numbers(to, s.next_offset, s.total_bytes, s.last_position, s.created_ms, s.last_append_ms);
  if (!s.limited && !s.durable) return;
  put_first_settings(to, s.settings());
  const storage::run_floor floor = s.limited ? s.limited->floor : storage::run_floor{};
  put_numbers(to, floor.offset, floor.bytes, floor.time_ms);
  if (s.durable) put_durable(to, *s.durable);
}

std::optional<stream_settings> take_stream_row(varint_reader& from, stream_row& s) {
  from.numbers(s.next_offset, s.total_bytes, s.last_position, s.created_ms, s.last_append_ms);
  if (std::min(s.created_ms, s.last_append_ms) < 0 ||
      std::max(s.created_ms, s.last_append_ms) > unix_ms{k_setting_max})
    from.fail();
  if (!from.ok() || from.empty()) return std::nullopt;
  const stream_settings settings = take_first_settings(from);
  storage::run_floor& floor = s.ensure_limits().floor;
  from.numbers(floor.offset, floor.bytes, floor.time_ms);
  if (!from.empty()) take_durable(from, s);
  return settings;
}

}  // namespace cairn::actors
