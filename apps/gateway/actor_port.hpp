#pragma once
// One gateway thread's connection to the actors.
//
// Appends are collected and sent to the writer as one message at flush(). The log's thread replies
// to our inbox. poll() serves reads from the page cache on this thread. Reads that need the disk go
// to the SegmentActor. A read that waits for new records stays here until its stream changes or the
// read times out.
//
// Every accepted request is completed exactly once: from `ready_` (local answers), from the inbox,
// or by writer_down() if the writer has stopped.

#include "actors/messages.hpp"
#include "apps/gateway/actor_backend.hpp"
#include "apps/gateway/port_inbox.hpp"
#include "net/backend.hpp"

#include <caf/actor_clock.hpp>
#include <caf/actor_companion.hpp>
#include <deque>
#include <set>
#include <unordered_map>

namespace cairn::apps {

/// Owner: one gateway thread. Only the inbox is touched by others.
class actor_port : public net::backend_port {
public:
  actor_port(actor_backend& backend, std::string name, std::function<void()> wake);
  ~actor_port() override;
  actor_port(const actor_port&) = delete;
  actor_port& operator=(const actor_port&) = delete;

  request_id write(std::span<proto::command> parts, net::steady_time deadline,
                   net::completion<net::append_receipt> done) override;
  request_id read(read_request request, net::completion<read_reply> done) override;
  request_id describe_log(net::completion<net::log_description> done) override;
  request_id inspect(v1::InspectRequest question, std::chrono::milliseconds deadline,
                     net::completion<net::inspect_answer> done) override;
  request_id change_cluster(net::cluster_change change,
                            net::completion<net::cluster_changed> done) override;
  void cancel(request_id id) override;
  void flush() override;
  void poll() override;

private:
  using time_point = caf::actor_clock::time_point;

  /// A pending read. It holds no records: they are read when they can be delivered.
  struct open_read {
    read_request request;
    record_offset position;                // where it needed the disk or found damage
    std::uint32_t repairs = 0;             // number of repairs it has waited for
    std::optional<time_point> wait_until;  // end of the wait for new records
    net::completion<read_reply> done;
  };
  /// Gets the response to a message, or the error that CAF or the actor gave instead.
  using response_handler = std::function<void(caf::message&)>;

  // Local answers, which need no actor.
  void complete_later(request_id id, std::function<void()> completion);
  template <class T>
  void answer_later(request_id id, net::completion<T> done, net::outcome<T> outcome);
  void run_ready();

  // Messages.
  request_id ask(const caf::actor& whom, caf::message question, request_id id,
                 response_handler handler);
  void receive(caf::mailbox_element& message);
  void receive_appends(append_outcomes& outcomes);
  void answer_describe(caf::mailbox_element& message);
  void describe_storage(request_id id, const actors::raft_report& group,
                        net::completion<net::log_description> done);
  void writer_down();

  // Appends.
  struct open_append {
    net::completion<net::append_receipt> done;
    std::uint64_t received_ns = 0;  // env::monotonic_ns()
  };
  [[nodiscard]] std::optional<net::failure> refusal(std::uint64_t bytes) const;

  // Reads (actor_port_reads.cpp).
  void read_after_barrier(request_id id);
  void queue_read(request_id id);
  void run_reads();
  void run_cold_reads();
  void read_cold(request_id id);
  void read_after_repair(request_id id, error cause);
  void take_outcome(request_id id, actors::read_outcome outcome);
  void fail_read(request_id id, errc code, std::string detail);
  void finish_read(request_id id, net::outcome<read_reply> outcome);
  void wait_for_records(request_id id, const actors::read_outcome& seen);
  void await_commit();
  void log_grew();
  void alarm(std::uint64_t generation);
  void set_alarm();
  void stop_waiting(request_id id);
  /// The error for all requests until the log is open; nullopt afterwards.
  [[nodiscard]] std::optional<net::failure> missing_log() const;

  actor_backend& backend_;
  std::shared_ptr<port_inbox> inbox_;
  caf::actor companion_;
  caf::actor_companion* companion_ptr_;
  request_id next_id_ = 1;

  std::deque<std::pair<request_id, std::function<void()>>> ready_;
  bool polling_ = false;

  actors::append_batch gathered_;
  std::uint64_t gathered_bytes_ = 0;
  std::unordered_map<request_id, open_append> appends_;
  bool watches_writer_ = false;
  bool writer_down_ = false;

  std::unordered_map<std::uint64_t, std::pair<request_id, response_handler>> questions_;

  std::unordered_map<request_id, open_read> reads_;
  std::deque<request_id> queued_reads_;  // may contain cancelled ones
  std::deque<request_id> cold_queue_;    // likewise; these wait for the disk
  std::set<request_id> cold_in_flight_;
  std::set<std::pair<time_point, request_id>> waiting_;
  std::set<std::pair<std::size_t, request_id>> waiting_by_stream_;  // by the hash of the name
  record_offset changes_from_;                    // waiting reads have seen the log up to here
  std::optional<record_offset> awaiting_beyond_;  // the writer reports a commit beyond this
  std::uint64_t alarm_generation_ = 0;
  std::optional<time_point> alarm_at_;
  std::uint64_t completed_ = 0;
  std::shared_ptr<actors::stage_counts> stages_;
  std::string name_;
};

}  // namespace cairn::apps
