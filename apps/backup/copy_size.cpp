#include "apps/backup/copy_size.hpp"

#include "proto/topic_policy.hpp"
#include "proto/topics.hpp"

namespace cairn::backup {

// Each run, and each piece of a large one, has a header and a row in a run table.
std::uint64_t bytes_on_disk(std::uint64_t record_bytes, std::uint64_t runs) {
  return record_bytes + record_bytes / 256 + 64 * runs;
}

bool is_spared_copy(const stream_settings& settings, const v1::TopicRow* topic) {
  return (topic != nullptr && proto::is_compact_only(*topic)) ||
         (settings.compact != 0 && !proto::has_policy(topic, "delete"));
}

copy_size::copy_size(const restore_plan& plan, const run_source& from, const pacer& pace,
                     by_stream copied_to)
    : plan_(plan), from_(from), pace_(pace), copied_to_(std::move(copied_to)) {
  std::map<std::uint64_t, const v1::TopicRow*> topics;
  for (const auto& [first, ids] : plan.topics) {
    for (const std::uint64_t id : ids)
      topics[id] = &plan.kafka.topics.at(first);
  }
  const std::uint64_t bytes = std::max(plan.source.live_bytes, total_bytes(plan.source.records));
  std::uint64_t runs = 0;
  for (const auto& [id, s] : plan.streams) {
    const std::uint64_t first = std::max(s.bounds.lowest.value(), copied_to_[id]);
    if (first >= s.bounds.next.value()) continue;
    runs = std::min(runs + s.bounds.next.value() - first, bytes);
    record_bytes_[id] = s.bytes;
    if (!is_spared_copy(s.settings, topics[id])) capped_.insert(id);
  }
  is_exact_ = record_bytes_.empty();
  disk_bytes_ = is_exact_ ? 0 : bytes_on_disk(bytes, runs);
  capped_bytes_ = capped_.empty() ? 0 : disk_bytes_;
}

status copy_size::measure() {
  if (std::exchange(is_exact_, true)) return {};
  record_bytes_.clear();
  disk_bytes_ = capped_bytes_ = 0;
  pacer own{pace_.stop, pace_.bytes_per_s};
  return read_planned(from_, plan_, own, [this](const proto::saved_run& r) {
    if (r.offset + r.count <= copied_to_[r.stream]) return status();
    record_bytes_[r.stream] += r.bytes.size();
    disk_bytes_ += bytes_on_disk(r.bytes.size(), 1);
    if (capped_.contains(r.stream)) capped_bytes_ += bytes_on_disk(r.bytes.size(), 1);
    return status();
  });
}

std::uint64_t copy_size::capped_bytes() const {
  std::uint64_t left = capped_bytes_;
  for (const auto& [id, bytes] : plan_.replaced_bytes)
    left -= capped_.contains(id) ? std::min(left, bytes) : 0;
  return left;
}

std::uint64_t copy_size::bytes_under(std::string_view prefix) const {
  std::uint64_t sum = 0;
  for (const auto& [id, bytes] : record_bytes_)
    sum += prefix_selects(prefix, plan_.streams.at(id).name) ? bytes : 0;
  for (const auto& [id, bytes] : plan_.replaced_bytes)
    sum -= prefix_selects(prefix, plan_.streams.at(id).name) ? std::min(sum, bytes) : 0;
  return sum;
}

name_set copy_size::streams() const {
  name_set names;
  for (const auto& [id, s] : plan_.streams)
    names.insert(s.name);
  return names;
}

cluster_access copy_size::deducting(const cluster_access& cluster, const by_stream& ids,
                                    std::function<status(const copy_size&)> check) {
  std::set<std::uint64_t> capped;
  for (const auto& [id, copy_id] : ids) {
    if (capped_.contains(id)) capped.insert(copy_id);
  }
  cluster_access wrapped = cluster;
  wrapped.write = [this, &cluster, capped = std::move(capped),
                   check = std::move(check)](std::string_view body) -> status {
    if (auto fits = check(*this); !fits) return fits;
    const auto page = proto::decode_page({nullptr, as_byte_span(body)});
    if (!page) return page.error();
    for (const proto::saved_run& r : page->runs) {
      const std::uint64_t bytes = bytes_on_disk(r.bytes.size(), 1);
      disk_bytes_ -= std::min(disk_bytes_, bytes);
      if (capped.contains(r.stream)) capped_bytes_ -= std::min(capped_bytes_, bytes);
    }
    return cluster.write(body);
  };
  return wrapped;
}

}  // namespace cairn::backup
