#include "net/records/record_cache.hpp"

#include "net/limits.hpp"
#include "net/records/append_body.hpp"
#include "net/records/proglog_json.hpp"
#include "net/records/record_format.hpp"
#include "proto/record_walk.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {

namespace {

std::uint64_t estimated_text_bytes(const records_reply& reply, std::uint64_t records_max) {
  constexpr std::uint64_t k_added_bytes = 80;  // offset, timestamp and field names
  std::uint64_t bytes = 0;
  std::uint64_t records = 0;
  for (const record_frame& frame : reply.frames) {
    bytes += frame.payload.size();
    records += frame.record_count;
  }
  return std::min(records, records_max) *
         (bytes / std::max<std::uint64_t>(records, 1) + k_added_bytes);
}

void append_record(record_text& to, read_format format, record_formatter& formatter,
                   std::uint64_t stream_id, record_offset offset, unix_ms timestamp_ms,
                   const proto::record_view& record) {
  switch (format) {
    case read_format::json:
      to.text += ',';
      formatter.append_json(to.text, offset, timestamp_ms, record);
      break;
    case read_format::ndjson:
      formatter.append_ndjson(to.text, offset, timestamp_ms, record);
      break;
    case read_format::events:
      formatter.append_sse(to.text, offset, stream_id, timestamp_ms, record);
      break;
    case read_format::bytes:
      if (to.ends.empty()) to.content_type = content_type_of(record);
      to.text += as_text(record.value);
      break;
    case read_format::proglog:
      to.text += format_proglog_consumed(offset, record.value);
      break;
  }
  to.ends.push_back(to.text.size());
}

void append_stream_event(std::string& out, const record_frame& frame) {
  std::vector<proto::command> event;
  byte_span bytes = frame.payload.span();
  const auto* trim = proto::next_write(bytes, event) ? event[0].as<proto::op::trim>() : nullptr;
  out += trim ? fmt::format(R"(,"event":"trimmed","before_offset":{})", trim->before_offset)
              : R"(,"event":"deleted")";
  out += fmt::format(R"(,"timestamp":"{}"}})", utc_text(frame.timestamp_ms));
}

status format_log(record_text& to, read_format format, const records_reply& reply,
                  std::uint64_t records_max, std::uint64_t bytes_max) {
  record_formatter formatter;
  proto::record_walk walk(reply.frames);
  for (proto::record_view record; !walk.at_end();) {
    const bool found = walk.next(record);
    if (!found && walk.ok()) break;  // only a gap was left
    const record_frame& frame = walk.frame();
    const record_offset position = to.searched_to = walk.position();
    if (to.ends.size() >= records_max || to.text.size() >= bytes_max) return {};
    if (format == read_format::json) to.text += ',';
    if (format == read_format::events) to.text += fmt::format("id: {}\ndata: ", position.value());
    to.text.append(R"({"position":)").append(fmt::format_int(position.value()).c_str());
    to.text.append(R"(,"stream":")").append(frame.stream) += '"';
    if (walk.is_event()) {
      append_stream_event(to.text, frame);
    } else if (found) {
      const std::size_t brace = to.text.size();
      formatter.append_json(to.text, walk.offset(), frame.timestamp_ms, record);
      to.text[brace] = ',';
    } else {
      return error{errc::corruption,
                   fmt::format("the record at position {} is malformed", position.value())};
    }
    if (format != read_format::json) to.text += format == read_format::events ? "\n\n" : "\n";
    to.positions.push_back(position);
    to.ends.push_back(to.text.size());
  }
  to.searched_to = reply.searched_to;
  return {};
}

/// Stops at a malformed frame; that is an error only if there is no record before it.
status format_reply(record_text& to, read_format format, const records_reply& reply,
                    std::uint64_t records_max) {
  // Frames are read whole, and may have to be decompressed each time. So format a batch of 1 MiB at
  // once, and at least a quarter of a larger one.
  const std::uint64_t frame_bytes = reply.frames.front().payload.size();
  const std::uint64_t bytes_max =
      std::max(std::clamp(frame_bytes * 3 / 2, 2 * k_read_step_bytes, 6 * k_read_step_bytes),
               frame_bytes / 4);
  to.text.reserve(std::min(bytes_max, estimated_text_bytes(reply, records_max)));
  if (reply.stream_id == 0) return format_log(to, format, reply, records_max, bytes_max);
  record_formatter formatter;
  to.first = reply.start;
  proto::record_walk walk(reply.frames, reply.start);
  for (proto::record_view record; walk.next(record);) {
    if (walk.offset() != to.first.plus(to.ends.size())) {  // true from the first gap on
      while (to.positions.size() < to.ends.size())
        to.positions.push_back(to.first.plus(to.positions.size()));
      to.positions.push_back(walk.offset());
    }
    append_record(to, format, formatter, reply.stream_id, walk.offset(), walk.frame().timestamp_ms,
                  record);
    if (to.ends.size() >= records_max || to.text.size() >= bytes_max) break;
  }
  to.searched_to = proto::place_after(walk, reply);
  if (!to.ends.empty()) return {};
  return error{errc::corruption,
               fmt::format("record {} is missing from its frame", to.first.value())};
}

}  // namespace

