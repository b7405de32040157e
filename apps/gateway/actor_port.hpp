#pragma once
// One gateway thread's connection to the actors.
//
// Appends are collected and sent to the writer as one message at flush(). The log's thread replies
// to our inbox. A read_scheduler runs the reads: poll() lets it use the page cache on this thread,
// and passes its questions on to the actors.
//
// Every accepted request is completed exactly once: from `ready_` (local answers), from the inbox,
// or by writer_down() if the writer has stopped.

#include "actors/messages.hpp"
#include "actors/reads/read_scheduler.hpp"
#include "actors/requests/overload_guard.hpp"
#include "actors/requests/request_rules.hpp"
#include "apps/gateway/actor_backend.hpp"
#include "apps/gateway/port_inbox.hpp"
#include "apps/gateway/used_key.hpp"
#include "net/backend.hpp"

#include <caf/actor_companion.hpp>
#include <deque>
#include <unordered_map>

namespace cairn::apps {

class port_consumers;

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
  request_id pull(pull_request request, net::completion<leases> done) override;
  void accept_tasks() override;
  request_id coordinate(std::shared_ptr<const v1::GroupCall> call,
                        net::completion<net::group_answer> done) override;
  request_id describe_settings(bool linearizable, net::completion<settings_report> done) override;
  request_id describe_log(bool lists_segments, net::completion<net::log_description> done) override;
  request_id inspect(v1::InspectRequest question, std::chrono::milliseconds deadline,
                     net::completion<net::inspect_answer> done) override;
  request_id change_cluster(net::cluster_change change,
                            net::completion<net::cluster_changed> done) override;
  void cancel(request_id id) override;
  void client_left(request_id id) override;
  void flush() override;
  void poll() override;

  // For port_consumers.
  /// As write(), but leaves dead letters to the caller. The node repeats its own writes, so
  /// only the failure of one that `is_of_client` counts in the metrics.
  request_id submit(std::span<proto::command> parts, net::steady_time deadline,
                    net::completion<net::append_receipt> done, bool is_of_client = false);
  /// The clock that waiting reads use.
  [[nodiscard]] std::uint64_t clock_ns() const;

private:
  /// Gets the response to a message, or the error that CAF or the actor gave instead.
  using response_handler = std::function<void(caf::message&)>;

  /// Completes the request in the next poll(), without asking an actor. Returns `id`.
  request_id complete_later(request_id id, std::function<void()> complete) {
    ready_.emplace_back(id, std::move(complete));
    if (ready_.size() == 1 && !polling_) inbox_->wake();
    return id;
  }
  template <class T>
  request_id fail_later(request_id id, net::completion<T> done, net::failure why) {
    return complete_later(id, [done = std::move(done), why = std::move(why)] { done(why); });
  }
  void run_ready();

  // Messages.
  request_id ask(const caf::actor& whom, caf::message question, request_id id,
                 response_handler handler);
  void receive(caf::mailbox_element& message);
  void receive_appends(append_outcomes& outcomes);
  void answer_describe(caf::mailbox_element& message);
  void writer_down();

  // Appends.
  /// Even a cancelled one stays in the queue until its outcome comes.
  struct open_append {
    subject_id who = k_no_subject;
    std::uint64_t bytes = 0;
    bool may_be_shed = false;
    bool is_given_up = false;
    bool is_of_client = false;
    std::uint64_t received_ns = 0;  // env::monotonic_ns()
    std::uint64_t deadline_ns = 0;  // likewise
    std::optional<sent_key> key{};
    net::completion<net::append_receipt> done{};  // null: cancelled
    // Its subject's share of the queue.
    net::client_limit::claim append_share{};
    net::client_limit::claim bytes_share{};
  };
  [[nodiscard]] std::optional<net::failure> admit(open_append& append);
  [[nodiscard]] net::failure refuse_overload(std::string detail);
  void give_up(open_append& append, std::uint64_t now_ns);
  void release(open_append& append, errc code, std::uint64_t now_ns);

  // Reads (actor_port_reads.cpp).
  void run_reads();
  void finish_read(request_id id, actors::read_outcome outcome);
  void pass_on(request_id id, actors::ask_leader question);
  void pass_on(request_id id, actors::search question);
  void pass_on(request_id id, actors::segment_read question);
  void pass_on(request_id id, actors::pack_read question);
  void pass_on(request_id id, actors::repair_step question);
  /// Calls `answered` with the response, or `lost` once the LogActor has replaced or dropped an
  /// actor that is missing or has ended.
  void ask_segment(const caf::actor& segment, caf::message question, response_handler answered,
                   std::function<void()> lost);
  void alarm();
  /// The error for all requests until the log is open; nullopt afterwards.
  [[nodiscard]] std::optional<net::failure> missing_log() const;

  actor_backend& backend_;
  actors::request_rules rules_;
  std::shared_ptr<port_inbox> inbox_;
  caf::actor companion_;
  caf::actor_companion* companion_ptr_;
  request_id next_id_ = 1;

  std::deque<std::pair<request_id, std::function<void()>>> ready_;
  bool polling_ = false;

  actors::append_batch gathered_;
  std::uint64_t gathered_bytes_ = 0;
  std::unordered_map<request_id, open_append> appends_;
  actors::overload_guard overload_;
  bool watches_writer_ = false;
  bool writer_down_ = false;

  std::unordered_map<std::uint64_t, std::pair<request_id, response_handler>> questions_;

  std::unique_ptr<actors::read_scheduler> scheduler_;  // null until the first read
  std::unordered_map<request_id, net::completion<read_reply>> reads_;
  std::uint64_t alarm_ns_ = UINT64_MAX;  // the earliest that is set
  std::uint64_t completed_ = 0;
  std::shared_ptr<actors::stage_counts> stages_;
  std::string name_;
  std::unique_ptr<port_consumers> consumers_;  // not null
};

}  // namespace cairn::apps
