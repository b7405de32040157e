#pragma once
// Live node events as server-sent events (docs/reference/diagnostics.md), from one node or merged
// from all members.
//
// Fetches one page of events per node, and the next only after the client has read it. A slow
// client costs one page per node here, and nothing on the other nodes. A `gap` event reports events
// that a node has dropped meanwhile.

#include "net/http/exchange.hpp"
#include "net/service/catalog.hpp"
#include "proto/cairn/v1/inspect.pb.h"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

/// A position in one node's events. Ids are valid until that node restarts.
struct event_position {
  std::uint64_t boot = 0;
  std::uint64_t id = 0;
};
/// By node id.
using event_positions = std::map<std::string, event_position>;

inline constexpr std::size_t k_positions_max = 128;

/// Parses `n1:1f.7,n2:2a.3`: node, boot id in hex, event id. nullopt if `text` is malformed or
/// names more than k_positions_max nodes.
[[nodiscard]] std::optional<event_positions> parse_positions(std::string_view text);
[[nodiscard]] std::string to_text(const event_positions& positions);

/// The values of ?kind=, ?after= and Last-Event-ID.
struct event_filter {
  std::set<std::string, std::less<>> kinds;  ///< empty: all
  event_positions after;
  std::uint32_t samples = 0;  ///< if not 0, also send samples, starting with this many per node

  [[nodiscard]] bool takes(const v1::Event& event) const {
    return kinds.empty() || kinds.contains(event.kind());
  }
};

/// One event as a JSON object.
void append_event(std::string& out, const std::string& node, std::uint64_t boot,
                  const v1::Event& event);

/// One sample as a JSON object.
void append_sample(std::string& out, const std::string& node, const v1::Sample& sample);

class node_event_stream final : public body_stream {
public:
  /// Follows the node that x.parameters names, or all members.
  node_event_stream(exchange& x, event_filter filter);
  node_event_stream(const node_event_stream&) = delete;
  node_event_stream& operator=(const node_event_stream&) = delete;

  /// Sends the head only after the node's first answer, so that an invalid request gets a problem
  /// document. overloaded: too many event streams.
  void start();

  void resume(exchange& x) override;
  void drain(exchange& x) override;
  [[nodiscard]] bool is_waiting() const override;

private:
  struct source {
    bool pending = false;  // a question is open
    std::uint64_t last_sample = 0;
    bool met = false;   // has answered at least once
    bool away = false;  // its last request failed; retried in the next round
  };

  void ask_members();
  void on_members(const outcome<inspect_answer>& got);
  void ask(const std::string& node);
  void ask_who_is_away();
  void on_page(const std::string& node, const outcome<inspect_answer>& got);
  void take_page(const std::string& node, const v1::EventList& page);
  void on_failure(const std::string& node, const failure& why);
  void begin();
  void gap(const std::string& node, const v1::EventList& page, bool restarted);
  void put_event(std::string_view kind, std::string_view json);

  exchange& x_;
  inquiry open_;
  client_limit::claim place_;
  event_filter filter_;
  event_positions at_;
  std::map<std::string, source> sources_;
  bool members_pending_ = false;
  steady_time last_put_{};
  std::string text_;
};

}  // namespace cairn::net
