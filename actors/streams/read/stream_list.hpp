// The list of streams in a catalog: what a restore needs besides the packs, which have only ids.
// Appends and the passing of time do not change it, so it is seldom stored again. See
// docs/internals/formats/backup.md.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "proto/backup_page.hpp"

namespace cairn::actors {

/// Cheap. Changes whenever the list may have. Comparable only while the node keeps this state: not
/// after a restart or a copy.
[[nodiscard]] std::uint64_t stream_list_version(const stream_state& state);

/// Passes on the list in parts, at least one. It has each stream that exists from the call until
/// the return. Does no I/O, and locks the state for each part, but not during `take`. Any thread.
void encode_stream_list(const applied_streams& streams,
                        const std::function<void(std::string_view)>& take);

/// A v1::JournalCut for packs that end at `end`. Call it after their list is made; `listed_from` is
/// the applied position before that. Any thread.
[[nodiscard]] std::string encode_cut(const applied_streams& streams, std::uint64_t end,
                                     std::uint64_t listed_from);

struct stream_list_part {
  /// A stream's next offset is its lowest, unless it is closed.
  proto::backup_page page;
  /// One for each stream of the page: from trims and earlier settings, not from its retention.
  std::vector<storage::run_floor> floors{};
};

/// Ends with the first error of `take`. Pages point into `bytes`. Does not check names. corruption;
/// unsupported: a newer format.
[[nodiscard]] status decode_stream_list(std::string_view bytes,
                                        const std::function<status(stream_list_part&)>& take);

/// Adds the stream's mark to the page, if it may have gaps.
void save_mark(const stream_state& state, std::uint64_t stream_id, proto::backup_page& to);

}  // namespace cairn::actors
