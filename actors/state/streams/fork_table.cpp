#include "actors/state/streams/fork_table.hpp"

#include "proto/cluster_version.hpp"

namespace cairn::actors {

bool fork_table::inherits(const stream_row& s, std::uint64_t id, std::uint64_t offset) const {
  std::uint64_t at = s.id;
  while (at > id) {  // a source is older than its forks
    fork_point fork;
    if (const held_name* const held = held_.find(at)) {
      fork = {held->source_id, held->fork_offset.value_or(offset)};
    } else if (const stream_row* const one = streams_.find(at); one != nullptr && one->durable) {
      fork = one->durable->fork;
    }
    if (offset > fork.offset || fork.source_id >= at) return false;
    if (fork.generation == id) return true;  // a restore may have left out the forks between
    at = fork.source_id;
  }
  return at == id;
}

// A fork has its own copy of the records, so only the name of its source must stay.
std::vector<std::uint64_t> fork_table::remove(const stream_row& s, std::uint64_t rules) {
  if (!s.durable) return {s.id};
  std::uint64_t source = s.durable->fork.source_id;
  if (fork_counts_.contains(s.id)) {
    held_name& held = held_.put(s.id, {s.name, source});
    if (source != 0 && rules >= proto::k_cluster_version_safeguards)
      held.fork_offset = s.durable->fork.offset;
    held_names_.insert(s.name);
    return {};
  }
  std::vector<std::uint64_t> freed{s.id};
  while (source != 0 && --fork_counts_[source] == 0) {
    fork_counts_.erase(source);
    const auto released = held_.erase(source);
    if (!released) break;
    held_names_.erase(released->name);
    freed.push_back(std::exchange(source, released->source_id));
  }
  return freed;
}

std::string fork_table::format::save(const held_name& held) {
  std::string body;
  put_text(body, held.name);
  put_numbers(body, held.source_id);
  if (held.fork_offset) put_numbers(body, *held.fork_offset);
  return body;
}

bool fork_table::format::load(std::uint64_t /*id*/, std::string_view body, held_name& held) {
  varint_reader from(body);
  held = {std::string(from.text()), from.number()};
  if (!from.empty()) held.fork_offset = from.number();
  return from.ok() && from.empty();
}

status fork_table::finish_restore() {
  for (const auto& [id, held] : held_.all()) {
    held_names_.insert(held.name);
    add(held.source_id);
  }
  return {};
}

}  // namespace cairn::actors
