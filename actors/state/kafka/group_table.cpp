#include "actors/state/kafka/group_table.hpp"

#include "actors/state/rows/row_owners.hpp"

namespace cairn::actors {
namespace {

std::uint64_t counted_bytes_of(const group_table::group& g) {
  return proto::k_group_overhead_bytes + g.generation_bytes + g.text_bytes;
}

}  // namespace

const group_table::group* group_table::find(std::string_view id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

const v1::CommitRow* group_table::commit_of(std::uint64_t stream_id,
                                            std::string_view cursor) const {
  const auto* const found = cursors_.find(stream_id, cursor);
  return found == nullptr ? nullptr : commit_of(found->row);
}

status group_table::check_plain_cursor(const stream_row& of, std::string_view name) const {
  if (commit_of(of.id, name) == nullptr) return {};
  return error{errc::forbidden, fmt::format("cursor '{}' is the offset of a Kafka group", name)};
}

void group_table::count_in(const group& g) {
  bytes_ += counted_bytes_of(g);
  expelled_count_ += static_cast<std::uint64_t>(g.row.expelled_size());
  shares_.add(g.row.owner(), counted_bytes_of(g));
  if (g.is_empty() && g.pending.empty()) idle_.emplace(g.row.used_ms(), g.number);
}

void group_table::count_out(const group& g) {
  bytes_ -= counted_bytes_of(g);
  expelled_count_ -= static_cast<std::uint64_t>(g.row.expelled_size());
  shares_.remove(g.row.owner(), counted_bytes_of(g));
  idle_.erase({g.row.used_ms(), g.number});
}

template <class Change>
void group_table::change(std::uint64_t number, Change how) {
  group& g = groups_.edit(number);
  count_out(g);
  how(g);
  count_in(g);
}

std::optional<append_outcome> group_table::refuse(std::string_view id, subject_id who,
                                                  std::uint64_t bytes) const {
  const group* const known = find(id);
  if (known == nullptr) bytes += proto::k_group_overhead_bytes;
  if (bytes_ + bytes > proto::k_groups_bytes_max) {
    return append_outcome{
        .code = errc::limit_reached,
        .detail = fmt::format(
            "consumer groups have reached their limit of {} bytes; delete unused groups",
            proto::k_groups_bytes_max)};
  }
  return over_share(shares_, known == nullptr ? who : known->row.owner(), bytes, bytes_,
                    proto::k_groups_bytes_max);
}

const group_table::group& group_table::use(const std::string& id, subject_id who,
                                           std::uint64_t position, unix_ms now_ms) {
  const group* known = find(id);
  if (known == nullptr) {
    CAIRN_CHECK(!groups_.contains(position), "the command at {} creates two groups", position);
    group& g = groups_.edit_or_add(position);
    g.number = position;
    g.row.set_id(id);
    g.row.set_owner(who);
    known = by_id_[g.row.id()] = &g;
    count_in(g);
  }
  change(known->number, [&](group& used) { used.row.set_used_ms(now_ms); });
  return *known;
}

void group_table::set_generation(const group& of, const v1::Generation& generation) {
  change(of.number, [&](group& g) {
    // An assignment would keep the memory of former members.
    v1::Generation(generation).Swap(g.row.mutable_generation());
    g.generation_bytes = generation.ByteSizeLong();
    if (g.row.expelled().empty()) return;
    google::protobuf::RepeatedPtrField<std::string> left;
    for (const v1::GroupMember& member : generation.members()) {
      if (std::ranges::binary_search(g.row.expelled(), member.id())) *left.Add() = member.id();
    }
    std::sort(left.begin(), left.end());
    left.Swap(g.row.mutable_expelled());
  });
}

void group_table::expel_members(const group& of) {
  change(of.number, [](group& g) {
    g.row.clear_expelled();
    for (const v1::GroupMember& member : g.row.generation().members())
      g.row.add_expelled(member.id());
    std::sort(g.row.mutable_expelled()->begin(), g.row.mutable_expelled()->end());
  });
}

void group_table::set_commit(const group& of, std::uint64_t cursor, std::uint64_t stream_id,
                             const std::string& text, std::int64_t negative_offset) {
  CAIRN_CHECK(negative_offset <= 0, "offset {} is not negative", negative_offset);
  const v1::CommitRow* const before = commit_of(cursor);
  if (before != nullptr && before->text() == text && before->negative_offset() == negative_offset)
    return;
  v1::CommitRow& commit = commits_.edit_or_add(cursor);
  CAIRN_CHECK(before == nullptr || commit.group() == of.number, "cursor {} is in two groups",
              cursor);
  change(of.number, [&](group& g) {
    g.text_bytes += text.size() - commit.text().size();
    g.cursors.insert(cursor);
  });
  commit.set_group(of.number);
  commit.set_stream_id(stream_id);
  commit.set_negative_offset(negative_offset);
  std::string(text).swap(*commit.mutable_text());  // frees a longer one
}

void group_table::count_pending(const std::string& id, std::uint64_t stream_id,
                                std::size_t text_bytes, bool in) {
  const group& g = *by_id_.at(id);
  count_out(g);
  g.text_bytes = in ? g.text_bytes + text_bytes : g.text_bytes - text_bytes;
  if ((in ? ++g.pending[stream_id] : --g.pending.at(stream_id)) == 0) g.pending.erase(stream_id);
  count_in(g);
}

void group_table::cursor_moved(std::uint64_t cursor, unix_ms now_ms) {
  const v1::CommitRow* const commit = commit_of(cursor);
  if (commit == nullptr) return;
  change(commit->group(), [&](group& g) { g.row.set_used_ms(now_ms); });
  if (commit->negative_offset() != 0) commits_.edit(cursor).clear_negative_offset();
}

void group_table::cursor_removed(std::uint64_t cursor) {
  const auto gone = commits_.erase(cursor);
  if (!gone) return;
  change(gone->group(), [&](group& g) {
    g.text_bytes -= gone->text().size();
    g.cursors.erase(cursor);
  });
}

void group_table::remove(const group& of) {
  CAIRN_CHECK(of.cursors.empty() && of.pending.empty(), "group {} is removed before its offsets",
              of.number);
  count_out(of);
  by_id_.erase(of.row.id());
  groups_.erase(of.number);
}

void group_table::take_due(due_commands& to) {
  constexpr std::size_t k_at_once = 500;
  constexpr unix_ms k_again_ms = 5000;
  const expiry_time& now = to.now;
  const std::size_t most = to.writes.size() + k_at_once;
  if (std::abs(now.settled_ms - looked_ms_) < k_again_ms) return;
  looked_ms_ = now.settled_ms;
  for (const auto& [used_ms, number] : idle_) {
    const bool is_due = now.settled_at(used_ms) + proto::k_group_idle_ms <= now.settled_ms;
    if (!is_due || to.writes.size() == most) break;
    v1::KafkaCommand c;
    c.mutable_remove_group()->set_group(groups_.at(number).row.id());
    c.mutable_remove_group()->set_used_ms(used_ms);
    to.add({.what = proto::op::kafka{c.SerializeAsString()}});
  }
}

std::string group_table::format::save(const group& g) {
  return g.row.SerializeAsString();
}

bool group_table::format::load(std::uint64_t number, std::string_view body, group& g) {
  if (!parse_row(body, g.row)) return false;
  g.number = number;
  g.generation_bytes = g.row.generation().ByteSizeLong();
  return proto::is_group_id(g.row.id()) && g.row.used_ms() >= 0 &&
         g.row.used_ms() <= unix_ms{k_setting_max};
}

status group_table::finish_restore() {
  groups_.adopt_or_drop("groups", [this](std::uint64_t position, const group&) {
    return position < streams_.applied().next_position.value();
  });
  commits_.adopt_or_drop("offsets of groups", [this](std::uint64_t row, const auto& commit) {
    const group* const g = groups_.find(commit.group());
    if (g == nullptr || commit.negative_offset() > 0) return false;
    const auto* const cursor =
        cursors_.find(commit.stream_id(), proto::cursor_of_group(g->row.id()));
    if (cursor == nullptr || cursor->row != row) return false;
    g->cursors.insert(row);
    g->text_bytes += commit.text().size();
    return true;
  });
  for (const auto& [number, g] : groups_.all()) {
    if (!by_id_.emplace(g.row.id(), &g).second)
      return error{errc::corruption, "two groups have the same id"};
    count_in(g);
  }
  return {};
}

}  // namespace cairn::actors
