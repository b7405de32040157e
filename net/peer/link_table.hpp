#pragma once
// Decides which connection becomes the link if there are several. Pure: no sockets or clocks.
//
// If two nodes dial each other at the same time, the dial of the node with the smaller id wins.
// Both decide this without further messages: the node with the smaller id refuses the other's
// hello, and the other one gives up its own dial.
//
// A node does not dial while it has a link. So a hello from a linked process means that it has lost
// the link, and the new connection replaces the old one. Exception: within `settle` after the link
// was created the hello is refused, because it may have been sent before. Whether another
// process may take the link is for newcomer_table to say.

#include "net/peer/hello.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace cairn::net {

class link_table {
public:
  using time_point = std::chrono::steady_clock::time_point;

  struct link {
    std::uint64_t session = 0;
    std::uint64_t incarnation = 0;
    std::string data_id;
    time_point since;
    std::string address{};  ///< that the process advertises
  };

  /// How to react to the first hello of a session.
  struct decision {
    peer_refusal refuse = peer_refusal::none;
    bool give_up_dial = false;  ///< end our own dial to that node
  };

  link_table(std::string self, std::chrono::milliseconds settle)
      : self_(std::move(self)), settle_(settle) {}

  [[nodiscard]] decision judge(const peer_hello& hello, time_point now) const;

  /// True if our dial to `node` may become the link. False: a session started by `node` takes
  /// precedence, which can only happen when dialling an address without a known node.
  [[nodiscard]] bool dial_goes_first(const std::string& node) const;

  /// Our dial has sent its hello to `node`, or has ended.
  void dial_begins(const std::string& node) { dialling_.insert(node); }
  void dial_ends(const std::string& node) { dialling_.erase(node); }
  /// `node` has started a session that is not complete yet, or that session has ended.
  void session_begins(const std::string& node, std::uint64_t session) { sessions_[node] = session; }
  void session_ends(const std::string& node, std::uint64_t session);

  void linked(const std::string& node, link made) { links_[node] = std::move(made); }
  /// False: this is no longer the current link to `node`.
  bool lost(const std::string& node, std::uint64_t session);
  [[nodiscard]] const link* find(const std::string& node) const;
  /// True if `node` is linked or has started a session.
  [[nodiscard]] bool busy(const std::string& node) const {
    return links_.count(node) != 0 || sessions_.count(node) != 0;
  }

private:
  std::string self_;
  std::chrono::milliseconds settle_;
  std::set<std::string> dialling_;
  std::map<std::string, std::uint64_t> sessions_;
  std::map<std::string, link> links_;
};

}  // namespace cairn::net
