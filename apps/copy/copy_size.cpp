#include "apps/copy/copy_size.hpp"

#include "proto/copy_memory.hpp"
#include "proto/topic_policy.hpp"
#include "proto/topics.hpp"

#include <utility>

namespace cairn::copying {

// Each run, and each piece of a large one, has a header and a row in a run table.
std::uint64_t bytes_on_disk(std::uint64_t record_bytes, std::uint64_t runs) {
  return record_bytes + record_bytes / 256 + 64 * runs;
}

bool is_spared_copy(const stream_settings& settings, const v1::TopicRow* topic) {
  return (topic != nullptr && proto::is_compact_only(*topic)) ||
         (settings.compact != 0 && !proto::has_policy(topic, "delete"));
}

copy_size::copy_size(copy_source& from, const destination& there, const pacer& pace)
    : from_(from), traits_(from.traits()), there_(there), pace_(pace) {
  const copy_contents& all = from.contents();
  std::map<std::uint64_t, const v1::TopicRow*> topics;
  for (const auto& [first, ids] : all.topics) {
    for (const std::uint64_t id : ids)
      topics[id] = &all.kafka.topics.at(first);
  }
  const std::uint64_t bytes = traits_.bytes_max.value_or(0);
  std::uint64_t runs = 0;
  for (const auto& [id, s] : all.streams) {
    if (is_spared_copy(s.settings, topics[id])) exempt_.insert(id);
    const record_offset first = std::max(s.bounds.lowest, there.of(id).bounds.next);
    if (first >= s.bounds.next) continue;
    runs = std::min(runs + s.bounds.next.since(first), bytes);
    expected_.records[id] = s.bytes;
    is_counted_ |= !exempt_.contains(id);
  }
  for (const auto& [id, replaced] : traits_.replaced_bytes)
    deducted_bytes_ += exempt_.contains(id) ? 0 : replaced;
  is_exact_ = expected_.records.empty();
  expected_.disk = is_exact_ ? 0 : bytes_on_disk(bytes, runs);
  expected_.counted = is_counted_ ? expected_.disk : 0;
}

void copy_size::add(tally& to, std::uint64_t id, std::uint64_t bytes) const {
  to.records[id] += bytes;
  to.disk += bytes_on_disk(bytes, 1);
  to.counted += exempt_.contains(id) ? 0 : bytes_on_disk(bytes, 1);
}

status copy_size::measure() {
  if (has_pages() || std::exchange(is_exact_, true)) return {};
  expected_ = {};
  pacer own{pace_.stop, pace_.bytes_per_s};
  return from_.scan(there_, own, [this](const proto::saved_run& r) {
    if (r.offset + r.count > there_.of(r.stream).bounds.next.value())
      add(expected_, r.stream, r.bytes.size());
    return status();
  });
}

void copy_size::add_page(const proto::backup_page& page,
                         const std::unordered_map<std::uint64_t, std::uint64_t>& ids) {
  CAIRN_CHECK(!page.runs.empty(), "a page of records has no run");
  deducted_bytes_ = sent_.counted;
  for (const proto::saved_run& r : page.runs)
    add(sent_, ids.at(r.stream), r.bytes.size());
  is_counted_ |= sent_.counted != 0;
}

std::uint64_t copy_size::memory_bytes() const {
  namespace cost = proto::cost;
  const copy_contents& all = from_.contents();
  std::uint64_t bytes = traits_.subscription_rows * cost::k_range;
  for (const auto& [id, s] : all.streams) {
    // A stream that has the name already is opened, or will be replaced.
    const destination::stream there = there_.of(id);
    if (there.id == 0) bytes += proto::memory_to_open(s);
    if (there.id == 0 || there.is_ours) bytes += proto::memory_to_finish(s);
    if (const auto* const places = from_.places_of(id))
      bytes += static_cast<std::uint64_t>(places->ranges_size()) * cost::k_range;
  }
  for (const auto& [id, topic] : all.kafka.topics)
    bytes += there_.of(id).id == 0 ? proto::message_bytes(topic) : 0;
  for (const auto& [id, group] : all.kafka.groups) {
    bytes += proto::k_group_overhead_bytes + group.ByteSizeLong() +
             static_cast<std::uint64_t>(group.offsets_size()) * cost::k_commit;
  }
  return bytes;
}

std::uint64_t copy_size::counted_bytes() const {
  return std::max({expected_.counted, sent_.counted, deducted_bytes_}) - deducted_bytes_;
}

std::optional<std::uint64_t> copy_size::bytes_under(std::string_view prefix) const {
  const auto in = [](const auto& bytes, std::uint64_t id) {
    return bytes.contains(id) ? bytes.at(id) : 0;
  };
  std::optional<std::uint64_t> sum;
  for (const auto& [id, s] : from_.contents().streams) {
    if (!prefix_selects(prefix, s.name)) continue;
    const std::uint64_t freed = in(traits_.replaced_bytes, id);
    sum = sum.value_or(0) + std::max({in(expected_.records, id), in(sent_.records, id), freed}) -
          freed;
  }
  return sum;
}

}  // namespace cairn::copying
