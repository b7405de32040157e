#pragma once
// A connection of BASP with a filter for incoming data and a limit for queued outgoing data.

#include "actors/peer/peer_frame.hpp"
#include "actors/peer/peer_hub.hpp"
#include "actors/peer/plane_loop.hpp"

#include <atomic>
#include <caf/io/scribe.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace cairn::actors {

/// Bytes queued for a peer. Shared by the senders' threads and the plane's strand.
struct peer_waiting {
  std::atomic<std::size_t> in_mailbox{0};  ///< not serialized by BASP yet
  std::atomic<std::size_t> in_buffer{0};   ///< serialized, but not written to the socket
  std::atomic<std::uint64_t> arrived{0};   ///< acknowledged by the other machine
  /// Time of the latest acknowledgement while data is in flight; 0: nothing in flight.
  std::atomic<std::int64_t> stuck_since_ns{0};

  [[nodiscard]] peer_flow flow() const;
};

/// Owned by the BASP broker and used on the plane's strand.
class peer_scribe : public caf::io::scribe {
public:
  struct events {
    std::function<void(peer_scribe&)> greeted;            ///< BASP has accepted the handshake
    std::function<void(const std::string& reason)> lost;  ///< called once
  };

  /// Takes ownership of `socket`.
  peer_scribe(plane_loop& loop, int socket, peer_frame_filter filter,
              std::shared_ptr<peer_waiting> waiting, events on);
  ~peer_scribe() override;

  /// Closes the connection immediately and discards queued data.
  void cut(const std::string& reason);

  // --- what CAF calls ----------------------------------------------------------------------------
  /// BASP asks for a header or a payload; we read the same amount anyway.
  void configure_read(caf::io::receive_policy::config) override { add_to_loop(); }
  void ack_writes(bool) override {}
  caf::byte_buffer& wr_buf() override { return queued_; }
  caf::byte_buffer& rd_buf() override { return handed_; }
  void flush() override;
  void graceful_shutdown() override;
  void add_to_loop() override;
  void remove_from_loop() override { watch_.reset(); }
  [[nodiscard]] std::uint16_t port() const override { return 0; }
  [[nodiscard]] std::string addr() const override { return {}; }

protected:
  void detach_from(caf::io::abstract_broker* broker) override;

private:
  enum class state : std::uint8_t { header, payload, swallow };

  // Those that return a bool give false when the connection has ended.
  void on_events(std::uint32_t what);
  void read();
  bool take(std::span<const caf::byte> bytes);
  bool on_part();
  bool on_header();
  bool on_payload();
  bool hand_on(caf::byte_buffer& bytes);
  bool break_off();
  bool fail();
  void end_connection(bool tell_basp);
  void read_next(state next, std::size_t size);
  [[nodiscard]] caf::byte_buffer& part() { return state_ == state::header ? header_ : payload_; }
  bool write();
  void count_unsent();
  void give_back();
  void measure();

  plane_loop& loop_;
  const int socket_;
  std::optional<strand_watch> watch_;
  peer_frame_filter filter_;
  std::shared_ptr<peer_waiting> waiting_;
  events on_;
  std::string reason_;
  bool told_ = false;

  state state_ = state::header;
  caf::byte_buffer header_ = caf::byte_buffer(k_basp_header_bytes);
  caf::byte_buffer payload_;
  caf::byte_buffer handed_;  // while BASP reads it
  std::size_t filled_ = 0;   // of part()
  bool hung_up_ = false;     // the peer has closed its end; no further event will say so

  caf::byte_buffer queued_;  // follows sending_
  caf::byte_buffer sending_;
  std::size_t sent_ = 0;            // of sending_
  bool write_due_ = false;          // a call of write() will follow
  std::uint32_t small_writes_ = 0;  // consecutive
  std::uint64_t written_ = 0;       // written to the socket
  std::int64_t measured_ns_ = 0;    // time of the latest measure()
  std::int64_t moved_ns_ = 0;       // time of the latest progress, or of an empty queue
};

}  // namespace cairn::actors
