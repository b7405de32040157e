#pragma once
// Metrics of the peer links.

#include "actors/wire/peer_envelope.hpp"
#include "net/metric_family.hpp"

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::apps {

/// Why an envelope was dropped.
enum class peer_drop : std::uint8_t { no_link, no_room, too_large, no_receiver, unknown_kind };

/// Thread-safe. Does nothing without a registry.
class peer_hub_metrics {
public:
  explicit peer_hub_metrics(prometheus::Registry* registry) {
    if (registry == nullptr) return;
    links_ = &net::family<prometheus::Gauge>(*registry, "cairn_peer_links",
                                             "Nodes with a link to this one")
                  .Add({});
    observers_ = &net::family<prometheus::Gauge>(*registry, "cairn_peer_observers",
                                                 "Linked consoles and other observers")
                      .Add({});
    auto& cut = net::family<prometheus::Counter>(
        *registry, "cairn_peer_cut_total",
        "Links cut because the peer sent invalid data, by the peer's role");
    cut_ = {&cut.Add({{"role", "node"}}), &cut.Add({{"role", "observer"}})};
    auto& sent =
        net::family<prometheus::Counter>(*registry, "cairn_peer_sent_bytes_total",
                                         "Bytes of envelopes sent, before compression, by lane");
    sent_ = {&sent.Add({{"lane", "control"}}), &sent.Add({{"lane", "bulk"}})};
    saved_ =
        &net::family<prometheus::Counter>(*registry, "cairn_peer_saved_bytes_total",
                                          "Bytes that compression has taken off sent envelopes")
             .Add({});
    auto& dropped = net::family<prometheus::Counter>(*registry, "cairn_peer_dropped_total",
                                                     "Dropped envelopes, by reason");
    constexpr std::array names{"no-link", "no-room", "too-large", "no-receiver", "unknown-kind"};
    for (std::size_t i = 0; i < names.size(); ++i)
      dropped_.at(i) = &dropped.Add({{"reason", names.at(i)}});
    refused_ = &net::family<prometheus::Counter>(
        *registry, "cairn_peer_refused_total",
        "Peer connections refused or failed, by reason and by which side dialled");
  }

  void count_links(int change) {
    if (links_ != nullptr) links_->Increment(change);
  }
  void count_observers(int change) {
    if (links_ != nullptr) observers_->Increment(change);
  }
  void count_cut(bool observer) {
    if (links_ != nullptr) cut_.at(observer ? 1 : 0)->Increment();
  }
  void count_sent(std::size_t lane, std::uint64_t bytes) {
    if (links_ != nullptr) sent_.at(lane)->Increment(static_cast<double>(bytes));
  }
  void count_saved(std::uint64_t bytes) {
    if (links_ != nullptr) saved_->Increment(static_cast<double>(bytes));
  }
  void count_dropped(peer_drop why) {
    if (links_ != nullptr) dropped_.at(static_cast<std::size_t>(why))->Increment();
  }
  /// `why` is one of a few fixed words.
  void count_refused(std::string_view why, bool inbound) {
    if (refused_ == nullptr) return;
    refused_->Add({{"reason", std::string(why)}, {"dialled_by", inbound ? "them" : "us"}})
        .Increment();
  }

private:
  prometheus::Gauge* links_ = nullptr;
  prometheus::Gauge* observers_ = nullptr;
  std::array<prometheus::Counter*, 2> cut_{};
  std::array<prometheus::Counter*, actors::k_peer_lanes> sent_{};
  prometheus::Counter* saved_ = nullptr;
  std::array<prometheus::Counter*, 5> dropped_{};
  prometheus::Family<prometheus::Counter>* refused_ = nullptr;
};

}  // namespace cairn::apps
