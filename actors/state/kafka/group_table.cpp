#include "actors/state/kafka/group_table.hpp"

#include "actors/state/rows/row_owners.hpp"

namespace cairn::actors {
namespace {

std::uint64_t counted_bytes_of(const group_table::group& g) {
  return proto::k_group_overhead_bytes + g.generation_bytes + g.text_bytes;
}

}  // namespace

const group_table::group* group_table::find(std::string_view id) const {
  const auto found = groups_.find(id);
  return found == groups_.end() ? nullptr : &found->second;
}

const v1::CommitRow* group_table::commit_of(std::uint64_t cursor) const {
  const auto found = commits_.find(cursor);
  return found == commits_.end() ? nullptr : &found->second;
}

void group_table::count_in(const group& g) {
  bytes_ += counted_bytes_of(g);
  shares_.add(g.row.owner(), counted_bytes_of(g));
  if (g.is_empty() && g.pending.empty()) idle_.emplace(g.row.used_ms(), g.number);
}

void group_table::count_out(const group& g) {
  bytes_ -= counted_bytes_of(g);
  shares_.remove(g.row.owner(), counted_bytes_of(g));
  idle_.erase({g.row.used_ms(), g.number});
}

template <class Change>
void group_table::change(std::uint64_t number, Change how) {
  group& g = *by_number_.at(number);
  count_out(g);
  how(g);
  count_in(g);
  changed_groups_.insert(number);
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
  const auto [found, added] = groups_.try_emplace(id);
  group& g = found->second;
  if (added) {
    g.number = position;
    g.row.set_id(id);
    g.row.set_owner(who);
    by_number_[position] = &g;
    count_in(g);
  }
  change(g.number, [&](group& used) { used.row.set_used_ms(now_ms); });
  return g;
}

void group_table::set_generation(const group& of, const v1::Generation& generation) {
  change(of.number, [&](group& g) {
    // An assignment would keep the memory of former members.
    v1::Generation(generation).Swap(g.row.mutable_generation());
    g.generation_bytes = generation.ByteSizeLong();
  });
}

void group_table::set_commit(const group& of, std::uint64_t cursor, std::uint64_t stream_id,
                             const std::string& text) {
  const auto [found, added] = commits_.try_emplace(cursor);
  v1::CommitRow& commit = found->second;
  if (!added && commit.text() == text) return;
  CAIRN_CHECK(added || commit.group() == of.number, "cursor {} is in two groups", cursor);
  change(of.number, [&](group& g) {
    g.text_bytes += text.size() - commit.text().size();
    g.cursors.insert(cursor);
  });
  commit.set_group(of.number);
  commit.set_stream_id(stream_id);
  std::string(text).swap(*commit.mutable_text());  // frees a longer one
  changed_commits_.insert(cursor);
}

void group_table::count_pending(const std::string& id, std::uint64_t stream_id,
                                std::size_t text_bytes, bool in) {
  group& g = groups_.at(id);
  count_out(g);
  g.text_bytes = in ? g.text_bytes + text_bytes : g.text_bytes - text_bytes;
  if ((in ? ++g.pending[stream_id] : --g.pending.at(stream_id)) == 0) g.pending.erase(stream_id);
  count_in(g);
}

void group_table::cursor_moved(std::uint64_t cursor, unix_ms now_ms) {
  if (const v1::CommitRow* const commit = commit_of(cursor))
    change(commit->group(), [&](group& g) { g.row.set_used_ms(now_ms); });
}

void group_table::cursor_removed(std::uint64_t cursor) {
  const auto gone = commits_.extract(cursor);
  if (gone.empty()) return;
  change(gone.mapped().group(), [&](group& g) {
    g.text_bytes -= gone.mapped().text().size();
    g.cursors.erase(cursor);
  });
  changed_commits_.insert(cursor);
}

void group_table::remove(const group& of) {
  CAIRN_CHECK(of.cursors.empty() && of.pending.empty(), "group {} is removed before its offsets",
              of.number);
  count_out(of);
  changed_groups_.insert(of.number);
  by_number_.erase(of.number);
  groups_.erase(groups_.find(of.row.id()));
}

std::vector<std::string> group_table::take_expired(const expiry_time& now) {
  constexpr std::size_t k_at_once = 500;
  constexpr unix_ms k_again_ms = 5000;
  std::vector<std::string> commands;
  if (std::abs(now.settled_ms - looked_ms_) < k_again_ms) return commands;
  looked_ms_ = now.settled_ms;
  for (const auto& [used_ms, number] : idle_) {
    const bool is_due = now.settled_at(used_ms) + proto::k_group_idle_ms <= now.settled_ms;
    if (!is_due || commands.size() == k_at_once) break;
    v1::KafkaCommand c;
    c.mutable_remove_group()->set_group(by_number_.at(number)->row.id());
    c.mutable_remove_group()->set_used_ms(used_ms);
    commands.push_back(c.SerializeAsString());
  }
  return commands;
}

void group_table::mark_all_changed() {
  changed_groups_.clear();
  changed_commits_.clear();
  group_sweep_.start();
  commit_sweep_.start();
}

void group_table::take_slice(state_rows& to) {
  const auto put_group = [&](std::uint64_t number) {
    if (const auto found = by_number_.find(number); found != by_number_.end()) {
      to.add(row_subkind::group, number, found->second->row.SerializeAsString());
    } else {
      to.add(row_subkind::group, number, std::nullopt);
    }
  };
  const auto put_commit = [&](std::uint64_t cursor) {
    if (const v1::CommitRow* const commit = commit_of(cursor)) {
      to.add(row_subkind::commit, cursor, commit->SerializeAsString());
    } else {
      to.add(row_subkind::commit, cursor, std::nullopt);
    }
  };
  take_changed(changed_groups_, to, put_group);
  take_changed(changed_commits_, to, put_commit);
  group_sweep_.take(by_number_, to, [&](const auto& known) { put_group(known.first); });
  commit_sweep_.take(commits_, to, [&](const auto& known) { put_commit(known.first); });
}

bool group_table::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                          varint_reader& from) {
  if (subkind == row_subkind::commit) {
    if (!commits_[number].ParseFromString(body)) from.fail();
    return true;
  }
  if (subkind != row_subkind::group) return false;
  group g{number, {}};
  if (!g.row.ParseFromString(body) || !proto::is_group_id(g.row.id()) || g.row.used_ms() < 0 ||
      g.row.used_ms() > unix_ms{k_setting_max} || groups_.contains(g.row.id()) ||
      by_number_.contains(number)) {
    from.fail();
    return true;
  }
  g.generation_bytes = g.row.generation().ByteSizeLong();
  std::string id = g.row.id();
  by_number_[number] = &groups_.emplace(std::move(id), std::move(g)).first->second;
  return true;
}

void group_table::finish_restore(
    const std::function<bool(const group&, const v1::CommitRow&, std::uint64_t)>& has_cursor) {
  std::erase_if(commits_, [&](const auto& known) {
    const auto& [cursor, commit] = known;
    const auto found = by_number_.find(commit.group());
    if (found == by_number_.end() || !has_cursor(*found->second, commit, cursor)) return true;
    found->second->cursors.insert(cursor);
    found->second->text_bytes += commit.text().size();
    return false;
  });
  for (const auto& [id, g] : groups_)
    count_in(g);
}

}  // namespace cairn::actors
