// How subscriptions, cursors on the log and topics travel in the pages of a backup. Thread-safe.
// See docs/internals/formats/backup.md.
#pragma once

#include "proto/backup_page.hpp"
#include "proto/subscriptions.hpp"

namespace cairn::proto {

/// Places in the list of consumers. Each answer names the next place.
inline constexpr std::string_view k_consumers_start = "start";
inline constexpr std::string_view k_consumers_without_ranges = "names";
/// Asks for a v1::SavedCluster instead.
inline constexpr std::string_view k_consumers_cluster = "cluster";

/// One restore command has no more ranges, so that applying it is quick.
inline constexpr int k_import_ranges_max = 2048;

/// A subscription passes over so many copies of undos at a time, and gets all records of others.
inline constexpr std::size_t k_passed_copies_max = 10'000;

/// Adds a message to the only run of a page without records. Releases without consumers ignore
/// that.
inline void attach(backup_page& to, const google::protobuf::MessageLite& message) {
  std::string bytes(to.runs.empty() ? "" : to.runs[0].bytes.text());
  message.AppendToString(&bytes);
  to.runs.assign(1, {.bytes = shared_bytes::from(std::move(bytes))});
}

[[nodiscard]] inline bool has_attachment(const backup_page& page) {
  return page.runs.size() == 1 && page.runs[0].count == 0 && page.runs[0].stream == 0;
}

/// corruption: the page has no such message.
template <class Message>
[[nodiscard]] result<Message> attached(const backup_page& page) {
  Message message;
  if (!has_attachment(page) || !message.ParseFromString(std::string(page.runs[0].bytes.text())))
    return error{errc::corruption, "malformed consumers or topics in a page of a backup"};
  return message;
}

}  // namespace cairn::proto
