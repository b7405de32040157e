#include "net/webhook/courier.hpp"

#include "net/records/record_format.hpp"
#include "net/service/consumer_calls.hpp"
#include "net/text/json_out.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::net::webhook {
namespace {

using namespace std::chrono_literals;

/// Of all couriers. Each may hold 4 MiB of records, or one larger record.
constexpr std::size_t k_pulls_max = 8;
/// A pull that takes longer is waiting for the bucket, and leaves its place to another courier.
constexpr std::chrono::milliseconds k_pull_turn = 1s;
constexpr std::chrono::milliseconds k_watch_time = 50s;
/// After the node has refused a read or a write.
constexpr std::chrono::milliseconds k_node_pause = 250ms;
constexpr unsigned k_write_failures_max = 40;
/// So that a slow commit does not cost a request its lease.
constexpr std::uint64_t k_renewal_ms_min = 6000;

/// The waits of a subscription whose receiver is unavailable.
outbound::backoff backoff_for(const v1::SubscriptionSettings& settings) {
  constexpr std::uint64_t k_shortest_ms = 100;
  constexpr std::uint64_t k_longest_ms = 30'000;
  const std::uint64_t first_ms = std::clamp(settings.retry_ms(), k_shortest_ms, k_longest_ms);
  return {std::chrono::milliseconds(first_ms),
          std::chrono::milliseconds(std::clamp(settings.retry_max_ms(), first_ms, k_longest_ms))};
}

/// The record as reads show it, with three more members in front.
std::string body_of(const std::string& subscription, const leased_records& lease) {
  std::string body = "{";
  append_json_key(body, "subscription");
  append_json_string(body, subscription);
  append_json_key(body, "stream");
  append_json_string(body, lease.stream);
  append_json_key(body, "attempt");
  append_number(body, lease.attempt);
  const record_frame& frame = lease.frames.at(0);
  proto::batch_reader records(frame.payload.span());
  proto::record_view record;
  const bool found = records.next(record);
  CAIRN_CHECK(found, "lease {} has no record", lease.lease);
  const std::size_t brace = body.size();
  record_formatter().append_json(body, frame.base_offset, frame.timestamp_ms, record);
  body[brace] = ',';
  body.shrink_to_fit();
  return body;
}

}  // namespace

courier::courier(depot& shared, const v1::Subscription& about)
    : depot_(shared),
      backoff_(backoff_for(about.settings())),
      reader_(shared.service,
              [this](const failure&) {
                end_pull();
                has_work_ = false;
                held_until_ = std::max(held_until_, now() + k_node_pause);
              }),
      writer_(shared.service, [this](const failure& why) { take_write_failure(why); }) {
  update(about);
}

courier::~courier() {
  end_pull();
  retire();
}

void courier::update(const v1::Subscription& about) {
  retired_ = false;
  take_settings(about);
  if (refusal_.empty() || about.last_error() == refusal_ || has_writes()) return;
  change_.emplace().set_reason(refusal_);
}

void courier::take_settings(const v1::Subscription& about) {
  const bool changed =
      about.settings().SerializeAsString() != about_.settings().SerializeAsString();
  about_ = about;
  const v1::Webhook& webhook = about.settings().webhook();
  if (changed) {  // perhaps to mend the cause of an outage
    ++version_;
    window_ = webhook.concurrency();
    backoff_ = backoff_for(about.settings());
    held_until_ = {};
  }
  const status allowed =
      depot_.allowed != nullptr
          ? depot_.allowed->check_url(webhook.url())
          : error{errc::invalid_argument, "it was started without --webhook-allow"};
  const std::string refusal =
      allowed
          ? ""
          : proto::short_error(fmt::format("the leader {} sends nothing: {}",
                                           depot_.service.node.node_id(), allowed.error().detail));
  if (std::exchange(refusal_, refusal) == refusal || allowed) return;
  log_warning(log_component::node)
      .sparsely()
      .field("subscription", about.name())
      .say("subscription {} cannot use its webhook, so its records wait: {}", about.name(),
           refusal);
}

void courier::retire() {
  retired_ = true;
  // A pull goes on. If it were cancelled, the node could stop before its leases are given back.
  if (asked_ == 0) reader_.cancel();
  while (!sent_.empty()) {
    const delivery ended = remove(sent_.begin()->first);
    give_back(ended.lease, ended.offset);
  }
}

bool courier::may_send() const {
  return !retired_ && refusal_.empty() && now() >= held_until_ && !change_ &&
         !writing_.has_change();
}

