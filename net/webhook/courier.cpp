#include "net/webhook/courier.hpp"

#include "net/records/record_format.hpp"
#include "net/service/consumer_calls.hpp"
#include "net/text/json_out.hpp"
#include "proto/record_walk.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::net::webhook {
namespace {

using namespace std::chrono_literals;

/// A pull that takes longer is waiting for the bucket, and leaves its place to another courier.
constexpr std::chrono::milliseconds k_pull_turn = 1s;
constexpr std::chrono::milliseconds k_watch_time = 50s;
/// A search starts at least this long before the backoff ends, so that new records come first.
constexpr std::chrono::milliseconds k_search_lead = 100ms;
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

/// Between two records that are tried during a backoff.
std::chrono::milliseconds search_pause_for(const v1::SubscriptionSettings& settings) {
  return std::chrono::milliseconds(std::clamp<std::uint64_t>(settings.retry_ms() / 4, 50, 250));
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
  proto::record_walk walk(lease.frames);
  proto::record_view record;
  const bool found = walk.next(record);
  CAIRN_CHECK(found, "lease {} has no record", lease.lease);
  const std::size_t brace = body.size();
  record_formatter().append_json(body, walk.offset(), walk.frame().timestamp_ms, record);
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
                search_at_ = std::max(search_at_, now() + k_node_pause);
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
  // Refused records can also vanish, by a trim or a seek.
  const bool has_fewer = about.has_lag_records() && about.lag_records() < refusals_.waiting();
  if (changed || has_fewer || about.expired() != about_.expired()) refusals_.clear();
  about_ = about;
  const v1::Webhook& webhook = about.settings().webhook();
  if (changed) {  // perhaps to mend the cause of an outage
    ++version_;
    window_ = webhook.concurrency();
    backoff_ = backoff_for(about.settings());
    held_until_ = search_at_ = {};
    const usage running = own_;
    const auto where = outbound::parse_url(webhook.url());
    remove_usage(running);
    tenant_ = about.tenant().empty() && where ? where->origin() : about.tenant();
    add_usage(running);
  }
  const result<outbound::field_list> allowed =
      depot_.allowed != nullptr
          ? depot_.allowed->headers_for(about)
          : error{errc::invalid_argument, "it was started without --webhook-allow"};
  if (allowed) headers_ = *allowed;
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
    give_back(ended.lease, ended.record.second);
  }
}

bool courier::may_send() const {
  return !retired_ && refusal_.empty() && now() >= search_at_ && !change_ && !writing_.has_change();
}

shares courier::used() const {
  const auto tenant = depot_.tenants.find(tenant_);
  return {own_, tenant == depot_.tenants.end() ? usage() : tenant->second, depot_.used};
}

void courier::add_usage(usage more) {
  if (more.requests == 0) return;
  for (usage* const count : {&own_, &depot_.tenants[tenant_], &depot_.used}) {
    count->requests += more.requests;
    count->bytes += more.bytes;
  }
}

void courier::remove_usage(usage less) {
  usage& tenant = depot_.tenants[tenant_];
  for (usage* const count : {&own_, &tenant, &depot_.used}) {
    CAIRN_CHECK(count->requests >= less.requests && count->bytes >= less.bytes,
                "a webhook gives back more than it has");
    count->requests -= less.requests;
    count->bytes -= less.bytes;
  }
  if (tenant.requests == 0) depot_.tenants.erase(tenant_);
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
  if (is_held() && has_writes()) return false;  // a search counts on the refused ones being ready
  if (has_work_) return pull();
  watch();
  return false;
}

void courier::watch() {
  reader_.read(work_query{.of = key(), .pushes = true, .wait = k_watch_time},
               [this](const consumers_reply& reply) {
                 const v1::ConsumerReply::Work& work = reply.consumers->work();
                 has_work_ = work.ready() > 0 || work.has_advance();
                 if (!is_held()) return;
                 has_work_ = work.ready() > refusals_.waiting();
                 const steady_time next = now() + search_pause_for(about_.settings());
                 if (!has_work_) search_at_ = std::max(search_at_, std::min(next, held_until_));
               });
  reader_.deadline += k_watch_time;
}

