#pragma once
// Shared by the two parts of the endpoint, endpoint_accept.cpp and endpoint_dial.cpp.

#include "net/peer/address_probe.hpp"
#include "net/peer/endpoint.hpp"
#include "net/peer/link_table.hpp"
#include "net/peer/name_lookups.hpp"
#include "net/peer/newcomer_table.hpp"
#include "net/peer/peer_tls.hpp"
#include "net/peer/refusal_log.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <list>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <thread>

namespace cairn::net {

/// Formats "host:port" or "[v6]:port".
[[nodiscard]] std::string name_of(const boost::asio::ip::tcp::endpoint& endpoint);

/// If a node announces a listener on all interfaces, replaces the host by that of `remote`, the
/// other end of the connection.
void complete_address(peer_hello& hello, const std::string& remote);

/// Used only on the endpoint's thread, except for construction and posting.
class peer_endpoint::impl {
public:
  explicit impl(peer_endpoint_config config);
  ~impl();

  std::thread thread;  // runs run(); started and joined by the owner

  status open();
  void run();
  void stop();
  template <class F>
  void post(F work);

  [[nodiscard]] std::uint16_t port() const { return port_; }
  [[nodiscard]] const std::string& address() const { return config_.self.address; }

  void connect(const std::string& node, const std::string& address);
  void forget(const std::string& name);
  void link_lost(const std::string& node, std::uint64_t session);
  void members_known(std::promise<void> dialled);
  void probe(const std::string& address, std::function<void(probe_answer)> done);

private:
  using tcp = boost::asio::ip::tcp;
  using clock = std::chrono::steady_clock;
  using connection_ptr = std::shared_ptr<peer_connection>;

  /// The control lane of a session started by another node, waiting for the other lanes.
  struct begun_session {
    peer_hello hello;
    std::array<connection_ptr, k_peer_lane_count> lanes;
    std::array<std::string, k_peer_lane_count> transports;
  };
  using session_key = std::pair<std::string, std::uint64_t>;  // node, session

  /// One attempt to create a link.
  struct attempt {
    explicit attempt(boost::asio::io_context& io) : socket(io), deadline(io) {}
    std::uint64_t session = 0;
    std::string node;  ///< once known
    bool in_table = false;
    bool resolved = false;
    bool over = false;
    peer_socket socket;  ///< while connecting
    boost::asio::steady_timer deadline;
    tcp::endpoint where;
    peer_hello remote;
    std::array<connection_ptr, k_peer_lane_count> lanes;
    std::array<std::string, k_peer_lane_count> transports;
  };
  using attempt_ptr = std::shared_ptr<attempt>;

  /// An address to keep dialling.
  struct target {
    explicit target(boost::asio::io_context& io) : timer(io) {}
    std::string node;  ///< empty: any node
    std::string met;   ///< the latest node that answered, for a target without a node
    std::string address;
    unsigned failures = 0;
    bool was_busy = false;  ///< the latest dial ended so
    bool answered = false;  ///< since connect(): linked, refused or unreachable
    clock::time_point linked_at;
    attempt_ptr trying;
    boost::asio::steady_timer timer;
  };

  // --- accepting, endpoint_accept.cpp ------------------------------------------------------------
  void accept_next();
  void accepted(peer_socket socket);
  bool make_room();
  void on_first_frame(const connection_ptr& c, result<peer_frame> frame);
  void on_hello(const connection_ptr& c, peer_hello hello);
  void answer_probe(const connection_ptr& c, const peer_hello& hello);
  void begin_session(const connection_ptr& c, peer_hello hello);
  void open_session(const connection_ptr& c, peer_hello hello);
  void begin_observer(const connection_ptr& c, peer_hello hello);
  [[nodiscard]] std::string objection_to_observer(const peer_hello& hello) const;
  void add_lane(const connection_ptr& c, peer_hello hello);
  void lane_spoke(const connection_ptr& c);
  void session_done(const session_key& key);
  void end_session(const session_key& key, const connection_ptr& keep = nullptr);
  void turn_away(const connection_ptr& c, peer_refusal why, std::string reason,
                 std::string_view who = {});
  void drop(const connection_ptr& c);

