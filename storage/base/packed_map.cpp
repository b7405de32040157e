#include "storage/base/packed_map.hpp"

#include "storage/base/check.hpp"
#include "storage/base/varint.hpp"

namespace cairn {
namespace {

/// A search reads half a block, and each block costs about 100 bytes.
constexpr std::size_t k_packed_block_bytes = 320;

struct packed_place {
  std::size_t begin = 0;
  std::size_t end = 0;  ///< equals `begin` at the end of the block
  std::uint64_t step = 0;
  std::string_view text{};
};

/// The first row that `is_wanted`.
packed_place search_block(std::string_view block, auto is_wanted) {
  for (varint_reader from(block); !from.empty();) {
    const std::size_t begin = block.size() - from.rest().size();
    const std::uint64_t step = from.number();
    const std::string_view text = from.text();
    if (is_wanted(step, begin)) return {begin, block.size() - from.rest().size(), step, text};
  }
  return {block.size(), block.size()};
}

packed_place place_in_block(std::string_view block, std::uint64_t step) {
  return search_block(block, [step](std::uint64_t at, std::size_t) { return at >= step; });
}

}  // namespace

std::string_view packed_map::find(std::uint64_t id) const {
  const auto& [key, block] = *std::prev(blocks_.upper_bound(id));
  const packed_place found = place_in_block(block, id - key);
  return found.step == id - key ? found.text : std::string_view();
}

std::optional<packed_map::row> packed_map::first_from(std::uint64_t id) const {
  for (auto it = std::prev(blocks_.upper_bound(id)); it != blocks_.end(); ++it) {
    const packed_place found = place_in_block(it->second, std::max(id, it->first) - it->first);
    if (!found.text.empty()) return row{it->first + found.step, found.text};
  }
  return std::nullopt;
}

void packed_map::set(std::uint64_t id, std::string_view text) {
  const auto it = std::prev(blocks_.upper_bound(id));
  auto& [key, block] = *it;
  const packed_place old = place_in_block(block, id - key);
  // A new string each time, because one that grows doubles its memory.
  std::string changed;
  changed.reserve(block.size() + text.size() + 20);
  changed.append(block, 0, old.begin);
  if (!text.empty()) {
    put_numbers(changed, id - key);
    put_text(changed, text);
  }
  changed.append(block, old.step == id - key ? old.end : old.begin);
  if (changed.size() > k_packed_block_bytes) {
    const packed_place middle = search_block(
        changed, [&](std::uint64_t, std::size_t at) { return at >= changed.size() / 2; });
    std::string upper;
    for (varint_reader from(std::string_view(changed).substr(middle.begin)); !from.empty();) {
      put_numbers(upper, from.number() - middle.step);
      put_text(upper, from.text());
    }
    // A large last row begins before the middle.
    const bool is_new = upper.empty() || blocks_.emplace(key + middle.step, upper).second;
    CAIRN_CHECK(is_new, "the block {} overlaps the next one", key);
    changed.resize(middle.begin);
    changed.shrink_to_fit();
  }
  block = std::move(changed);
  if (block.empty() && key != 0) blocks_.erase(it);
}

std::string pack_numbers(const packed_numbers& numbers) {
  std::size_t count = numbers.size();
  while (count > 1 && numbers.at(count - 1) == 0)
    --count;
  std::string text;
  for (const std::uint64_t number : std::span(numbers).first(count))
    put_numbers(text, number);
  return text;
}

packed_numbers unpack_numbers(std::string_view text) {
  packed_numbers numbers{};
  varint_reader from(text);
  for (std::size_t i = 0; !from.empty(); ++i)
    numbers.at(i) = from.number();
  return numbers;
}

}  // namespace cairn
