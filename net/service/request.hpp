#pragma once
// A client's request, without its protocol: who asks, about which stream, until when, and the call
// to the node that it waits for. Protocols reach the node only through this.

#include "net/auth/gatekeeper.hpp"
#include "net/backend.hpp"
#include "net/limits.hpp"
#include "net/service/change_text.hpp"
#include "net/service/client_limit.hpp"
#include "proto/asking.hpp"
#include "storage/base/latest.hpp"
#include "storage/base/retirement.hpp"

#include <type_traits>
#include <unordered_map>

namespace cairn::net {

class append_tracer;
class webhook_rules;

struct service_config {
  gateway_limits limits;
  std::shared_ptr<const gatekeeper> keeper;  ///< null: no authentication
  append_tracer* tracer = nullptr;           ///< null: no traces. Outlives the service
  /// Why the node receives no more records, such as its removal; usually empty. Not null.
  std::shared_ptr<const latest<std::string>> excluded = std::make_shared<latest<std::string>>();
  std::shared_ptr<const webhook_rules> webhooks{};  ///< null: they are off
  shared_retirement retirement{};
};

/// What the requests of one thread share, whatever their protocol. Owner: that thread.
class client_service {
public:
  /// `settings`, `shared` and `the_node` outlive it. `wake`: see backend::open_port().
  client_service(const service_config& settings, client_usage& shared, backend& the_node,
                 std::function<void()> wake)
      : config(settings),
        usage(shared),
        node(the_node),
        port_(the_node.open_port(std::move(wake))) {
    port_->accept_tasks();
  }

  /// See backend_port.
  void flush() { port_->flush(); }
  void poll() { port_->poll(); }

  /// Starts the TTL of a stream again, unless this thread has just done so. Nobody waits for it.
  void renew(std::string_view stream, std::uint64_t stream_id, const stream_expiry& expiry);

  const service_config& config;
  const gateway_limits& limits = config.limits;
  client_usage& usage;
  const backend& node;
  steady_time now{};      ///< the start of this round of the event loop
  bool draining = false;  ///< the node is stopping

private:
  friend class request;
  friend class inquiry;
  std::unique_ptr<backend_port> port_;
  std::unordered_map<std::uint64_t, steady_time> renewed_;  // by stream id
};

/// `got`, whose value is a `Wanted`, or a read_reply that holds one.
template <class Wanted, class T>
[[nodiscard]] decltype(auto) outcome_as(outcome<T>&& got) {
  if constexpr (std::is_same_v<T, Wanted>) {
    return std::move(got);
  } else {
    if (auto* const failed = std::get_if<failure>(&got)) return outcome<Wanted>(std::move(*failed));
    return outcome<Wanted>(std::move(reply_as<Wanted>(std::get<T>(got))));
  }
}

/// A protocol derives from this. Owner: the thread of its service.
///
/// At most one call to the node is pending. Its `done` runs later, on the same thread. It takes
/// either the outcome, or only the value, and then a failure goes to fail(). After cancel() it
/// never runs, so it may refer to the request. The owner cancels a request before it destroys it.
class request {
public:
  caller who;
  std::string stream;  ///< empty: the request is not about one stream
  /// What to report if it fails now. A protocol starts a write with `rejected`.
  write_outcome outcome = write_outcome::not_a_write;
  steady_time started{};
  steady_time deadline = steady_time::max();  ///< then the protocol gives up; see overdue()
  bool waits = false;  ///< may wait for ever: ends when the client leaves or the node stops
  /// Conditions from outside the body. write() adds them to its first command.
  std::optional<record_offset> expected;
  proto::conditions only_if;
  /// write() adds these too; see proto::command.
  queue_key queue = k_shared_queue;
  bool may_be_shed = false;

  [[nodiscard]] client_service& service() const { return *service_; }

  /// See backend_port. Names `who` as the sender, makes the identity private to it, and traces
  /// sampled appends. A cursor that a Kafka group has committed needs the group's permission.
  template <class Done>
  void write(std::span<proto::command> parts, Done done) {
    submit(parts, settling<append_receipt>(std::move(done)));
  }
  template <class Done>
  void change_cluster(cluster_change change, Done done) {
    submit(std::move(change), settling<cluster_changed>(std::move(done)));
  }
  /// The first read that may wait makes the request one of its subject's waiting readers. If that
  /// share is used up, this calls fail() at once instead of `done` later.
  template <class Query, class Done>
  void read(Query query, bool linearizable, Done done) {
    read_as<typename Query::reply>({std::move(query), linearizable}, std::move(done));
  }
  template <class Query, class Done>
  void read(Query query, Done done) {
    read(std::move(query), false, std::move(done));
  }
  /// Likewise for a whole request. @pre Its query names `Reply`, or that is read_reply.
  template <class Reply, class Done>
  void read_as(read_request question, Done done) {
    submit(std::move(question), settling<read_reply, Reply>(std::move(done)));
  }
  /// A pull that may wait counts as a waiting reader, too.
  template <class Done>
  void pull(pull_request wanted, Done done) {
    submit(std::move(wanted), settling<leases>(std::move(done)));
  }
  /// `wait`: how long the call may wait for other members. It then counts as a waiting reader.
  template <class Done>
  void coordinate(std::shared_ptr<const v1::GroupCall> call, std::chrono::milliseconds wait,
                  Done done) {
    if (wait.count() > 0 && !may_wait()) return;
    await(service_->port_->coordinate(std::move(call), settling<group_answer>(std::move(done))),
          service_->now + wait + service_->limits.read_deadline);
  }
  template <class Done>
  void describe_log(bool lists_segments, Done done) {
    await(service_->port_->describe_log(lists_segments, settling<log_description>(std::move(done))),
          service_->now + service_->limits.read_deadline);
  }
  template <class Done>
  void describe_settings(bool linearizable, Done done) {
    await(service_->port_->describe_settings(linearizable,
                                             settling<settings_report>(std::move(done))),
          service_->now + service_->limits.read_deadline);
  }
  template <class Done>
  void inspect(v1::InspectRequest question, std::chrono::milliseconds timeout, Done done) {
    if (is_audited()) begin_change(describe_change(question));
    await(service_->port_->inspect(std::move(question), timeout,
                                   settling<inspect_answer>(std::move(done))),
          fallback_after(timeout));
  }