  // --- dialling, endpoint_dial.cpp ---------------------------------------------------------------
  void schedule(const std::string& key, bool soon);
  void dial(const std::string& key);
  void resolved(const std::string& key, const attempt_ptr& a, name_lookups::endpoints found);
  void connected(const std::string& key, const attempt_ptr& a, std::size_t lane);
  void dial_next_lane(const std::string& key, const attempt_ptr& a, std::size_t lane);
  void on_answer(const std::string& key, const attempt_ptr& a, std::size_t lane,
                 result<peer_frame> frame);
  void on_refusal(const std::string& key, const attempt_ptr& a, std::size_t lane,
                  const peer_refusal_note& note);
  void on_welcome(const std::string& key, const attempt_ptr& a, std::size_t lane,
                  peer_hello welcome);
  void attempt_done(const std::string& key, const attempt_ptr& a);
  void fail(const std::string& key, const attempt_ptr& a, peer_refusal why,
            const std::string& line);
  void end_attempt(const attempt_ptr& a);
  void report_first_dials();
  void give_up_dial(const std::string& node);
  void wake_targets(const std::string& node);
  [[nodiscard]] bool satisfied(const target& t) const;

  // --- both, endpoint.cpp ------------------------------------------------------------------------
  struct objection {
    peer_refusal why = peer_refusal::none;
    std::string reason;
  };
  /// Why the sender of `hello` is refused, regardless of concurrent dials.
  [[nodiscard]] objection object_to(const peer_hello& hello, const peer_connection& c) const;
  [[nodiscard]] std::string objection_to_certificate(const peer_hello& hello,
                                                     const peer_connection& c) const;
  [[nodiscard]] std::unique_ptr<peer_stream> stream_of(peer_socket socket, bool dialled);
  [[nodiscard]] objection object_to_cluster(const peer_hello& hello) const;
  /// Why a process may not link as the member that it claims to be. May start a probe.
  [[nodiscard]] objection object_to_newcomer(const peer_hello& hello);
  void probe_for(const newcomer_table::question& asked);
  [[nodiscard]] std::string own_refusal(peer_refusal why, std::string reason) const;
  [[nodiscard]] peer_hello own_hello(std::size_t lane, std::uint64_t session) const;
  void hand_over(const peer_hello& hello, bool dialled,
                 std::array<connection_ptr, k_peer_lane_count>& lanes,
                 const std::array<std::string, k_peer_lane_count>& transports);
  void refused(peer_refusal why, bool inbound, const std::string& line);
  [[nodiscard]] std::chrono::milliseconds jittered(std::chrono::milliseconds span);

  peer_endpoint_config config_;
  std::optional<peer_tls> tls_;
  boost::asio::io_context io_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> stay_;
  tcp::acceptor acceptor_;
  boost::asio::steady_timer pause_;
  name_lookups lookups_;
  std::uint16_t port_ = 0;
  std::uint64_t incarnation_ = 0;
  std::mt19937_64 random_;
  link_table table_;
  newcomer_table newcomers_;
  std::list<std::weak_ptr<address_probe>> probes_;  // to cancel them in stop()
  bool members_known_ = false;
  std::optional<std::promise<void>> first_dials_;
  refusal_log log_;
  std::list<connection_ptr> half_open_;  // oldest first
  std::map<session_key, begun_session> sessions_;
  /// Links of observers by id. They need no link_table, because nobody dials them.
  struct observer_link {
    std::uint64_t session = 0;
    std::string data_id;
  };
  std::map<std::string, observer_link> observers_;
  std::map<std::string, std::unique_ptr<target>> targets_;  // by node, or by address if unknown
  bool stopped_ = false;
};

}  // namespace cairn::net
