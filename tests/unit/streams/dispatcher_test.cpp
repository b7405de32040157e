// What pulls write and get, on a real log with its reads.
#include "actors/subscriptions/dispatcher.hpp"

#include "actors/reads/read_scheduler.hpp"
#include "actors/replica/log_store.hpp"
#include "actors/streams/stream_store.hpp"
#include "proto/record_codec.hpp"
#include "storage/sim/sim_env.hpp"
#include "tests/unit/streams/subscribed_state.hpp"

namespace cairn::testing {
namespace {

using namespace std::chrono_literals;

/// A log that commits what it writes, with the subscription "sub". Nothing moves outside settle().
class pulled_log : public actors::log_access {
public:
  explicit pulled_log(const v1::SubscriptionSettings& settings = to_prefix_s()) {
    storage::recovery_report report;
    log_ = std::move(*actors::log_store::open(
        env_, {"default", "/log", {.prefill_bytes = 4096, .spare_segments_max = 0}, {}},
        std::make_shared<actors::admission_control>(actors::log_limits{}),
        std::make_shared<actors::log_observer>(), report));
    store_ = std::move(log_->load_streams()->store);
    reads_.emplace(log_->streams(), log_->reader(), log_->admission(), observer_);
    run(creation_of("sub", settings));
  }

  request_id read(read_request request, std::function<void(actors::read_outcome)> done) override {
    readers_[++last_id_] = std::move(done);
    reads_->start(last_id_, std::move(request), now_ns_);
    return last_id_;
  }
  void cancel(request_id id) override {
    readers_.erase(id);
    reads_->cancel(id);
  }
  void write(proto::command c, std::function<void(append_outcome)> done) override {
    v1::ConsumerCommand body;
    const auto* const consumer = c.as<proto::op::consumer>();
    if (consumer != nullptr && body.ParseFromString(std::string(consumer->body)))
      ++written[body.what_case()];
    writes_.emplace_back(write_of(c), std::move(done));
  }
  [[nodiscard]] std::uint64_t now_ns() const override { return now_ns_; }

  /// Runs reads until they rest, and then commits the next write. False: there is none.
  bool step() {
    while (reads_->has_work())
      carry_out(reads_->work());
    if (writes_.empty()) return false;
    const auto [item, done] = std::move(writes_.front());
    writes_.pop_front();
    done(commit(item));
    return true;
  }
  void settle(std::chrono::nanoseconds later = {}) {
    reads_->expire(now_ns_ += static_cast<std::uint64_t>(later.count()));
    for (int steps = 0; step(); ++steps)
      REQUIRE(steps < 1000);
  }

  v1::ConsumerAnswer run(const v1::ConsumerCommand& c) {
    const std::string body = c.SerializeAsString();
    return actors::answer_of(commit(write_of({.what = proto::op::consumer{body}})));
  }
  void append(std::string_view stream, const std::vector<std::string>& values) {
    proto::batch_encoder encoder;
    for (const std::string& value : values)
      encoder.append(as_byte_span(value), proto::value_kind::bytes);
    const proto::encoded_records records = encoder.finish();
    commit(write_of(append_of(records.payload.text(), stream, records.record_count)));
  }
  /// Its answer goes to `answers`, as the values of each lease.
  request_id pull(pull_request request) {
    request.from.name = "sub";
    const request_id id = ++last_id_;
    pulls.pull(id, std::move(request), [this](const result<leases>& got) {
      std::string& text = answers.emplace_back(got ? "" : got.error().detail);
      for (const leased_records& lease : got ? *got : leases{}) {
        text += fmt::format("{}#{}:", lease.stream, lease.attempt);
        for (const record_frame& frame : lease.frames) {
          proto::batch_reader records(frame.payload.span());
          for (proto::record_view record; records.next(record);)
            text += as_text(record.value).substr(0, 1);
        }
        text += ' ';
      }
    });
    return id;
  }

  [[nodiscard]] actors::applied_streams& streams() const { return *log_->streams(); }

  actors::dispatcher pulls{*this};
  std::vector<std::string> answers;
  std::map<v1::ConsumerCommand::WhatCase, int> written;  // through write()

private:
  append_outcome commit(const append_item& item) {
    raft::persist_batch batch;
    const raft::entry& e = batch.entries.emplace_back(
        raft::entry{log_->log().next_index(), term_id(1), raft::entry_kind::data, 0,
                    item.record_count, log_->log().next_offset(), env_.now_ms(), item.payload});
    batch.ticket = raft::persist_ticket(e.index.value());
    if (e.index == log_index(1)) batch.state = {term_id(1), {}};
    std::vector<append_outcome> outcomes;
    REQUIRE(log_->write(batch).ok());
    REQUIRE(log_->publisher().publish(e.index).ok());
    REQUIRE(log_->streams()->apply(e, outcomes).ok());
    reads_->log_grew();
    return outcomes.at(0);
  }
  void carry_out(actors::read_effects out) {
    const actors::stream_reader reader(log_->streams(), log_->reader());
    for (const auto& [id, question] : out.questions) {
      if (const auto* const search = std::get_if<actors::search>(&question)) {
        reads_->found(id, reader.find(search->request));
      } else if (const auto* const runs = std::get_if<actors::segment_read>(&question)) {
        reads_->fetched(id, reader.fetch(*runs));
      } else {
        reads_->confirmed(id, {});
      }
    }
    for (auto& [id, got] : out.answers) {
      if (const auto open = readers_.extract(id)) open.mapped()(std::move(got));
    }
  }

