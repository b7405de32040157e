#pragma once
// The RaftActors of several nodes. Their logs are vectors.

#include "actors/log/raft_actor.hpp"
#include "tests/actor/actor_rig.hpp"
#include "tests/support/members.hpp"
#include "tests/support/seeded_random.hpp"
#include "tests/support/writes.hpp"

#include <fmt/format.h>
#include <map>
#include <memory>
#include <numeric>
#include <string>
#include <vector>

namespace cairn::testing {

/// What a node has on disk, and how it answers.
struct trio_log {
  std::vector<raft::entry> entries;
  log_index published;
  bool hold = false;  ///< queues writes in `held` instead of answering
  bool broken = false;
  std::vector<std::pair<caf::actor, std::shared_ptr<const raft::persist_batch>>> held;

  void apply(const raft::persist_batch& batch) {
    if (batch.truncate_from) entries.resize(batch.truncate_from->value() - 1);
    for (const raft::entry& e : batch.entries)
      entries.push_back(e);
  }
  [[nodiscard]] record_offset end() const {
    return entries.empty() ? record_offset{} : entries.back().next_offset();
  }
};

inline caf::behavior fake_log(caf::event_based_actor* self, std::shared_ptr<trio_log> log) {
  return {
      [self, log](const actors::persist& write) {
        const auto to = caf::actor_cast<caf::actor>(self->current_sender());
        if (log->hold) {
          log->held.emplace_back(to, write.batch);
          return;
        }
        actors::persisted done;
        done.ticket = write.batch->ticket;
        done.room_bytes = 64 * k_mib_bytes;
        done.room_frames = 1'000'000;
        if (log->broken) {
          done.code = errc::io_error;
          done.detail = "the disk is broken";
        } else {
          log->apply(*write.batch);
        }
        self->send(to, std::move(done));
      },
      [](const actors::reserve_room&) {
        return actors::room_reserved{.code = errc::none,
                                     .detail = {},
                                     .room_bytes = 64 * k_mib_bytes,
                                     .room_frames = 1'000'000};
      },
      [log](const actors::load_entries& want) {
        actors::loaded out;
        out.peer = want.request.peer;
        out.request = want.request.request;
        for (auto i = want.request.first; i < want.request.last; i = i.next())
          out.entries.push_back(log->entries.at(i.value() - 1));
        return out;
      },
      [](const actors::attach_raft&) {},
      [](actors::close_log) { return actors::log_closed{}; },
  };
}

class raft_trio : public actor_rig {
public:
  struct node {
    std::string name;
    std::uint64_t number = 0;
    std::shared_ptr<trio_log> log = std::make_shared<trio_log>();
    std::shared_ptr<actors::admission_control> admission =
        std::make_shared<actors::admission_control>(actors::log_limits{});
    std::shared_ptr<actors::raft_view> view = std::make_shared<actors::raft_view>();
    actors::node_events_ptr events;
    std::shared_ptr<actors::log_observer> observer = std::make_shared<actors::log_observer>();
    caf::actor storage;
    caf::actor raft;
  };

  explicit raft_trio(std::uint64_t count) : actor_rig(3) {
    network.link_all();
    for (std::uint64_t i = 1; i <= count; ++i) {
      node& n = nodes_[i];
      n.number = i;
      n.name = fmt::format("n{}", i);
      start(i, count);
    }
    run();
  }
  ~raft_trio() {
    for (auto& [number, n] : nodes_)
      stop(number);
    nodes_.clear();
    kill_all();
  }

  node& operator[](std::uint64_t number) { return nodes_.at(number); }