  /// True for a write that the audit log has as `allowed`. The calls above then log their outcomes.
  [[nodiscard]] bool is_audited() const {
    return outcome != write_outcome::not_a_write && who.audited() != nullptr;
  }
  /// For a change that uses none of those calls. The result is valid until the next change or the
  /// end of the request. @pre is_audited()
  audited_change& begin_change(change_text what);

  [[nodiscard]] bool pending() const { return pending_ != 0; }
  /// True once it has passed a write to the node. No later refusal may then hide its outcome.
  [[nodiscard]] bool has_written() const { return has_written_; }
  /// Forgets the pending call and the deadline. A write still runs, so `outcome` becomes unknown.
  void cancel();
  /// The client has stopped sending. It may have left, or may still read the answer.
  void note_end_of_input() const {
    if (pending() && pending_writes_) service_->port_->client_left(pending_);
  }
  /// Cancels the pending call, and tells the client.
  virtual void fail(const failure& what) = 0;
  /// Why a request that has waited may no longer be answered. A waiting reader gets this in place
  /// of each answer of the node, except leases, which pull_leases() must give back. The protocol
  /// asks too, at each tick.
  [[nodiscard]] virtual std::optional<failure> recheck() { return who.recheck(); }

  /// `what`, naming the request's stream.
  [[nodiscard]] failure about(failure what) const;
  /// The failure of a request whose deadline has passed.
  [[nodiscard]] failure overdue() const;
  /// Set if this node gets no more records, so that a waiting reader must move to another one.
  [[nodiscard]] std::optional<failure> excluded() const;
  /// The deadline for a question that the node ends by itself after `timeout`.
  [[nodiscard]] steady_time fallback_after(std::chrono::milliseconds timeout) const;

  /// Remembers a valid traceparent. The standard requires ignoring invalid ones.
  void take_traceparent(std::string_view value);
  /// That of our own span if has_span(), else the client's. May be empty.
  [[nodiscard]] const std::string& traceparent() const { return has_span() ? span_ : parent_; }
  [[nodiscard]] bool has_span() const { return !span_.empty(); }

  virtual ~request() = default;
  request(const request&) = delete;
  request& operator=(const request&) = delete;

protected:
  /// `door`: the name of the protocol in traces, a literal.
  request(client_service& home, const char* door) : service_(&home), door_(door) {}
  request(request&&) = default;
  request& operator=(request&&) = default;

  /// A protocol calls it in fail(), so that a change that never reaches the node has an outcome.
  /// It takes the code, because the detail may quote a body with secrets.
  void audit_failure(std::string_view code);

  /// Until when the node may try a write that starts now.
  [[nodiscard]] virtual steady_time write_deadline() const = 0;
  /// Asked when a read that has not waited is answered: the answer may be newer than a revocation.
  [[nodiscard]] virtual std::optional<failure> recheck_read();
  /// The node has answered; `done` runs next.
  virtual void on_answer() {}

private:
  template <class T, class Wanted = T, class Done>
  completion<T> settling(Done done) {
    return [this, done = std::move(done)](net::outcome<T> got) mutable {
      if (auto refused = std::is_same_v<T, leases> ? std::nullopt
                                                   : refuse_answer(std::is_same_v<T, read_reply>))
        got = *std::move(refused);
      auto* const failed = std::get_if<failure>(&got);
      settle(failed);
      if constexpr (std::is_invocable_v<Done&, net::outcome<Wanted>>) {
        done(outcome_as<Wanted>(std::move(got)));
      } else if (failed != nullptr) {
        fail(*failed);
      } else if constexpr (std::is_same_v<T, Wanted>) {
        done(std::get<T>(got));
      } else {
        done(reply_as<Wanted>(std::get<T>(got)));
      }
    };
  }
  void submit(std::span<proto::command> parts, completion<append_receipt> done);
  void submit(cluster_change change, completion<cluster_changed> done);
  void submit(read_request question, completion<read_reply> done);
  void submit(pull_request wanted, completion<leases> done);
  void spare_groups(proto::command& c, completion<append_receipt>& done);
  void audit_write(const proto::command& c, completion<append_receipt>& done);
  /// False: it has called fail().
  [[nodiscard]] bool may_wait();
  void await(request_id id, steady_time until, bool writes = false);
  [[nodiscard]] std::optional<failure> refuse_answer(bool is_read);
  void settle(failure* failed);

  client_service* service_;
  const char* door_;
  request_id pending_ = 0;
  bool pending_writes_ = false;
  bool has_written_ = false;
  client_limit::claim waiting_;
  std::unique_ptr<audited_change> change_;  // the latest; it may have ended
  std::string parent_;
  std::string span_;
};

}  // namespace cairn::net