std::size_t record_text::number_of(record_offset offset) const {
  if (offset < first) return ends.size();
  if (positions.empty()) return offset.since(first);
  if (offset <= positions.front()) return 0;
  if (offset > positions.back()) return positions.size();
  // Only the gaps leave it in doubt, and a replay has few.
  const std::size_t last = positions.size() - 1;
  const std::size_t low = last - std::min(last, positions.back().since(offset));
  const auto open = std::span(positions).subspan(
      low, std::clamp(offset.since(positions.front()), low, last) - low);
  return low + static_cast<std::size_t>(std::ranges::lower_bound(open, offset) - open.begin());
}

record_offset record_text::exact(record_offset offset) const {
  return positions.empty() ? offset : positions.at(number_of(offset));
}

record_offset record_text::after(record_offset offset) const {
  const std::size_t next = number_of(offset) + 1;
  if (next == ends.size()) return searched_to;
  return positions.empty() ? offset.next() : positions.at(next);
}

std::string_view record_text::of(record_offset offset) const {
  return at(number_of(offset));
}

std::string_view record_text::at(std::size_t number) const {
  const std::size_t begin = number == 0 ? 0 : ends[number - 1];
  return std::string_view(text).substr(begin, ends[number] - begin);
}

// format_log() writes the name before anything that a client has sent, and it needs no escapes.
std::string_view record_text::stream_at(std::size_t number) const {
  constexpr std::string_view k_field = R"("stream":")";
  std::string_view rest = at(number);
  const std::size_t field = rest.find(k_field);
  CAIRN_CHECK(field != std::string_view::npos, "record {} of a text names no stream", number);
  rest.remove_prefix(field + k_field.size());
  return rest.substr(0, rest.find('"'));
}

struct record_cache::entry : record_text, std::enable_shared_from_this<entry> {
  ~entry() {
    if (cache != nullptr) cache->evict(*this);
  }
  [[nodiscard]] std::uint64_t size_bytes() const {
    return text.capacity() + (ends.capacity() + positions.capacity()) * sizeof(std::size_t);
  }

  record_cache* cache = nullptr;  // null after eviction
  steady_time added;
  std::multimap<key, entry*>::iterator by_first;
  std::list<entry*>::iterator by_age;
};

record_cache::text_ptr record_cache::find(std::uint64_t stream_id, read_format format,
                                          record_offset offset) {
  const auto after = by_first_.upper_bound({stream_id, format, offset});
  if (stream_id == 0 || after == by_first_.begin()) return nullptr;
  const auto& [name, found] = *std::prev(after);
  if (name != std::tie(stream_id, format, found->first) || !found->has(offset) ||
      found->exact(offset) != offset)
    return nullptr;
  return found->shared_from_this();
}

result<record_cache::text_ptr> record_cache::add(read_format format, const records_reply& reply,
                                                 std::uint64_t records_max, steady_time now) {
  // Two texts with the same offsets must have the same records. Compaction breaks that, and so
  // does a filter, whose pages therefore have the highest `compact_to`.
  const std::uint64_t shared_id = reply.start < reply.compact_to ? 0 : reply.stream_id;
  if (auto known = find(shared_id, format, reply.first_offset())) return known;
  auto made = std::make_shared<entry>();
  if (auto done = format_reply(*made, format, reply, records_max); !done) return done.error();
  // The estimate counts offsets, of which a filter may have left few.
  if (made->text.size() < made->text.capacity() / 4) made->text.shrink_to_fit();
  size_bytes_ += made->size_bytes();
  while (size_bytes_ > bytes_max_ && !by_age_.empty())
    evict(*by_age_.front());
  made->cache = this;
  made->added = now;
  made->by_first = by_first_.emplace(key{shared_id, format, reply.start}, made.get());
  made->by_age = by_age_.insert(by_age_.end(), made.get());
  return text_ptr(std::move(made));
}

bool record_cache::has_room(steady_time now) const {
  return size_bytes_ <= bytes_max_ / 2 || now - by_age_.front()->added >= std::chrono::seconds(1);
}

void record_cache::evict(entry& old) {
  size_bytes_ -= old.size_bytes();
  by_first_.erase(old.by_first);
  by_age_.erase(old.by_age);
  old.cache = nullptr;
  // Assignment would keep the memory.
  std::string().swap(old.text);
  std::vector<std::size_t>().swap(old.ends);
  std::vector<record_offset>().swap(old.positions);
}

}  // namespace cairn::net
