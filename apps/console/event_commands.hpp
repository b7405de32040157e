#pragma once
// Shared by `events` and `events --follow`.

#include "apps/console/asker.hpp"
#include "apps/console/commands.hpp"
#include "apps/session/screen.hpp"
#include "proto/event_words.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::console {

struct located_event {
  std::string node;
  v1::Event event;
};

/// Reads new events of the nodes since the previous call. Also detects restarts and lost events.
class event_reader {
public:
  /// `node` empty: all members. `kinds`: names from k_event_kinds, separated by commas; empty: all.
  event_reader(std::string node, std::string_view kinds);

  /// Sorted by time. Fails if no node answers. invalid_argument: unknown kind.
  [[nodiscard]] result<std::vector<located_event>> read(asker& ask);
  /// From now on routine events about segments are only counted.
  void leave_out_segments() { without_segments_ = true; }
  [[nodiscard]] std::uint64_t left_out() const { return left_out_; }
  /// Number of events that were overwritten before they could be read.
  [[nodiscard]] std::uint64_t lost() const { return lost_; }
  /// Nodes without an answer to the latest call, and why.
  [[nodiscard]] const std::vector<reply>& silent() const { return silent_; }

private:
  struct cursor {
    std::uint64_t boot = 0;
    std::uint64_t after = 0;
  };
  void read_pages(asker& ask, std::vector<asker::member> whom, std::vector<located_event>& into);
  /// @returns true if this node may have more events.
  bool take(cursor& at, reply one, std::vector<located_event>& into);

  std::string node_;
  std::set<std::string, std::less<>> kinds_;  // empty: all
  std::map<std::string, cursor> cursors_;
  std::vector<reply> silent_;
  std::uint64_t lost_ = 0;
  std::uint64_t left_out_ = 0;
  bool without_segments_ = false;
};

/// Applies the options of `events`.
[[nodiscard]] event_reader reader_of(const arguments& given);

/// "07:01:02.123  n2  leader  n2 leads default in term 3", wrapped.
[[nodiscard]] std::string event_line(const located_event& one, const screen& on);
[[nodiscard]] boost::json::object event_json(const located_event& one);

}  // namespace cairn::console
