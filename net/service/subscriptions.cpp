#include "net/service/subscriptions.hpp"

#include "net/service/consumer_calls.hpp"
#include "net/service/names.hpp"
#include "net/text/scan.hpp"

#include <openssl/rand.h>
#include <set>

namespace cairn::net {
namespace {

std::optional<failure> as_failure(const status& checked) {
  if (checked) return std::nullopt;
  return failure{checked.code(), checked.error().detail};
}

std::optional<failure> require_selection(caller& who, const v1::SubscriptionSettings& settings,
                                         action most, bool is_sent = false) {
  const auto require = [&](action what) {
    if (!is_sent) {
      return who.require_stored(what, proto::selector_of(settings), settings.has_prefix(),
                                "the streams of this subscription");
    }
    return settings.has_prefix() ? who.require_all(what, settings.prefix())
                                 : who.require(what, settings.stream());
  };
  if (auto refused = most == action::read ? std::nullopt : require(most)) return refused;
  return require(action::read);
}

/// Calls `then` if the caller may do `most` with the subscription. The key then has its id, so that
/// the permission does not carry over to a later subscription with this name.
void authorize(request& from, const std::string& name, action most,
               std::function<void(const subscription_key&)> then) {
  if (auto wrong = check_stream_name(name, "subscription")) return from.fail(*wrong);
  if (!from.service().config.keeper) return then({name});
  if (auto refused = from.who.require_some(most)) return from.fail(*refused);
  from.read(
      subscriptions_query{
          .name = name, .page = {.shown = consumers_readable_by(from)}, .with_lag = false},
      [&from, most, then = std::move(then)](const consumers_reply& reply) {
        const v1::Subscription& found = reply.consumers->subscriptions().subscriptions(0);
        if (auto refused = require_selection(from.who, found.settings(), most))
          return from.fail(*refused);
        then({found.name(), found.id()});
      });
}

/// Checks what applying cannot: names, permissions and this node's rules. Completes `define`.
std::optional<failure> prepare(request& from, const std::string& name,
                               v1::ConsumerCommand::Define& define) {
  constexpr int k_salt_bytes = 16;
  const v1::SubscriptionSettings& settings = define.settings();
  if (!settings.dead_letter().empty()) {
    if (auto wrong = check_stream_name(settings.dead_letter(), "dead_letter stream")) return wrong;
    if (auto refused = from.who.require(action::append, settings.dead_letter())) return refused;
  }
  const v1::Webhook& webhook = settings.webhook();
  if (webhook.has_sealed_headers()) return bad_argument("webhook.sealed_headers: cannot be set");
  if (!webhook.header_names().empty() && !webhook.has_headers())
    return bad_argument("webhook.header_names: is only in answers; give headers, or leave it out");
  if (!webhook.has_url() && !webhook.has_headers()) return std::nullopt;
  const webhook_rules* const rules = from.service().config.webhooks.get();
  if (rules == nullptr) {
    return bad_argument(
        "webhook: webhooks are off; start the nodes with --webhook-allow and the receiver's host");
  }
  if (webhook.has_headers()) {
    if (auto wrong = as_failure(rules->seal_headers(name, define))) return wrong;
  }
  if (!webhook.has_url()) return std::nullopt;
  if (auto wrong = as_failure(rules->check_url(webhook.url()))) return wrong;
  std::array<unsigned char, k_salt_bytes> salt{};
  if (RAND_bytes(salt.data(), k_salt_bytes) != 1)
    return failure{errc::internal, "cannot get random bytes for the webhook's secret"};
  define.set_salt(salt.data(), salt.size());
  return std::nullopt;
}

/// Adds the lag to the description in a command's answer.
void complete_description(request& from, const v1::Subscription& stored,
                          std::function<void(v1::Subscription)> done) {
  from.outcome = write_outcome::unknown;  // it is stored, whatever ends the request from here on
  from.read(
      subscriptions_query{.name = stored.name(), .page = {.shown = consumers_readable_by(from)}},
      [stored, done = std::move(done)](const outcome<consumers_reply>& got) {
        // The change has succeeded, even if its lag cannot be told now.
        const auto* const reply = std::get_if<consumers_reply>(&got);
        const v1::Subscription& now =
            reply != nullptr ? reply->consumers->subscriptions().subscriptions(0) : stored;
        done(now.id() == stored.id() ? now : stored);
      });
}

void answer_definition(request& from, const v1::Subscription& stored, bool created,
                       const defined_subscription& done) {
  complete_description(from, stored, [&from, created, done](v1::Subscription about) {
    const webhook_rules* const rules = from.service().config.webhooks.get();
    if (rules != nullptr && about.settings().has_webhook())
      about.set_secret(rules->secret_for(about.salt()));
    proto::hide_secrets(about);
    done(about, created);
  });
}

/// k_cluster_version_scale turns `span_gaps` on unasked. The creation cannot say false instead: it
/// would then be refused if the subscription exists with true.
void turn_off_span_gaps(request& from, const v1::Subscription& created,
                        const defined_subscription& done) {
  from.outcome = write_outcome::unknown;  // it is stored, whatever ends the request from here on
  v1::ConsumerCommand c = proto::command_for({created.name(), created.id()});
  c.mutable_change()->mutable_settings()->set_span_gaps(false);
  send_command(from, c, [&from, done](const v1::ConsumerAnswer& answer, bool) {
    answer_definition(from, answer.subscription(), true, done);
  });  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it
}

void send_definition(request& from, const v1::ConsumerCommand& c, defined_subscription done) {
  send_command(from, c,
               [&from, creates = c.has_create(), asks = c.create().settings().span_gaps(),
                done = std::move(done)](const v1::ConsumerAnswer& answer, bool existed) {
                 const bool created = creates && !existed;
                 if (created && !asks && answer.subscription().settings().span_gaps())
                   return turn_off_span_gaps(from, answer.subscription(), done);
                 answer_definition(from, answer.subscription(), created, done);
               });  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it
}

// A plan is stale only if another seek or a redrive has succeeded, so one of them always ends.
void plan_seek(request& from, const seek_query& query, const defined_subscription& done) {
  from.read(query, true, [&from, query, done](const consumers_reply& planned) {
    const auto finish = [done, warning = planned.consumers->warning()](v1::Subscription about) {
      if (!warning.empty()) about.set_warning(warning);
      proto::hide_secrets(about);
      done(about, false);
    };
    send_command(from, planned.consumers->seek(),
                 [&from, query, done, finish](const v1::ConsumerAnswer& answer, bool) {
                   if (answer.plan_is_stale()) return plan_seek(from, query, done);
                   complete_description(from, answer.subscription(), finish);
                 });
  });
}

v1::RedriveResult with_advice(v1::RedriveResult told, const v1::ConsumerCommand::Redrive& found,
                              const std::string& letters) {
  // Before k_cluster_version_undo, applying only counts them.
  if (told.missing() > 0 && told.missing_offsets().empty()) {
    for (const auto& letter : found.letters()) {
      if (!letter.has_original() && letter.offset() < told.next_offset())
        told.add_missing_offsets(letter.offset());
    }
  }
  const auto& offsets = told.missing_offsets();
  if (offsets.empty()) return told;
  std::string spans;
  for (int first = 0, last = 0; first < offsets.size(); first = ++last) {
    while (last + 1 < offsets.size() && offsets[last + 1] == offsets[last] + 1)
      ++last;
    spans += fmt::format("{}{}", first == 0 ? "" : ",", offsets[first]);
    if (last > first) spans += fmt::format("-{}", offsets[last]);
  }
  told.set_warning(fmt::format(
      "the dead letters in {0} at offsets {1} were passed over, because their original records are "
      "gone. To append their copies again, run: cairn subscriptions requeue --dead-letter={0} "
      "--offsets={1}",
      letters, spans));
  return told;
}

std::optional<failure> check_one_ack(const v1::Ack& ack, std::size_t number) {
  const auto wrong = [number](std::string_view what) {
    return bad_argument(fmt::format("acks[{}].{}", number, what));
  };
  if (ack.lease().empty()) return wrong("lease: missing field");
  if (!v1::Ack::Action_IsValid(ack.action())) return wrong("action: unknown value");
  const bool delays = ack.action() == v1::Ack::DELAY;
  if (ack.has_delay_ms() && ack.action() != v1::Ack::RETRY && !delays)
    return wrong("delay_ms: needs the action retry or delay");
  if (!ack.has_delay_ms() && delays)
    return wrong("delay_ms: missing field; the action delay needs it");
  if (ack.has_lease_ms() && ack.action() != v1::Ack::EXTEND)
    return wrong("lease_ms: needs the action extend");
  status good = proto::check_range("delay_ms", ack.delay_ms(), 0, proto::k_delay_ms_max);
  if (ack.has_lease_ms())
    good = proto::check_range("lease_ms", ack.lease_ms(), proto::k_lease_ms_min,
                              proto::k_lease_ms_max);
  return good ? std::nullopt : std::optional(wrong(good.error().detail));
}

std::optional<failure> check_acks(const ack_request& what) {
  const auto& acks = what.acks.acks();
  if (acks.empty() || static_cast<std::uint64_t>(acks.size()) > proto::k_pull_leases_max)
    return bad_argument(fmt::format("acks: expected 1 to {} elements", proto::k_pull_leases_max));
  std::set<std::uint64_t> named;
  std::size_t number = 0;
  for (const v1::Ack& ack : acks) {
    if (auto wrong = check_one_ack(ack, number)) return wrong;
    const auto lease = what.appends.empty() ? std::nullopt : proto::lease_id::parse(ack.lease());
    if (lease && !named.insert(lease->row).second)
      return bad_argument(fmt::format("acks[{}].lease: is named twice", number));
    ++number;
  }
  // The lease would outlive the request, so a retry could store the appends again.
  if (!what.appends.empty() &&
      std::ranges::all_of(acks, [](const v1::Ack& a) { return a.action() == v1::Ack::EXTEND; }))
    return bad_argument("appends: need an ack that ends its lease, but all of them extend it");
  return std::nullopt;
}

/// Keeps only what applying needs, so that a client cannot fill the log with long texts.
v1::ConsumerCommand command_of(const subscription_key& key, v1::AckList acks) {
  for (v1::Ack& ack : *acks.mutable_acks()) {
    if (ack.lease().size() > proto::lease_id::k_text_bytes_max ||
        !proto::lease_id::parse(ack.lease()))
      ack.clear_lease();
    if (ack.error().empty()) continue;
    const bool is_silent = ack.action() == v1::Ack::EXTEND || ack.action() == v1::Ack::DELAY;
    ack.set_error(is_silent ? "" : proto::short_error(ack.error()));
  }
  v1::ConsumerCommand c = proto::command_for(key);
  c.mutable_acknowledge()->mutable_acks()->Swap(acks.mutable_acks());
  return c;
}

/// The lease ids of a request in one piece, because they wait for the commit and are rarely used.
class sent_leases {
public:
  explicit sent_leases(const v1::AckList& acks) {
    for (const v1::Ack& ack : acks.acks())
      borders_.push_back(text_.append(ack.lease()).size());
  }
  [[nodiscard]] std::string at(std::size_t number) const {
    return text_.substr(borders_.at(number), borders_.at(number + 1) - borders_.at(number));
  }

private:
  std::string text_;
  std::vector<std::size_t> borders_{0};
};

}  // namespace

void create_subscription(request& from, const std::string& name, v1::SubscriptionSettings settings,
                         defined_subscription done) {
  auto wrong = check_stream_name(name, "subscription");
  if (!wrong && settings.has_stream()) wrong = check_stream_name(settings.stream());
  if (!wrong && settings.has_prefix()) wrong = check_selection(settings.prefix());
  if (!wrong) {
    wrong = as_failure(
        proto::check_settings(proto::changed_settings(proto::default_settings(), settings)));
  }
  if (!wrong) wrong = require_selection(from.who, settings, action::manage, true);
  if (wrong) return from.fail(*wrong);
  v1::ConsumerCommand c = proto::command_for({name});
  *c.mutable_create()->mutable_settings() = std::move(settings);
  if (auto refused = prepare(from, c.name(), *c.mutable_create())) return from.fail(*refused);
  send_definition(from, c, std::move(done));
}

void change_subscription(request& from, const std::string& name, v1::SubscriptionSettings change,
                         defined_subscription done) {
  authorize(from, name, action::manage,
            [&from, change = std::move(change), done = std::move(done)](const auto& key) {
              v1::ConsumerCommand c = proto::command_for(key);
              *c.mutable_change()->mutable_settings() = change;
              if (auto refused = prepare(from, c.name(), *c.mutable_change()))
                return from.fail(*refused);
              send_definition(from, c, done);
            });
}

void remove_subscription(request& from, const std::string& name, std::function<void()> done) {
  authorize(from, name, action::manage, [&from, done = std::move(done)](const auto& key) {
    v1::ConsumerCommand c = proto::command_for(key);
    c.mutable_remove();
    send_command(from, c, [done](const v1::ConsumerAnswer&, bool) { done(); });
  });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it

void describe_subscriptions(request& from, subscriptions_query query, bool linearizable,
                            std::function<void(const v1::SubscriptionList&)> done) {
  const bool one = !query.name.empty();
  if (auto wrong = one ? check_stream_name(query.name, "subscription") : std::nullopt)
    return from.fail(*wrong);
  if (auto refused = one ? from.who.require_some(action::read) : std::nullopt)
    return from.fail(*refused);
  query.page.shown = consumers_readable_by(from);
  from.read(std::move(query), linearizable,
            [&from, one, done = std::move(done)](const consumers_reply& reply) {
              v1::SubscriptionList list = reply.consumers->subscriptions();
              for (v1::Subscription& about : *list.mutable_subscriptions()) {
                if (auto refused = one ? require_selection(from.who, about.settings(), action::read)
                                       : std::nullopt)
                  return from.fail(*refused);
                proto::hide_secrets(about);
              }
              done(list);
            });
}

void list_pending(request& from, pending_query query, bool linearizable,
                  std::function<void(const v1::PendingList&)> done) {
  const std::string name = query.of.name;
  authorize(from, name, action::read,
            [&from, query = std::move(query), linearizable,
             done = std::move(done)](const subscription_key& key) mutable {
              query.of = key;
              from.read(query, linearizable,
                        [done](const consumers_reply& reply) { done(reply.consumers->pending()); });
            });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it

void resume_subscription(request& from, const std::string& name, v1::ResumeOptions which,
                         std::function<void(std::uint64_t)> done) {
  if (auto wrong = which.has_stream() ? check_stream_name(which.stream()) : std::nullopt)
    return from.fail(*wrong);
  authorize(from, name, action::manage,
            [&from, which = std::move(which), done = std::move(done)](const auto& key) {
              v1::ConsumerCommand c = proto::command_for(key);
              *c.mutable_resume() = which;
              send_command(from, c, [done](const auto& answer, bool) { done(answer.resumed()); });
            });
}

void seek_subscription(request& from, const std::string& name, v1::SeekOptions to,
                       defined_subscription done) {
  if (auto wrong = as_failure(proto::check_start(to))) return from.fail(*wrong);
  authorize(from, name, action::manage,
            [&from, to = std::move(to), done = std::move(done)](const auto& key) {
              plan_seek(from, {key, std::make_shared<v1::SeekOptions>(to)}, done);
            });
}

void redrive_subscription(request& from, const std::string& name, const v1::RedriveOptions& options,
                          std::function<void(const v1::RedriveResult&)> done) {
  const std::uint64_t limit = options.has_limit() ? options.limit() : proto::k_redriven_max;
  auto wrong = check_stream_name(name, "subscription");
  if (!wrong) wrong = as_failure(proto::check_range("limit", limit, 1, proto::k_redriven_max));
  if (!wrong && !is_stream_name(proto::redrive_cursor_of(name)))
    wrong = bad_argument("name: is too long for the cursor redrive:NAME; use a seek instead");
  if (!wrong) wrong = from.who.require_some(action::manage);
  if (wrong) return from.fail(*wrong);
  auto search = [&from, limit, done = std::move(done)](const consumers_reply& described) {
    const v1::Subscription& about = described.consumers->subscriptions().subscriptions(0);
    const std::string& letters = about.settings().dead_letter();
    auto refused = require_selection(from.who, about.settings(), action::manage);
    if (!refused && !letters.empty()) {
      refused = from.who.require_stored(action::read, letters, false,
                                        "the dead letters of this subscription");
    }
    if (refused) return from.fail(*refused);
    const subscription_key key{about.name(), about.id()};
    from.read(redrive_query{key, letters, static_cast<std::uint32_t>(limit)},
              [&from, key, letters, done](const consumers_reply& found) {
                v1::ConsumerCommand c = proto::command_for(key);
                *c.mutable_redrive() = found.consumers->redrive();
                send_command(from, c, [found, letters, done](const auto& answer, bool) {
                  done(with_advice(answer.redrive(), found.consumers->redrive(), letters));
                });
              });
  };
  from.read(
      subscriptions_query{
          .name = name, .page = {.shown = consumers_readable_by(from)}, .with_lag = false},
      true, std::move(search));
}

void pull_leases(request& from, const std::string& name, const v1::PullOptions& options,
                 pulled_leases done) {
  const std::uint64_t count = options.has_leases() ? options.leases() : 1;
  const std::uint64_t records = options.has_records() ? options.records() : 1;
  for (const status& good :
       {proto::check_range("leases", count, 1, proto::k_pull_leases_max),
        proto::check_range("records", records, 1, proto::k_lease_records_max),
        proto::check_range("wait_ms", options.wait_ms(), 0, k_read_wait_ms_max)}) {
    if (auto wrong = as_failure(good)) return from.fail(*wrong);
  }
  if (options.worker().size() > proto::k_worker_bytes_max) {
    return from.fail(
        bad_argument(fmt::format("worker: is longer than {} bytes", proto::k_worker_bytes_max)));
  }
  pull_request wanted{.leases = static_cast<std::uint32_t>(count),
                      .records = static_cast<std::uint32_t>(records),
                      .wait = std::chrono::milliseconds(options.wait_ms()),
                      .worker = options.worker()};
  authorize(from, name, action::read,
            [&from, wanted = std::move(wanted), done = std::move(done)](const auto& key) mutable {
              wanted.from = key;
              const auto answer =
                  std::make_shared<pull_answer>(from.service().usage, from.who.id());
              wanted.memory = answer;
              wanted.fate = answer->fate();
              from.pull(std::move(wanted), [&from, answer, done](const leases& got) {
                if (auto refused = from.recheck()) return from.fail(*refused);
                done(got, answer);
              });
            });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it

void acknowledge(request& from, const std::string& name, ack_request what,
                 std::function<void(const ack_result&)> done) {
  if (auto wrong = check_acks(what)) return from.fail(*wrong);
  authorize(from, name, action::read,
            [&from, what = std::move(what), done = std::move(done)](const auto& key) mutable {
              sent_leases ids(what.acks);
              const v1::ConsumerCommand c = command_of(key, std::move(what.acks));
              if (what.appends.empty()) {
                return send_command(from, c,
                                    [sent = std::move(ids), done](const auto& answer, bool) {
                                      ack_result got;
                                      for (const std::uint32_t number : answer.lost())
                                        got.lost.push_back(sent.at(number));
                                      done(got);
                                    });
              }
              const std::string body = c.SerializeAsString();
              std::vector<proto::command> parts = commands_of(what.appends);
              parts[0].identity = what.identity;
              parts[0].acks = body;
              append_atomically(from, parts,
                                [done](const auto& receipts) { done({.receipts = receipts}); });
            });  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it
}

}  // namespace cairn::net
