#include "apps/backup/undo/removal_index.hpp"

namespace cairn::backup {
namespace {

bool is_later_partition(std::string_view name) {
  return first_partition_of(name) != name;
}

}  // namespace

removal_index::member* removal_index::member_for(const std::string& name, std::uint64_t id) {
  const std::string topic(first_partition_of(name));
  if (!choice_.is_prefix && topic != first_partition_of(choice_.name)) return nullptr;
  member& one = topics_[topic][id];
  one.name = name;
  return &one;
}

status removal_index::add_removals(const proto::backup_page& page) {
  const auto saved = proto::attached<v1::SavedRemovals>(page);
  if (!saved) return saved.error();
  for (const auto& [number, given] : saved->rows()) {
    rows_[number] = given;
    if (given.streams().empty() && matches(number)) of_cluster_.push_back(number);
    for (const v1::KeptStream& s : given.streams()) {
      member* const one = member_for(s.name(), s.id());
      if (one == nullptr) continue;
      one->rows.insert(number);
      one->trimmed_to = std::max(one->trimmed_to, s.trimmed_to());
      if (s.trimmed_to() == s.next_offset()) emptied_at_[s.id()].insert(s.next_offset());
      if (given.kind() != v1::RemovalRow::DELETE && given.kind() != v1::RemovalRow::GONE) continue;
      one->deleted_by = number;
      one->gone_to = s.next_offset();
    }
  }
  return {};
}

void removal_index::add_existing(const proto::saved_stream& s) {
  member* const one = mark_of(s).empty() ? member_for(s.name, s.id) : nullptr;
  if (one == nullptr) return;
  one->created_ms = s.created_ms;
  one->gone_to = s.bounds.lowest.value();
}

bool removal_index::has_lost_later(const proto::saved_stream& s) const {
  const auto topic = topics_.find(std::string(first_partition_of(s.name)));
  return topic != topics_.end() && topic->second.contains(s.id) &&
         topic->second.at(s.id).gone_to > s.bounds.next.value();
}

std::uint64_t removal_index::member::row_from(std::uint64_t number) const {
  const auto own = rows.lower_bound(number);
  return own == rows.end() ? 0 : *own;
}

const removal_index::members& removal_index::topic_of(const proto::saved_stream& s) const {
  return topics_.at(std::string(first_partition_of(s.name)));
}

std::optional<std::uint64_t> removal_index::lowest_now(const proto::saved_stream& s) const {
  const member& own = topic_of(s).at(s.id);
  return own.deleted_by == UINT64_MAX ? std::optional(own.gone_to) : std::nullopt;
}

std::optional<std::uint64_t> removal_index::deletion_before(const proto::saved_stream& s) const {
  std::optional<std::uint64_t> newest;
  for (const auto& [id, one] : topic_of(s)) {
    // A copy keeps the creation time of its original, which is before the deletion.
    if (one.deleted_by != UINT64_MAX && one.gone_to > 0 && matches(one.deleted_by) &&
        row(one.deleted_by).time_ms() <= s.created_ms)
      newest = one.deleted_by;
  }
  return newest;
}

std::vector<std::uint64_t> removal_index::removals_before(const proto::saved_stream& s,
                                                          std::uint64_t number) const {
  auto found = candidates(topic_of(s));
  std::erase_if(found, [&](const auto& one) { return one.first >= number || one.second < s.id; });
  std::vector<std::uint64_t> numbers;
  while (!found.empty())
    numbers.push_back(take_newest(found));
  return numbers;
}

removed_place removal_index::place_of(const proto::saved_stream& s, std::uint64_t number) const {
  return {number, s.id, topic_of(s).at(s.id).row_from(number)};
}

bool removal_index::matches(std::uint64_t number) const {
  const v1::RemovalRow& one = row(number);
  return one.kind() != v1::RemovalRow::GONE && one.time_ms() >= choice_.since_ms &&
         (!choice_.position ||
          jumps_.shown(record_offset(one.position())).value() == *choice_.position);
}

std::map<std::uint64_t, std::uint64_t> removal_index::candidates(const members& topic) const {
  std::map<std::uint64_t, std::uint64_t> found;
  for (const auto& [id, one] : topic) {
    if (is_later_partition(choice_.name) && one.name != choice_.name) continue;
    for (const std::uint64_t number : one.rows) {
      if (matches(number)) found.emplace(number, id);
    }
  }
  // The cluster's retention must not hide the removals of a topic from which it has taken nothing.
  const bool has_own = !found.empty();
  for (const std::uint64_t number : of_cluster_) {
    const auto has_lost = [number](const auto& one) {
      return number < one.second.deleted_by && one.second.gone_to > one.second.trimmed_to;
    };
    if (has_own && std::ranges::none_of(topic, has_lost)) continue;
    for (const auto& [id, one] : topic) {
      if (is_later_partition(choice_.name) && one.name != choice_.name) continue;
      if (number < one.deleted_by && one.created_ms <= row(number).time_ms())
        found.emplace(number, id);
    }
  }
  return found;
}

// A Kafka client trims all partitions with one request, which makes a removal for each.
std::uint64_t removal_index::take_newest(std::map<std::uint64_t, std::uint64_t>& found) const {
  constexpr unix_ms k_request_ms = 1000;
  std::set<std::uint64_t> trimmed;
  for (;;) {
    const auto [number, id] = *found.rbegin();
    found.erase(number);
    trimmed.insert(id);
    if (found.empty() || row(number).kind() != v1::RemovalRow::TRIM) return number;
    const v1::RemovalRow& before = row(found.rbegin()->first);
    if (before.kind() != v1::RemovalRow::TRIM || trimmed.contains(found.rbegin()->second) ||
        before.time_ms() + k_request_ms < row(number).time_ms())
      return number;
  }
}

std::vector<removed_place> removal_index::choose(undo_plan& plan) const {
  std::vector<removed_place> places;
  plan.prefix = choice_.name;
  for (const auto& [name, topic] : topics_) {
    auto found = candidates(topic);
    if (passed_.contains(name)) found.erase(found.lower_bound(passed_.at(name)), found.end());
    if (found.empty()) continue;
    if (passed_.contains(name)) plan.passed_over.insert(name);

    // A generation is a first partition, and the others with the next ids.
    const auto chosen = topic.find(found.rbegin()->second);
    auto first = chosen;
    while (first != topic.begin() && is_later_partition(first->second.name))
      --first;
    const auto others =
        std::erase_if(found, [&](const auto& one) { return one.second < first->first; });
    const std::uint64_t number = take_newest(found);
    if (others > 0 || !found.empty()) plan.removed_before.insert(name);
    const bool is_alone =
        is_later_partition(choice_.name) && row(number).kind() != v1::RemovalRow::DELETE;
    if (!is_alone) plan.prefix = first_partition_of(choice_.name);
    for (auto it = first; it != topic.end() && (it == first || it->second.name != name); ++it) {
      if (is_alone && it != chosen) continue;
      // If the cluster's retention is undone in place of a deletion, the stream keeps the trims and
      // settings that it had when it was deleted.
      const std::uint64_t last = it->second.deleted_by;
      const bool is_for_deletion = passed_.contains(name) && row(number).streams().empty() &&
                                   last != UINT64_MAX && number < last &&
                                   row(last).kind() == v1::RemovalRow::DELETE;
      places.push_back({number, it->first, is_for_deletion ? last : it->second.row_from(number)});
    }
  }
  return places;
}

}  // namespace cairn::backup
