#include "net/kafka/exchange.hpp"

namespace cairn::net::kafka {

/// One call to the node.
class exchange::node_call final : public request {
public:
  node_call(exchange& owner, std::function<void(const failure&)> failed, bool waits_for_others)
      : request(owner.service(), "kafka"),
        may_wait_long(waits_for_others),
        of_(owner),
        failed_(std::move(failed)) {
    who = owner.who;
    queue = owner.client.queue;
    started = service().now;
  }

  void fail(const failure& what) override {
    cancel();
    failed_(what);
  }

  [[nodiscard]] std::optional<failure> recheck() override {
    auto refused = of_.recheck();
    if (refused && !refused->denied) of_.client.end(refused->detail);
    return refused;
  }

  const bool may_wait_long;
  steady_time write_until{};

private:
  // One request has many topics. A fetch checks each of them when all reads are done.
  [[nodiscard]] std::optional<failure> recheck_read() override { return std::nullopt; }
  [[nodiscard]] steady_time write_deadline() const override { return write_until; }

  exchange& of_;
  std::function<void(const failure&)> failed_;
};

session::session(port_context& home)
    : client_connection(home.loop, home.loop.config().limits.handshake, false), port(home) {}

exchange::exchange(session& owner) : client(owner) {}

exchange::~exchange() {
  for (const auto& one : calls_)
    one->cancel();
}

template <class T, class Submit>
void exchange::make_call(completion<T> done, bool waits, Submit submit) {
  const auto ended =
      std::make_shared<completion<T>>([this, done = std::move(done)](outcome<T> got) {
        CAIRN_CHECK(pending_ > 0, "a call of {} ends twice", called->name);
        if (--pending_ == 0) client.wake();
        done(std::move(got));
      });
  ++pending_;
  node_call& made = *calls_.emplace_back(std::make_unique<node_call>(
      *this, [ended](const failure& what) { (*ended)(what); }, waits));
  submit(made, [ended](outcome<T> got) { (*ended)(std::move(got)); });
}

void exchange::write(proto::command c, std::int64_t timeout_ms, completion<append_receipt> done) {
  // To Kafka, 0 means "do not wait for the result". Such a client does not mind getting it.
  const auto limited_ms = std::clamp<std::uint64_t>(
      timeout_ms > 0 ? static_cast<std::uint64_t>(timeout_ms) : k_append_timeout_ms_default, 100,
      k_append_timeout_ms_max);
  make_call(std::move(done), false, [&](node_call& made, auto ended) {
    made.stream = c.stream;
    made.outcome = write_outcome::rejected;
    made.write_until = service().now + std::chrono::milliseconds(limited_ms);
    made.write({&c, 1}, std::move(ended));
  });
}

void exchange::start_read(read_request question, completion<read_reply> done) {
  const auto* const set = question.as<set_query>();
  make_call(std::move(done), set != nullptr && set->wait.count() > 0,
            [&](node_call& made, auto ended) {
              made.read_as<read_reply>(std::move(question), std::move(ended));
            });
}

void exchange::coordinate(const std::shared_ptr<const v1::GroupCall>& question,
                          std::chrono::milliseconds wait, completion<group_answer> done) {
  make_call(std::move(done), wait.count() > 0, [&](node_call& made, auto ended) {
    // The coordinator may keep the question after the client has left.
    made.coordinate(counted_in(memory(), question), wait, std::move(ended));
  });
}

void exchange::catch_up(std::chrono::milliseconds patience,
                        std::function<void(const std::optional<failure>&)> next) {
  const auto failed = std::make_shared<std::optional<failure>>();
  read(set_query{}, true, [failed](const outcome<set_reply>& got) {
    if (const auto* const why = std::get_if<failure>(&got)) *failed = *why;
  });
  calls_.back()->deadline = service().now + patience;
  then([failed, next = std::move(next)] { next(*failed); });
}

void exchange::then(std::function<void()> next) {
  CAIRN_CHECK(!next_, "{} has two next steps", called->name);
  next_ = std::move(next);
}

void exchange::next_turn(std::function<void()> next) {
  yields_ = true;
  then(std::move(next));
}

void exchange::later(std::function<void()> next) {
  sleeps_ = true;
  then(std::move(next));
}

void exchange::cancel_calls() {
  for (const auto& one : calls_)
    one->cancel();
  if (std::exchange(pending_, 0) > 0) client.wake();
}

void exchange::in_turns(std::size_t first, std::size_t end,
                        const std::function<void(std::size_t)>& step) {
  constexpr std::size_t k_turn_steps = 256;
  const std::size_t next = std::min(end, first + k_turn_steps);
  for (std::size_t i = first; i < next; ++i)
    step(i);
  if (next < end) next_turn([=, this] { in_turns(next, end, step); });
}

const std::shared_ptr<request_memory>& exchange::memory() {
  if (!memory_) memory_ = std::make_shared<request_memory>(service().usage, who.id());
  return memory_;
}

bool exchange::advance() {
  while (pending_ == 0 && !sleeps_) {
    calls_.clear();
    if (!next_) return true;
    if (std::exchange(yields_, false)) {
      client.wake();
      return false;
    }
    std::exchange(next_, nullptr)();
  }
  return false;
}

void exchange::tick(bool stops_waiting) {
  if (std::exchange(sleeps_, false)) client.wake();
  // NOLINTNEXTLINE(modernize-loop-convert): a completion may add calls
  for (std::size_t i = 0; i < calls_.size(); ++i) {
    node_call& one = *calls_[i];
    if (!one.pending()) continue;
    if (service().now > one.deadline) {
      one.fail(one.overdue());
    } else if (stops_waiting && one.may_wait_long) {
      one.fail({errc::unavailable, "the connection is ending"});
    } else if (const auto refused = one.may_wait_long ? one.recheck() : std::nullopt) {
      one.fail(*refused);
    }
  }
}

}  // namespace cairn::net::kafka