bool courier::step() {
  CAIRN_CHECK(own_.requests == asked_ + sent_.size(), "{} requests are counted wrongly",
              own_.requests);
  reader_.check_deadline();
  writer_.check_deadline();
  if (pulls_since_ && now() > *pulls_since_ + k_pull_turn) {
    pulls_since_.reset();
    --depot_.pulls;
  }
  renew_leases();
  write();
  if (reader_.pending() || !may_send()) return false;
  if (has_work_) return pull();
  watch();
  return false;
}

void courier::watch() {
  reader_.read({work_query{.of = key(), .pushes = true, .wait = k_watch_time}},
               [this](const read_reply& reply) {
                 const v1::ConsumerReply::Work& work = reply.consumers->work();
                 has_work_ = work.ready() > 0 || work.has_advance();
               });
  reader_.deadline += k_watch_time;
}

bool courier::pull() {
  if (depot_.pulls == k_pulls_max || own_.requests >= window_) return false;
  needs_memory_ = needs_memory_ && !has_memory(own_, depot_.used);
  if (needs_memory_) return false;
  asked_ = std::min(window_ - own_.requests, room_for(own_, depot_.used, depot_.requests_max));
  if (asked_ == 0) return false;
  ++depot_.pulls;
  pulls_since_ = now();
  own_.requests += asked_;
  depot_.used.requests += asked_;
  const auto send_all = [this](const read_reply& reply) {
    const v1::Subscription& about = reply.consumers->subscriptions().subscriptions(0);
    const bool is_same = about.id() == about_.id() && about.settings().has_webhook();
    const leases got = is_same ? std::exchange(pulled_, {}) : leases();
    end_pull();
    if (is_same) take_settings(about);
    for (const leased_records& lease : got)
      send(lease);
  };
  reader_.pull({.from = key(),
                .leases = static_cast<std::uint32_t>(asked_),
                .worker = "webhook@" + depot_.service.node.node_id(),
                .pushes = true},
               [this, send_all](const leases& got) {
                 has_work_ = got.size() == asked_;
                 pulled_ = got;
                 if (got.empty()) return end_pull();
                 reader_.read({subscriptions_query{.name = about_.name(), .with_lag = false}},
                              send_all);
               });
  return true;
}

void courier::end_pull() {
  reader_.cancel();
  for (const leased_records& lease : std::exchange(pulled_, {}))
    give_back(lease.lease, lease.frames.at(0).base_offset.value());
  if (asked_ == 0) return;
  if (std::exchange(pulls_since_, std::nullopt)) --depot_.pulls;
  own_.requests -= asked_;
  depot_.used.requests -= std::exchange(asked_, 0);
}

void courier::send(const leased_records& lease) {
  const v1::SubscriptionSettings& settings = about_.settings();
  const std::uint64_t offset = lease.frames.at(0).base_offset.value();
  const bool is_large = lease.frames[0].payload.size() > k_large_record_bytes;
  needs_memory_ = needs_memory_ || (is_large && !has_memory(own_, depot_.used));
  if (!may_send() || settings.paused() || sent_.size() >= window_ || (is_large && needs_memory_))
    return give_back(lease.lease, offset);
  outbound::post post{.url = settings.webhook().url(),
                      .body = body_of(about_.name(), lease),
                      .timeout = milliseconds(settings.webhook().timeout_ms())};
  const std::string id = fmt::format("{}_{}_{}", about_.id(), lease.stream_id, offset);
  const std::string timestamp =
      std::to_string(std::chrono::system_clock::to_time_t(std::chrono::system_clock::now()));
  post.fields = {
      {"content-type", "application/json"},
      {"webhook-id", id},
      {"webhook-timestamp", timestamp},
      {"webhook-signature", depot_.allowed->sign(about_.salt(), {id, timestamp, post.body})}};
  // may_send() has shown that the URL is valid.
  post.check_address = [&allow = depot_.allowed->allow,
                        where = *outbound::parse_url(post.url)](const std::string& address) {
    return allow.check_address(where, address);
  };
  const std::uint64_t bytes = is_large ? post.body.size() : 0;
  const std::uint64_t number = *depot_.poster.start(std::move(post));
  sent_[number] = {lease.lease, offset, bytes,
                   version_,    now(),  now() + milliseconds(settings.lease_ms() / 4)};
  depot_.senders[number] = this;
  for (usage* const count : {&own_, &depot_.used}) {
    ++count->requests;
    count->bytes += bytes;
  }
}

