#pragma once
// Chooses the node for each request, and retries failed requests. Every node accepts every request,
// so an outdated member list costs an extra hop but never correctness.

#include "net/client/http_client.hpp"

#include <list>
#include <random>

namespace cairn::net {

enum class node_choice : std::uint8_t {
  named,  ///< the first node that answers, starting with those of the options
  leader,
  follower,  ///< each in turn
};

struct cluster_call {
  http_request request;
  node_choice to = node_choice::named;
  bool repeatable = true;           ///< false: not repeated once it may have had an effect
  bool endless = false;             ///< the end of a 200 response is a lost connection
  std::function<void()> prepare{};  ///< updates `request` before each attempt, to resume a read
  bool finished = false;            ///< set by `on_line`: no more lines are needed
  bool progressed = false;          ///< set by `on_line`: restarts the retry timeout
  bool was_in_doubt = false;        ///< an attempt before the last may have had an effect
  bool is_sent = false;             ///< it is the oldest unanswered request of send_ahead()
  bool reads = false;               ///< it reads records; see client_options::resume_for
};

/// The most unanswered requests on a connection. The cluster remembers a producer's latest five
/// receipts, so each of them still gets its receipt if it is retried.
inline constexpr std::size_t k_unanswered_max = 4;

/// Not thread-safe. Keeps at most one connection to each node.
class cluster_link {
public:
  cluster_link(client_options options, const std::vector<server_address>& servers,
               client_access access);

  /// Returns a 2xx response, or an error as described for log_client.
  result<http_answer> run(cluster_call& call);

  /// Sends the first attempt of a write on the connection of the latest call, and does not wait for
  /// the answer. Pass the calls to run() in the same order, with `is_sent`. A failed attempt, or
  /// any other call, drops all unanswered requests; they may still have an effect.
  /// @pre has_room_ahead()
  void send_ahead(const http_request& request) { latest_->http.send_ahead(request); }
  [[nodiscard]] bool has_room_ahead();
  [[nodiscard]] std::size_t unanswered_count() const;
  void drop_unanswered();

  /// Fetches the members now. Succeeds even if the node refuses to list them.
  result<std::size_t> learn();

  /// The latest node has no leader. True: another has one, and later calls prefer it. Leaves the
  /// latest connection alone, so `on_line` may call it.
  bool find_node_with_leader();

  /// Reports the term of a receipt. A new term means that the leader may have changed.
  void saw_term(std::uint64_t term);

  /// See client_options::on_warning.
  void warn(const std::string& sentence) const;

  /// Records a failure that the caller has found, and returns `why`.
  error fail(client_failure facts, error why);

  [[nodiscard]] const client_failure& failure() const { return failure_; }
  [[nodiscard]] const client_options& options() const { return options_; }
  [[nodiscard]] const std::string& latest_server() const { return latest_server_; }
  [[nodiscard]] const std::string& cluster_id() const { return access_.cluster_id; }

private:
  using clock = std::chrono::steady_clock;

  struct node {
    node(const server_address& server, const std::string& alias, const cluster_link& link)
        : http(server, alias, link.options_, link.access_) {}

    [[nodiscard]] bool is_avoided(clock::time_point now) const {
      return now < failed_at + avoided_for;
    }

    http_client http;
    std::string id;       // empty if not known
    bool named = false;   // in the options, or stands in for one; others follow the member list
    bool serves = false;  // reads are spread over these
    clock::time_point failed_at;
    std::chrono::seconds avoided_for{0};  // zero after a success
    std::uint64_t read_turn = 0;
  };

  [[nodiscard]] std::vector<node*> candidates(node_choice to);
  result<http_answer> attempt(const http_request& request, node_choice to);
  result<http_answer> attempt(cluster_call& call);
  result<http_answer> judge(result<http_answer> answer);
  result<http_answer> finish_sent(const http_request& request);
  void take_members(const result<http_answer>& answer);
  void avoid(node& one);
  [[nodiscard]] bool may_pass() const;
  [[nodiscard]] bool pause(const cluster_call& call, clock::time_point failing_since,
                           unsigned count);

  const client_options options_;
  client_access access_;
  std::list<node> nodes_;
  node* latest_ = nullptr;  // took the latest request
  std::string latest_server_;
  bool reused_ = false;  // the latest request reused a connection
  std::size_t unanswered_max_ = k_unanswered_max;
  std::string leader_;
  std::uint64_t term_ = 0;
  bool found_cluster_ = false;
  bool has_read_ = false;
  bool has_warned_of_retirement_ = false;
  clock::time_point learn_at_;
  std::optional<clock::time_point> foreign_since_;  // since then, only other clusters have answered
  std::minstd_rand random_{std::random_device{}()};
  std::uint64_t read_turn_ = std::minstd_rand::max();
  client_failure failure_;
};

}  // namespace cairn::net