  void start(std::uint64_t number, std::uint64_t count) {
    node& n = nodes_.at(number);
    n.storage = system.spawn(fake_log, n.log);
    actors::raft_actor_config config;
    config.env = &env;
    config.hub = &network.hub(n.name);
    config.log = n.storage;
    config.node = caf::actor{sink_};
    config.cluster_id = "c";
    config.replica.core.self = raft::node_id(number);
    config.boot = bootstrap(*n.log, count);
    config.unapplied.assign(n.log->entries.begin(), n.log->entries.end());
    config.random = std::make_shared<seeded_random<raft::random_source>>(number);
    config.admission = n.admission;
    config.observer = n.observer;
    config.view = n.view;
    config.node_id = n.name;
    n.events = std::make_shared<actors::node_events>(env, number);
    config.events = n.events;
    config.publish = [log = n.log](log_index last) -> result<record_offset> {
      log->published = std::max(log->published, last);
      return last.value() == 0 ? record_offset{} : log->entries.at(last.value() - 1).next_offset();
    };
    n.raft = system.spawn<actors::raft_actor>(std::move(config));
  }
  /// As kill -9: nothing is closed.
  void stop(std::uint64_t number) {
    node& n = nodes_.at(number);
    if (!n.raft) return;
    network.stop(n.name);
    caf::anon_send_exit(n.raft, caf::exit_reason::kill);
    caf::anon_send_exit(n.storage, caf::exit_reason::kill);
    n.raft = nullptr;
    n.storage = nullptr;
    run();
  }
  void pass(std::uint64_t ms) { advance(milliseconds(ms)); }
  std::uint64_t elect(std::uint64_t except = 0) {
    for (int i = 0; i < 200; ++i) {
      pass(50);
      for (auto& [number, n] : nodes_) {
        if (number != except && n.raft && leads(number)) {
          pass(200);
          return number;
        }
      }
    }
    FAIL("no leader");
    return 0;
  }
  [[nodiscard]] bool leads(std::uint64_t number) {
    return nodes_.at(number).view->get()->lead.as == raft::role::leader;
  }
  std::uint64_t other_than(std::uint64_t a, std::uint64_t b = 0) {
    for (auto& [number, n] : nodes_) {
      if (number != a && number != b) return number;
    }
    return 0;
  }

  /// A client of one node: collects its answers.
  struct client {
    std::map<request_id, append_outcome> answers;
    std::uint32_t durable_on = 0;
    std::uint32_t replicas = 0;
    std::size_t advanced = 0;
    caf::actor handle;
  };
  std::shared_ptr<client> make_client() {
    auto made = std::make_shared<client>();
    made->handle = system.spawn([made = made.get()](caf::event_based_actor*) -> caf::behavior {
      return {
          [made](const append_outcomes& outcomes) {
            for (const auto& item : outcomes.items)
              CHECK(made->answers.emplace(item.id, item).second);
            made->durable_on = outcomes.durable_on;
            made->replicas = outcomes.replicas;
          },
          [made](const actors::log_advanced&) { ++made->advanced; },
      };
    });
    keep(made->handle);
    clients_.push_back(made);
    return made;
  }
  void append(const client& from, std::uint64_t to, request_id id, bool conditional = false,
              std::uint64_t expected = 0) {
    const std::string text = fmt::format("record {}", id);
    proto::command c = testing::append_of(text);
    if (conditional) c.expected = record_offset(expected);
    append_item item = testing::write_of(c);
    item.id = id;
    item.deadline_ns = env.monotonic_ns() + 10'000'000'000;
    item.received_ns = env.monotonic_ns();
    CHECK(nodes_.at(to).admission->admit_append(item.payload.size()));
    actors::append_batch batch;
    batch.port = from.handle;
    batch.items.push_back(std::move(item));
    caf::anon_send(nodes_.at(to).raft, std::move(batch));
  }
  /// Asks a RaftActor; the answer is there once the actors have run.
  template <class Answer, class Question>
  std::shared_ptr<std::optional<Answer>> ask(std::uint64_t of, Question question) {
    return request<Answer>(nodes_.at(of).raft, std::move(question));
  }

private:
  /// Writes the first entry, which makes nodes 1..count voters.
  static raft::boot_state bootstrap(trio_log& log, std::uint64_t count) {
    std::vector<std::uint64_t> numbers(count);
    std::iota(numbers.begin(), numbers.end(), 1);
    raft::entry& first = log.entries.emplace_back();
    first.index = log_index(1);
    first.term = term_id(1);
    first.kind = raft::entry_kind::config;
    first.payload = raft::encode(voters_of(numbers));
    raft::boot_state boot;
    boot.state.term = first.term;
    boot.last = first.index;
    boot.terms.push_back({first.index, first.term});
    boot.configs.push_back({first.index, voters_of(numbers)});
    return boot;
  }

  caf::scoped_actor sink_{system};
  std::map<std::uint64_t, node> nodes_;
  std::vector<std::shared_ptr<client>> clients_;
};

}  // namespace cairn::testing