courier::delivery courier::remove(std::uint64_t post) {
  delivery ended = std::move(sent_.at(post));
  sent_.erase(post);
  depot_.poster.cancel(post);
  depot_.senders.erase(post);
  for (usage* const count : {&own_, &depot_.used}) {
    --count->requests;
    count->bytes -= ended.bytes;
  }
  return ended;
}

void courier::give_back(const std::string& lease, std::uint64_t offset, const std::string& error) {
  v1::Ack& ack = acks_.emplace_back();
  ack.set_lease(lease);
  ack.set_next_offset(offset);
  ack.set_error(proto::short_error(error));
}

std::chrono::duration<double> courier::finish(std::uint64_t post, const verdict& how) {
  const delivery ended = remove(post);
  if (how.what == verdict::done || how.what == verdict::retry) {
    v1::Ack& ack = acks_.emplace_back();
    ack.set_lease(ended.lease);
    ack.set_action(how.what == verdict::done ? v1::Ack::DONE : v1::Ack::RETRY);
    ack.set_error(proto::short_error(how.error));
    if (how.delay > 0ms) ack.set_delay_ms(static_cast<std::uint64_t>(how.delay.count()));
    if (now() >= held_until_) {
      window_ = std::min(window_ + 1, about_.settings().webhook().concurrency());
      backoff_.reset();
    }
    return now() - ended.started;
  }
  // An answer from before a change says nothing about the present receiver.
  const bool is_current = ended.version == version_;
  give_back(ended.lease, ended.offset, is_current ? how.error : "");
  if (is_current && how.what == verdict::unavailable) slow_down(how.delay);
  if (is_current && how.what == verdict::gone) {
    ++version_;  // so that its other answers do not undo a quick resume
    change_.emplace().set_reason(how.error);
    change_->mutable_settings()->set_paused(true);
    log_warning(log_component::node)
        .sparsely()
        .field("subscription", about_.name())
        .say("pausing subscription {}, because its webhook answered 410 Gone", about_.name());
  }
  return now() - ended.started;
}

// Requests that fail together count as one failure.
void courier::slow_down(milliseconds asked) {
  window_ = 1;
  if (asked == 0ms && now() >= held_until_) asked = backoff_.next();
  held_until_ = std::max(held_until_, now() + asked);
}

void courier::renew_leases() {
  const std::uint64_t lease_ms = std::max(about_.settings().lease_ms(), k_renewal_ms_min);
  for (auto& [post, running] : sent_) {
    if (now() < running.renew_at) continue;
    running.renew_at = now() + milliseconds(lease_ms / 4);
    v1::Ack& ack = acks_.emplace_back();
    ack.set_lease(running.lease);
    ack.set_action(v1::Ack::EXTEND);
    ack.set_lease_ms(lease_ms);
  }
}

// One command at a time, and a pause before the acks that would make its records ready again.
void courier::write() {
  if (writer_.pending() || !has_writes() || now() < write_at_) return;
  writing_ = proto::command_for(key());
  if (change_) {
    *writing_.mutable_change() = *change_;
    change_.reset();
  } else {
    const auto count = std::min<std::size_t>(acks_.size(), proto::k_pull_leases_max);
    const auto end = acks_.begin() + static_cast<std::ptrdiff_t>(count);
    writing_.mutable_acknowledge()->mutable_acks()->Add(acks_.begin(), end);
    acks_.erase(acks_.begin(), end);
  }
  send_command(writer_, writing_,
               [this](const v1::ConsumerAnswer& answer, bool) { take_written(answer); });
}

void courier::take_written(const v1::ConsumerAnswer& answer) {
  const v1::ConsumerCommand written = std::exchange(writing_, {});
  write_failures_ = 0;
  // The record may be leased again, and must not be in two requests at once.
  for (const std::uint32_t number : answer.lost()) {
    const std::string& lease = written.acknowledge().acks().at(static_cast<int>(number)).lease();
    const auto lost =
        std::ranges::find_if(sent_, [&](const auto& one) { return one.second.lease == lease; });
    if (lost != sent_.end()) remove(lost->first);
  }
}

// Repeating an ack is harmless. If we give up, its lease ends and the record is sent again.
void courier::take_write_failure(const failure& why) {
  const v1::ConsumerCommand failed = std::exchange(writing_, {});
  write_at_ = now() + k_node_pause;
  if (why.code == errc::subscription_not_found || ++write_failures_ > k_write_failures_max) {
    write_failures_ = 0;
    return;
  }
  if (failed.has_change() && !change_) change_ = failed.change();
  const auto& acks = failed.acknowledge().acks();
  acks_.insert(acks_.begin(), acks.begin(), acks.end());
}

}  // namespace cairn::net::webhook
