// Lists streams, the defaults for new ones, and removals.
#include "actors/state/upkeep/removal_table.hpp"
#include "actors/streams/read/run_search.hpp"

namespace cairn::actors {
namespace {

/// The group that a name belongs to in a list; empty: none.
std::string_view group_in_list(const list_query& query, std::string_view name) {
  const bool groups = query.grouped && name.starts_with(query.prefix);
  return groups ? name.substr(0, name.find('/', query.prefix.size()) + 1) : std::string_view();
}

removal_info describe_removal(const v1::RemovalRow& row, const cluster_settings& settings,
                              std::uint64_t added_to_ids) {
  constexpr std::array<std::string_view, 3> k_kinds{"delete", "trim", "retention"};
  unix_ms until_ms = begun_ms(row) + static_cast<unix_ms>(undo_window_ms(settings));
  if (const auto most_ms = static_cast<unix_ms>(erasure_window_ms(settings)); most_ms != 0)
    until_ms = std::min(until_ms, row.time_ms() + most_ms);
  removal_info info{row.position(), row.time_ms(), until_ms, row.subject(),
                    k_kinds.at(static_cast<std::size_t>(row.kind()))};
  if (row.streams().empty()) return info;
  info.is_undone = row.is_undone();
  info.stream = row.streams(0).name();
  info.stream_id = row.streams(0).id() + added_to_ids;
  info.partitions = static_cast<std::uint64_t>(row.streams_size());
  return info;
}

}  // namespace

status answer_query(const read_source& source, const list_query& query, read_outcome& out) {
  auto& reply = out.reply.emplace<list_reply>();
  run_search lowest(source.disk, out);
  // Stream names never contain 0x01 or 0x7f.
  const std::string_view passed = group_in_list(query, query.after);
  std::string from =
      std::max(query.prefix, passed.empty() ? query.after + '\x01' : std::string(passed) + '\x7f');
  std::string last;
  // The views after the first of a group are wasted, so the steps start small again there.
  for (std::size_t step = search_budget(32);;) {
    std::vector<stream_view> views;
    source.streams.with_state([&](const stream_state& state, const auto& tables) {
      for (auto it = state.streams().lower_bound(std::string_view(from));
           it != state.streams().end(); ++it) {
        if (!(*it)->name.starts_with(query.prefix) || views.size() == step) break;
        views.push_back(view_of(state, **it, tables));
      }
    });
    if (views.empty()) return {};
    step = std::min<std::size_t>(2 * step, search_budget(32));
    for (stream_view& s : views) {
      if (s.info.name < from) continue;
      from = s.info.name + '\x01';
      if (query.shown && !(*query.shown)(s.info.name)) continue;
      if (reply.streams.size() + reply.groups.size() >= query.max_names) {
        reply.resume_after = std::move(last);
        return {};
      }
      if (const auto group = group_in_list(query, s.info.name); !group.empty()) {
        last = reply.groups.emplace_back(group);
        from = last + '\x7f';
        step = 1;
        continue;
      }
      if (auto found = lowest.estimate_lowest(s); !found) return found;
      last = reply.streams.emplace_back(std::move(s.info)).name;
    }
  }
}

status answer_query(const read_source& source, const defaults_query& query, read_outcome& out) {
  auto& reply = out.reply.emplace<list_reply>();
  source.streams.with_state([&](const stream_state& state, const auto&) {
    for (const auto& [prefix, settings] : state.defaults()) {
      if (!prefix.starts_with(query.prefix)) continue;
      reply.streams.emplace_back().name = prefix;
      reply.streams.back().settings = settings;
    }
  });
  return {};
}

status answer_query(const read_source& source, const removals_query& query, read_outcome& out) {
  auto& reply = out.reply.emplace<removals_reply>();
  const cluster_settings settings = source.streams.settings();
  const auto matches = [&](const v1::KeptStream& s) { return s.name().starts_with(query.prefix); };
  const log_jumps jumps = source.streams.jumps();
  // No stored position is above its shown one, so this start misses no row.
  for (std::uint64_t below = query.below;;) {
    std::uint64_t added = 0;
    const auto rows = source.streams.with_state([&](const stream_state& state, const auto&) {
      added = state.breaks().head().added();
      return state.kept().newest_below(below, search_budget(k_look_rows));
    });
    if (rows.empty()) return {};
    below = rows.back().row->position();
    for (const auto& [row, is_held] : rows) {
      if (row->kind() == v1::RemovalRow::GONE ||
          (!query.subject.empty() && row->subject() != query.subject) ||
          (!row->streams().empty() && std::ranges::none_of(row->streams(), matches)))
        continue;
      const std::uint64_t position = jumps.shown(record_offset(row->position())).value();
      if (position >= query.below) continue;
      if (reply.removals.size() >= query.limit && reply.removals.back().position != position) {
        reply.next = reply.removals.back().position;
        return {};
      }
      reply.removals.push_back(describe_removal(*row, settings, added));
      reply.removals.back().is_held = is_held;
      reply.removals.back().position = position;
    }
    if (rows.size() >= k_look_rows && source.disk == disk_use::nothing)
      return error{errc::would_block, {}};
  }
}

}  // namespace cairn::actors
