#include "actors/replica/turn_table.hpp"

#include "storage/base/check.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_turn_period_ns = 1'000'000'000;
/// Long enough for a client that writes about once a second.
constexpr std::uint64_t k_contended_ns = 3 * k_turn_period_ns;

}  // namespace

turn turn_table::next_turn(queue_key key, std::uint64_t bytes) {
  std::uint64_t& last = last_places_[key];
  last = std::max(last, reached_) + bytes + 1;
  highest_ = std::max(highest_, last);
  return {last};
}

void turn_table::review(queue_key key, std::uint64_t bytes, turn& waiting) {
  const auto [last, is_first] = last_places_.try_emplace(key);
  if (is_first) bytes >>= std::min(++waiting.first_ticks / halving_ticks_, 63U);
  waiting.place = std::min(waiting.place, std::max(last->second, reached_) + bytes + 1);
  last->second = waiting.place;
}

void turn_table::arrived(queue_key key, std::uint64_t bytes) {
  if (key == k_shared_queue) return;
  load& one = loads_[key];
  one.held_bytes += bytes;
  one.peak_bytes = std::max(one.peak_bytes, one.held_bytes);
  one.was_used = true;
  heaviest_bytes_ = std::max(heaviest_bytes_, one.peak_bytes);
}

void turn_table::answered(queue_key key, std::uint64_t bytes, std::uint64_t now_ns) {
  if (key == k_shared_queue) return;
  load& one = loads_[key];
  CAIRN_CHECK(bytes <= one.held_bytes, "{} bytes are answered, of {}", bytes, one.held_bytes);
  one.held_bytes -= bytes;
  if (k_heavy_factor * one.peak_bytes < heaviest_bytes_) contended_to_ns_ = now_ns + k_contended_ns;
}

void turn_table::begin_review(std::uint64_t now_ns) {
  last_places_.clear();
  if (now_ns < period_end_ns_) return;
  period_end_ns_ = now_ns + k_turn_period_ns;
  std::erase_if(loads_,
                [](const auto& one) { return one.second.held_bytes == 0 && !one.second.was_used; });
  heaviest_bytes_ = 0;
  for (auto& [key, one] : loads_) {
    one.peak_bytes = std::max(one.peak_bytes / 2, one.held_bytes);
    one.was_used = false;
    heaviest_bytes_ = std::max(heaviest_bytes_, one.peak_bytes);
  }
}

}  // namespace cairn::actors
