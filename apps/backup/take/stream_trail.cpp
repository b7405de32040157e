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

bool stream_trail::lacks_start(log_range listed) const {
  return !deleted && from > std::max(listed.lowest.value(), trimmed_to);
}

}  // namespace cairn::backup