  sim_env env_{1};
  actors::log_observer observer_;
  std::unique_ptr<actors::log_store> log_;
  std::unique_ptr<actors::stream_store> store_;
  std::optional<actors::read_scheduler> reads_;
  std::map<request_id, std::function<void(actors::read_outcome)>> readers_;
  std::deque<std::pair<append_item, std::function<void(append_outcome)>>> writes_;
  request_id last_id_ = 0;
  std::uint64_t now_ns_ = 1;
};

using texts = std::vector<std::string>;

TEST_CASE("dispatcher: an idle pull writes nothing, and ends with its wait") {
  pulled_log log;
  log.pull({.wait = 10s});
  log.pull({});
  log.settle();
  CHECK(log.answers == texts{""});
  log.append("other", {"x"});
  log.settle(9999ms);
  CHECK(log.answers.size() == 1);
  log.settle(1ms);
  CHECK(log.answers == texts{"", ""});
  CHECK(log.written.empty());
}

TEST_CASE("dispatcher: a subscription reads ahead less if memory is short") {
  const auto rows_after_a_pull = [](std::uint64_t budget_bytes, int others, std::uint32_t leases) {
    pulled_log log;
    log.streams().memory.set_budget(budget_bytes);
    for (int i = 0; i < others; ++i)
      log.run(creation_of(fmt::format("other{}", i), to_prefix_s()));
    for (int i = 0; i < 100; ++i)
      log.append(fmt::format("s{}", i), {"x"});
    log.pull({.leases = leases});
    log.settle();
    CHECK(std::ranges::count(log.answers.at(0), '#') == leases);
    return log.streams().memory_used()[actors::state_part::rows] / proto::cost::k_range;
  };
  CHECK(rows_after_a_pull(k_mib_bytes, 0, 1) == 100);
  CHECK(rows_after_a_pull(k_mib_bytes, 9, 1) < 40);
  CHECK(rows_after_a_pull(0, 0, 1) == 16);
  CHECK(rows_after_a_pull(0, 0, 50) == 50);
}

TEST_CASE("dispatcher: 64 waiting pulls and one record write one advance and one lease") {
  for (const auto order : {v1::SubscriptionSettings::STREAM, v1::SubscriptionSettings::NONE}) {
    pulled_log log(to_prefix_s(order));
    for (int i = 0; i < 64; ++i)
      log.pull({.wait = 10s});
    log.settle();
    log.append("s", {"a"});
    log.settle();
    CHECK(log.answers == texts{"s#1:a "});
    CHECK(log.written == decltype(log.written){{v1::ConsumerCommand::kAdvance, 1},
                                               {v1::ConsumerCommand::kLease, 1}});
    CHECK(log.pulls.open_count() == 63);
  }
}

TEST_CASE("dispatcher: the leases of a cancelled pull go to the next, and use no attempt") {
  pulled_log log;
  log.append("s", {"a", "b"});
  const request_id gone = log.pull({.records = 5});
  REQUIRE(log.step());  // the advance; the lease is on its way
  CHECK(log.pulls.cancel(gone));
  log.pull({.records = 5, .wait = 10s});
  log.settle();
  CHECK(log.answers == texts{"s#1:ab "});
}

TEST_CASE(
    "dispatcher: what does not fit into an answer is given back, but one record always fits") {
  pulled_log log;
  log.append("s/1", {std::string(5 * k_mib_bytes, 'a'), "b", "c", "d"});
  log.append("s/2", {"e"});
  log.pull({.leases = 2, .records = 2});
  log.settle();
  log.pull({.leases = 2, .records = 2});
  log.settle();
  CHECK(log.answers == texts{"s/1#1:a ", "s/2#1:e "});
}

TEST_CASE("dispatcher: an answer that is broken off uses no attempt, and a slow one is held") {
  pulled_log log;
  log.append("s", {"a"});
  const auto fate = std::make_shared<answer_fate>(answer_fate::sending);
  log.pull({.fate = fate});
  log.pull({.wait = 10s});
  log.settle();
  log.settle(1s);
  CHECK(log.written[v1::ConsumerCommand::kAcknowledge] == 1);
  CHECK(log.answers.size() == 1);
  *fate = answer_fate::broken;
  log.settle(1s);
  CHECK(log.answers == texts{"s#1:a ", "s#1:a "});
}

TEST_CASE("dispatcher: with little memory an answer is smaller, or is refused at no cost") {
  struct little final : answer_memory {
    std::uint64_t left = 15'000;
    bool grow(std::uint64_t bytes) override { return bytes <= std::exchange(left, 0); }
    void shrink(std::uint64_t) override {}
  };
  pulled_log log;
  log.append("s/1", {std::string(10'000, 'a')});
  log.append("s/2", {std::string(10'000, 'b')});
  const auto memory = std::make_shared<little>();
  for (const bool is_limited : {true, true, false}) {
    log.pull({.leases = 2, .memory = is_limited ? memory : nullptr});
    log.settle();
  }
  CHECK(log.answers == texts{"s/1#1:a ", std::string(k_no_memory_for_pull), "s/2#1:b "});
}

TEST_CASE("dispatcher: a waiting pull notices the end of a pause, and a deletion") {
  v1::SubscriptionSettings settings = to_prefix_s();
  settings.set_paused(true);
  pulled_log log(settings);
  log.append("s", {"a"});
  log.pull({.wait = 10s});
  log.pull({.wait = 10s});
  log.settle();
  CHECK(log.written.empty());
  v1::ConsumerCommand c = proto::command_for({"sub"});
  c.mutable_change()->mutable_settings()->set_paused(false);
  log.run(c);
  log.settle();
  c.mutable_remove();
  log.run(c);
  log.settle();
  CHECK(log.answers == texts{"s#1:a ", "subscription 'sub' does not exist"});
  CHECK(log.pulls.open_count() == 0);
}

}  // namespace
}  // namespace cairn::testing
