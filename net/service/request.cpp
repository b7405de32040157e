#include "net/service/request.hpp"

#include "net/auth/access_store.hpp"
#include "net/text/trace_context.hpp"
#include "net/trace/tracer.hpp"
#include "proto/cairn/v1/kafka.pb.h"
#include "proto/topics.hpp"

#include <cstring>

namespace cairn::net {
namespace {

void end_change(audited_change& change, const failure* failed, bool is_write) {
  if (failed == nullptr) return change.done();
  // A question to another node is unavailable also if only its answer is missing.
  if (failed->may_be_stored() || (!is_write && failed->code == errc::unavailable))
    return change.unknown(failed->detail);
  change.failed(failed->detail);
}

bool may_have_missed_revocation(const client_service& service) {
  if (!service.config.keeper || !service.config.keeper->store().check_version()) return false;
  const broker_list nodes = service.node.brokers();
  return nodes.leader != nodes.self;
}

}  // namespace

void client_service::renew(std::string_view stream, std::uint64_t stream_id,
                           const stream_expiry& expiry) {
  constexpr std::size_t k_remembered_max = 65'536;
  if (!expiry.ttl_s) return;
  if (renewed_.size() > k_remembered_max) renewed_.clear();
  const auto [last, added] = renewed_.try_emplace(stream_id);
  if (!added && now - last->second < std::chrono::milliseconds(expiry.grace_ms() / 2)) return;
  last->second = now;
  proto::command c{.stream = stream, .what = proto::op::renew{}};
  port_->write({&c, 1}, now + limits.read_deadline,
               [this, stream_id](const outcome<append_receipt>& got) {
                 if (std::holds_alternative<failure>(got)) renewed_.erase(stream_id);
               });
}

// Only applying knows whether the cursor is a group's by then.
void request::spare_groups(proto::command& c, completion<append_receipt>& done) {
  std::string group = std::string(proto::k_group_permission_prefix).append(c.cursor());
  c.spares_groups = !who.may(action::read, group);
  if (!c.spares_groups) return;
  done = [this, group = std::move(group),
          then = std::move(done)](net::outcome<append_receipt> got) {
    const auto* const failed = std::get_if<failure>(&got);
    if (failed == nullptr || failed->code != errc::forbidden) return then(std::move(got));
    failure refused =
        who.require(action::read, group)
            .value_or(failure{errc::unavailable, "the policy has just changed; try again"});
    refused.detail = failed->detail + ", and " + refused.detail;
    then(std::move(refused));
  };
}

audited_change& request::begin_change(change_text what) {
  audit_facts facts = *who.audited();
  if (!what.stream.empty()) facts.stream = std::move(what.stream);
  change_ = std::make_unique<audited_change>(std::move(facts), std::move(what.text));
  return *change_;
}

void request::audit_failure(std::string_view code) {
  if (change_) return change_->unknown(code);
  if (is_audited()) begin_change({}).failed(code);
}

void request::audit_write(const proto::command& c, completion<append_receipt>& done) {
  begin_change(describe_change(c));
  if (!c.is<proto::op::kafka>()) return;
  // The refusal of such a command can be inside its receipt.
  done = [this, then = std::move(done)](net::outcome<append_receipt> got) {
    const auto* const receipt = std::get_if<append_receipt>(&got);
    v1::KafkaAnswer answer;
    if (receipt != nullptr && answer.ParseFromString(receipt->answer) && answer.error() != 0)
      change_->failed(v1::GroupError_Name(answer.error()));
    then(std::move(got));
  };
}

void request::submit(std::span<proto::command> parts, completion<append_receipt> done) {
  append_tracer* const tracer = service_->config.tracer;
  if (tracer != nullptr && parts[0].is<proto::op::append>())
    span_ = tracer->watch({door_, stream, parent_, started}, done);
  parts[0].subject = who.id();
  parts[0].access_epoch = who.access_epoch();
  parts[0].queue = queue;
  parts[0].may_be_shed = may_be_shed;
  if (parts[0].subject != k_no_subject && parts[0].may_remove()) parts[0].sender = who.subject();
  if (expected) parts[0].expected = expected;
  if (only_if.stream_id) parts[0].only_if.stream_id = only_if.stream_id;
  if (only_if.exists) parts[0].only_if.exists = only_if.exists;
  if (!parts[0].cursor().empty()) spare_groups(parts[0], done);
  // Otherwise one subject could fence another's producer, or test guesses of its records.
  if (auto& identity = parts[0].identity; identity && !who.subject().empty()) {
    hash128& hash = identity->hash;
    std::memcpy(hash.data(), who.private_hash(as_text(hash)).data(), hash.size());
  }
  if (is_audited()) audit_write(parts[0], done);
  // The node knows the outcome best. The request times out only if the node does not answer.
  const steady_time due = write_deadline();
  await(service_->port_->write(parts, due, std::move(done)), due + service_->limits.backend_grace,
        true);
}

// The leader checks no epoch of such a change, so a follower catches up first.
void request::submit(cluster_change change, completion<cluster_changed> done) {
  change.deadline = write_deadline();
  const auto send = [this, change, done] {
    if (is_audited()) begin_change(describe_change(change));
    await(service_->port_->change_cluster(change, done),
          change.deadline + service_->limits.backend_grace, true);
  };
  if (!may_have_missed_revocation(*service_)) return send();
  const auto go_on = [this, send, done](const net::outcome<read_reply>& got) {
    if (const auto* const failed = std::get_if<failure>(&got)) return done(*failed);
    if (const auto refused = who.recheck()) return done(*refused);
    pending_ = 0;
    send();
  };
  await(service_->port_->read({.what = set_query{}, .linearizable = true}, go_on), change.deadline);
}

void request::submit(read_request question, completion<read_reply> done) {
  steady_time until = service_->now + service_->limits.read_deadline;
  const read_page* const page = question.page();
  std::chrono::milliseconds wait = page != nullptr ? page->wait : std::chrono::milliseconds(0);
  if (const auto* const set = question.as<set_query>()) wait = set->wait;
  until += wait;
  if ((waits || wait.count() > 0) && !may_wait()) return;
  await(service_->port_->read(std::move(question), std::move(done)), until);
}

// A pull that is cancelled gives its leases back, so it does not count as a write.
void request::submit(pull_request wanted, completion<leases> done) {
  const steady_time until = service_->now + wanted.wait + service_->limits.read_deadline;
  if (wanted.wait.count() > 0 && !may_wait()) return;
  await(service_->port_->pull(std::move(wanted), std::move(done)), until);
}

// The claim is held between two reads too, so that a reader that was accepted is not cut off later.
bool request::may_wait() {
  if (who.id() == k_no_subject) return true;
  const auto refused = waiting_.set(service_->usage.waiting_readers, who.id());
  if (!refused) return true;
  outcome = write_outcome::rejected;
  fail(about(*refused));
  return false;
}

void request::await(request_id id, steady_time until, bool writes) {
  CAIRN_CHECK(pending_ == 0, "a request has two pending calls: {} and {}", pending_, id);
  pending_ = id;
  pending_writes_ = writes;
  has_written_ = has_written_ || writes;
  deadline = until;
}

std::optional<failure> request::refuse_answer(bool is_read) {
  if (pending_writes_) return std::nullopt;
  if (waiting_.amount() > 0) return recheck();
  return is_read && !has_written_ ? recheck_read() : std::nullopt;
}

std::optional<failure> request::recheck_read() {
  if (auto early = who.require_state()) return early;
  return who.is_outdated() ? who.recheck() : std::nullopt;
}

void request::settle(failure* failed) {
  pending_ = 0;
  deadline = steady_time::max();
  if (failed != nullptr && !failed->denied) failed->stream = stream;
  if (change_) end_change(*change_, failed, pending_writes_);
  on_answer();
}

void request::cancel() {
  deadline = steady_time::max();
  if (pending_ == 0) return;
  service_->port_->cancel(std::exchange(pending_, 0));
  if (pending_writes_) outcome = write_outcome::unknown;
  if (change_) change_->unknown("the request ended before the answer");
}

failure request::about(failure what) const {
  what.stream = stream;
  return what;
}

failure request::overdue() const {
  if (outcome == write_outcome::not_a_write)
    return {errc::unavailable, "the node did not answer in time"};
  return {errc::outcome_unknown, "the request timed out; it may have succeeded"};
}

std::optional<failure> request::excluded() const {
  const shared_retirement& retirement = service_->config.retirement;
  if (retirement.is_retired()) return failure{errc::unavailable, retirement.reason()};
  const auto why = service_->config.excluded->get();
  if (why->empty()) return std::nullopt;
  return failure{errc::unavailable, *why};
}

// Twice the timeout: a question to all members first asks who they are.
steady_time request::fallback_after(std::chrono::milliseconds timeout) const {
  return service_->now + 2 * timeout + service_->limits.backend_grace;
}

void request::take_traceparent(std::string_view value) {
  if (is_traceparent(value)) parent_ = value;
}

}  // namespace cairn::net
