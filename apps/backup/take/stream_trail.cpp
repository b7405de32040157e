#include "apps/backup/take/stream_trail.hpp"

#include <algorithm>
#include <vector>

namespace cairn::backup {

std::optional<proto::command> event_of(const proto::saved_run& r) {
  std::vector<proto::command> write;
  byte_span bytes = r.bytes.span();
  if (r.count > 0 || !proto::next_write(bytes, write)) return std::nullopt;
  return write[0];
}

void stream_trail::follow(const proto::saved_run& r) {
  if (r.count > 0) {
    has_gaps |= r.sparse;
    if (r.sparse && r.offset + r.count <= to) return;
    if (r.sparse ? r.offset > to : r.offset != to) from = r.offset;
    to = r.offset + r.count;
    last_ms = r.time_ms;
  } else if (const auto event = event_of(r)) {
    const auto* const trim = event->as<proto::op::trim>();
    deleted = trim == nullptr;
    if (!deleted) trimmed_to = std::max(trimmed_to, trim->before_offset);
  }
}

bool lacks_a_start(const stream_trails& trails,
                   const std::unordered_map<std::uint64_t, log_range>& listed) {
  return std::ranges::any_of(listed, [&trails](const auto& row) {
    const stream_trail& has = trails.at(row.first);
    return !has.deleted && has.from > std::max(row.second.lowest.value(), has.trimmed_to);
  });
}

}  // namespace cairn::backup