bool courier::pull() {
  if (depot_.pulls == depot_.limits.pulls_max() || own_.requests >= window_) return false;
  if (needed_bytes_ > 0 && !depot_.limits.has_memory(used(), needed_bytes_)) return false;
  needed_bytes_ = 0;
  asked_ = std::min(window_ - own_.requests, depot_.limits.room_for(used()));
  if (asked_ == 0) return false;
  ++depot_.pulls;
  pulls_since_ = now();
  add_usage({.requests = asked_});
  // The refused records may all be first in line.
  const std::uint64_t passed = is_held() ? refusals_.waiting() : 0;
  const auto send_all = [this, passed](const consumers_reply& reply) {
    const v1::Subscription& about = reply.consumers->subscriptions().subscriptions(0);
    const bool is_same = about.id() == about_.id() && about.settings().has_webhook();
    const leases got = is_same ? std::exchange(pulled_, {}) : leases();
    const std::uint64_t requests_max = own_.requests;
    end_pull();
    if (is_same) take_settings(about);
    for (const leased_records& lease : got) {
      const std::uint64_t offset = lease.frames.at(0).base_offset.value();
      const bool waits = (passed > 0 || is_held()) && refusals_.waits({lease.stream_id, offset});
      if (waits || sent_.size() >= requests_max || !send(lease)) give_back(lease.lease, offset);
    }
  };
  reader_.pull({.from = key(),
                .leases = static_cast<std::uint32_t>(asked_ + passed),
                .worker = "webhook@" + depot_.service.node.node_id(),
                .pushes = true},
               [this, send_all](const leases& got) {
                 has_work_ = got.size() >= asked_ && !is_held();
                 pulled_ = got;
                 if (got.empty()) return end_pull();
                 reader_.read(subscriptions_query{.name = about_.name(), .with_lag = false},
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
  remove_usage({.requests = std::exchange(asked_, 0)});
}

bool courier::send(const leased_records& lease) {
  const v1::SubscriptionSettings& settings = about_.settings();
  const std::uint64_t offset = lease.frames.at(0).base_offset.value();
  const std::uint64_t size = lease.frames[0].payload.size();
  const bool is_large = size > k_large_record_bytes;
  if (!may_send() || settings.paused() || sent_.size() >= window_) return false;
  if (is_large && !depot_.limits.has_memory(used(), size)) {
    needed_bytes_ = size;
    return false;
  }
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
  post.fields.insert(post.fields.end(), headers_.begin(), headers_.end());
  // may_send() has shown that the URL and the headers are valid.
  post.check_address = [&allow = depot_.allowed->allow,
                        where = *outbound::parse_url(post.url)](const std::string& address) {
    return allow.check_address(where, address);
  };
  const std::uint64_t bytes = is_large ? post.body.size() : 0;
  const std::uint64_t number = *depot_.poster.start(std::move(post));
  sent_[number] = {.lease = lease.lease,
                   .record = {lease.stream_id, offset},
                   .request = refusals_.start(),
                   .attempt = lease.attempt,
                   .bytes = bytes,
                   .version = version_,
                   .started = now(),
                   .renew_at = now() + milliseconds(settings.lease_ms() / 4)};
  depot_.senders[number] = this;
  add_usage({1, bytes});
  return true;
}

courier::delivery courier::remove(std::uint64_t post) {
  delivery ended = std::move(sent_.at(post));
  sent_.erase(post);
  depot_.poster.cancel(post);
  depot_.senders.erase(post);
  remove_usage({1, ended.bytes});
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
  // An answer from before a change says nothing about the present receiver.
  const bool is_current = ended.version == version_;
  // With Retry-After, the receiver itself says that the record will get through later.
  if (how.what == verdict::unavailable && (!how.is_refusal || how.delay > 0ms))
    refusals_.acquit_all();
  const bool is_blamed =
      is_current && how.is_refusal && refusals_.refuse(ended.record, ended.request, now());
  if (how.what == verdict::done || how.what == verdict::retry || is_blamed) {
    use_attempt(ended, how);
    return now() - ended.started;
  }
  give_back(ended.lease, ended.record.second, is_current ? how.error : "");
  if (is_current && how.what == verdict::unavailable) slow_down(how);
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

void courier::use_attempt(const delivery& ended, const verdict& how) {
  v1::Ack& ack = acks_.emplace_back();
  ack.set_lease(ended.lease);
  ack.set_action(how.what == verdict::done ? v1::Ack::DONE : v1::Ack::RETRY);
  ack.set_error(proto::short_error(how.error));
  if (how.delay > 0ms) ack.set_delay_ms(static_cast<std::uint64_t>(how.delay.count()));
  if (how.what == verdict::done) refusals_.accept(ended.record, ended.request);
  if (!how.is_refusal || ended.attempt >= about_.settings().max_attempts())
    refusals_.forget(ended.record);
  if (is_held() && ended.started <= failed_at_) return;
  held_until_ = {};
  window_ = std::min(window_ + 1, about_.settings().webhook().concurrency());
  backoff_.reset();
}

// Requests that fail together count as one failure.
void courier::slow_down(const verdict& how) {
  window_ = 1;
  failed_at_ = now();
  has_work_ = false;
  if (how.delay == 0ms && !is_held()) held_until_ = now() + backoff_.next();
  search_at_ =
      std::max(search_at_, now() + std::max(how.delay, search_pause_for(about_.settings())));
  if (how.is_refusal && !refusals_.is_full()) {
    held_until_ = std::max(held_until_, search_at_ + k_search_lead);
  } else {
    held_until_ = search_at_ = std::max(held_until_, search_at_);
  }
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
