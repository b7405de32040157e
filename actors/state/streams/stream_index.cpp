#include "actors/state/streams/stream_index.hpp"

#include "actors/state/rows/state_bytes.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {

std::size_t stream_index::hash(std::string_view name) {
  // Seed with an address, which differs between processes, so that clients cannot prepare colliding
  // names.
  return checksum64(as_byte_span(name), reinterpret_cast<std::uintptr_t>(&k_default_stream));
}

stream_row& stream_index::add(std::uint64_t id, std::string_view name) {
  stream_row& s = *(by_id_[id] = std::make_unique<stream_row>());
  s.name = name;
  s.id = id;
  by_name_.insert(&s);
  ordered_.insert(&s);
  CAIRN_CHECK(by_id_.size() == by_name_.size(), "stream {} is added twice", id);
  measure(s);
  return edit(s);
}

void stream_index::measure(const stream_row& s) {
  constexpr std::uint64_t k_index_bytes = 40;
  static_assert(cost::k_stream == proto::allocated_bytes(sizeof(stream_row)) + k_index_bytes);
  static_assert(cost::k_limits == proto::allocated_bytes(sizeof(stream_row::limits)));
  static_assert(cost::k_durable == proto::allocated_bytes(sizeof(stream_row::protocol)));
  std::uint64_t bytes = cost::k_stream + heap_bytes(s.name);
  if (s.limited) bytes += cost::k_limits;
  if (s.durable)
    bytes +=
        cost::k_durable + heap_bytes(s.durable->content_type) + heap_bytes(s.durable->last_seq);
  memory_bytes_ -= s.memory_bytes;
  s.memory_bytes = static_cast<std::uint16_t>(std::min<std::uint64_t>(bytes, UINT16_MAX));
  memory_bytes_ += s.memory_bytes;
}

void stream_index::erase(const stream_row& s) {
  const std::uint64_t id = s.id;
  ordered_.erase(&edit(s));
  if (planted(63)) std::erase(changed_, id);
  memory_bytes_ -= s.memory_bytes;
  by_name_.erase(s.name);
  by_id_.erase(id);
}

void stream_index::mark_all_changed() {
  changed_.clear();  // the sweep resets their flags
  sweep_.start();
}

void stream_index::take_slice(state_rows& to) {
  std::string value;
  const auto put = [&](std::uint64_t id, const stream_row* s) {
    value.clear();
    if (s != nullptr) {
      put_stream_row(value, *s);
      s->changed = false;
      measure(*s);
    }
    to.add(row_kind::stream, id, value);
  };
  // In three loops, so that the streams of a batch wait for the memory together.
  while (!changed_.empty() && !to.is_full()) {
    constexpr std::size_t k_batch = 32;
    const auto ids = std::span(changed_).last(std::min({k_batch, changed_.size(), to.room}));
    std::array<const std::unique_ptr<stream_row>*, k_batch> found{};
    for (std::size_t i = 0; i < ids.size(); ++i)
      __builtin_prefetch(found[i] = by_id_.find(ids[i]));
    for (std::size_t i = 0; i < ids.size(); ++i) {
      if (found[i] != nullptr) prefetch_object(**found[i]);
    }
    for (std::size_t i = 0; i < ids.size(); ++i)
      put(ids[i], found[i] == nullptr ? nullptr : found[i]->get());
    changed_.resize(changed_.size() - ids.size());
  }
  sweep_.take(by_id_, to, [&](std::uint64_t id) { put(id, find(id)); });
}

stream_row& stream_index::restore(std::uint64_t id, std::string_view name) {
  if (const auto* const first = by_id_.find(id)) return **first;  // the default stream
  stream_row& s = *restored_.emplace_back(std::make_unique<stream_row>());
  s.name = name;
  s.id = id;
  return s;
}

// Rows come in no useful order, and each insertion would wait for the memory several times. So each
// index is built in its own order.
status stream_index::finish_restore() {
  std::vector<numbered<stream_row>> all(restored_.size());
  const auto number = [&](auto entry_of) {
    std::ranges::transform(restored_, all.begin(), entry_of);
  };
  stream_row* const first = by_name_.find(k_default_stream);
  by_name_.erase(first->name);
  number([](auto& s) { return numbered<stream_row>{hash(s->name), s.get()}; });
  if (!by_name_.load(all) || !by_name_.insert(first))
    return error{errc::corruption, "two streams have the same name"};

  ordered_.erase(first);
  number([](auto& s) { return numbered<stream_row>{0, s.get()}; });  // in the order of their memory
  ordered_.load(all);
  ordered_.insert(first);

  number([this](auto& s) {
    stream_row* const released = s.release();
    measure(*released);
    return numbered<stream_row>{released->id, released};
  });
  restored_ = decltype(restored_)();
  sort_by_number(std::span(all));
  for (const auto& [id, s] : all)
    by_id_[id].reset(s);
  CAIRN_CHECK(by_id_.size() == ordered_.size(), "the row of a stream was loaded twice");
  return {};
}

}  // namespace cairn::actors
