#include "actors/streams/read/awaited_restore.hpp"

#include "actors/state/streams/selected_streams.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// Applying waits during a search, so each one looks at no more streams than this.
constexpr std::size_t k_restore_search_streams = 4096;

/// Empty: the stream is missing or finished.
std::string_view mark_of(const stream_state& state, const stream_row* s) {
  return s == nullptr ? std::string_view() : state.tables().cursors.marks().of(s->id);
}

/// The mark of a restore ends in a checksum, as in "_restore/00f3a9c4d1e07b52". The marks of undos,
/// merges and imports have a word there.
bool is_filled_by_restore(const stream_state& state, const stream_row* s) {
  const std::string_view mark = mark_of(state, s);
  return !mark.empty() && mark.find_first_not_of("0123456789abcdef",
                                                 proto::k_restore_mark.size()) == std::string::npos;
}

bool has_unfinished_restore(const stream_state& state, const consumer_page::filter* readable) {
  const auto counts = [&](const stream_row* s) {
    return is_filled_by_restore(state, s) && (readable == nullptr || (*readable)(s->name, false));
  };
  const mark_table& marks = state.tables().cursors.marks();
  auto id = marks.first_from(0);
  for (std::size_t i = 0; i < k_restore_search_streams && id; ++i, id = marks.first_from(*id + 1)) {
    if (counts(state.find(*id))) return true;
  }
  return false;
}

/// If the prefix has too many streams to look at, any unfinished restore counts.
bool selects_restored_stream(const stream_state& state, std::string_view prefix) {
  std::size_t seen = 0;
  bool found = false;
  const bool saw_all = visit_selected(state, prefix, {}, [&](const stream_row& s) {
    found = is_filled_by_restore(state, &s);
    return !found && ++seen < k_restore_search_streams;
  });
  return found || (!saw_all && has_unfinished_restore(state, nullptr));
}

/// With --replace, clients get their tokens back before the restore has created its streams. It
/// needs an unused cluster, so it counts as abandoned if the cluster is used and no stream has a
/// mark. Use alone proves nothing: thousands of streams take several commands to create, and the
/// first may bring a trimmed stream or a gap in the ids.
bool awaits_replacement(const stream_state& state) {
  const stream_table& streams = state.tables().streams;
  if (state.breaks().awaits_streams())
    return !state.breaks().is_used() || has_unfinished_restore(state, nullptr);
  // Below cluster version 19, a break with --keep-ids does not say which streams will come.
  return state.breaks().head().mark().starts_with(proto::k_restore_mark) && !streams.is_used();
}

error awaited_consumer(const error& missing) {
  return {errc::unavailable,
          fmt::format("{} yet, but an unfinished restore may bring it back; try again when that "
                      "has finished. 'cairn doctor' lists the streams that are being restored",
                      missing.detail)};
}

}  // namespace

status check_cursors_restored(const stream_state& state, std::string_view stream) {
  if (!awaits_replacement(state) && !is_filled_by_restore(state, state.find(stream))) return {};
  return error{errc::unavailable, fmt::format("stream '{}' is being restored", stream)};
}

bool awaits_purged_offset(const stream_state& state, const stream_row& s) {
  const std::string_view mark = mark_of(state, &s);
  return !mark.empty() && !mark.starts_with(proto::k_import_mark);
}

status check_new_consumer(const stream_state& state, const v1::ConsumerCommand& c) {
  const bool awaits_streams = awaits_replacement(state);
  if (c.has_create() && state.subscriptions().find({c.name()}) == nullptr) {
    const v1::SubscriptionSettings& wanted = c.create().settings();
    if (awaits_streams ||
        (wanted.has_prefix() ? selects_restored_stream(state, wanted.prefix())
                             : is_filled_by_restore(state, state.find(wanted.stream()))))
      return awaited_consumer(missing_subscription({c.name()}));
  }
  if (c.cursor().has_change() && !c.cursor().restores() &&
      !state.log_cursors().all().contains(c.name()) &&
      (awaits_streams || selects_restored_stream(state, c.cursor().change().prefix())))
    return awaited_consumer(missing_log_cursor(c.name()));
  return {};
}

error missing_or_awaited(const stream_state& state, error missing,
                         const consumer_page::filter* readable) {
  if (awaits_replacement(state) || has_unfinished_restore(state, readable))
    return awaited_consumer(missing);
  return missing;
}

}  // namespace cairn::actors
