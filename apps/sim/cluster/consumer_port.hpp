// What a gateway port does for subscriptions, on a simulated machine: it runs the real dispatcher
// and task runner on the machine's replica and reads.
#pragma once

#include "actors/reads/read_scheduler.hpp"
#include "actors/subscriptions/dispatcher.hpp"
#include "actors/subscriptions/task_runner.hpp"
#include "apps/sim/base/scheduler.hpp"
#include "apps/sim/cluster/write_gate.hpp"

namespace cairn::sim {

/// Ends with the machine's process, before the gate and the reads.
class consumer_port final : public actors::log_access {
public:
  static constexpr actors::client_token k_client = 1002;
  /// Its reads have higher ids than those of other clients.
  static constexpr request_id k_ids_from = std::uint64_t{1} << 40U;
  static constexpr std::uint64_t k_write_ns = 3 * k_ns_per_s;

  /// `wake` must drive the replica and the reads soon, but not inside the call.
  consumer_port(write_gate& gate, actors::read_scheduler& reads, const scheduler& time,
                std::function<void()> wake)
      : gate_(gate), reads_(reads), time_(time), wake_(std::move(wake)) {}

  request_id read(read_request request, std::function<void(actors::read_outcome)> done) override {
    open_read& open = open_reads_[++last_id_] = {std::move(done), {}};
    if (const auto* const query = request.as<work_query>(); query != nullptr && !query->on_disk)
      open.looks_at = *query;
    reads_.start(last_id_, std::move(request), now_ns());
    wake_();
    return last_id_;
  }

  void cancel(request_id id) override {
    open_reads_.erase(id);
    reads_.cancel(id);
  }

  void write(proto::command c, std::function<void(append_outcome)> done) override {
    append_item item = proto::encode_write({&c, 1});
    item.id = ++last_id_;
    item.deadline_ns = now_ns() + k_write_ns;
    if (const status taken = gate_.submit(k_client, item); !taken) {
      after(std::chrono::milliseconds(1), [done = std::move(done), why = taken.error()] {
        done({.code = why.code, .detail = why.detail});
      });
      return;
    }
    open_writes_[item.id] = std::move(done);
    wake_();
  }

  [[nodiscard]] std::uint64_t now_ns() const override { return time_.now_ns(); }

  /// Ignores the answer to a read that was cancelled.
  void take(request_id id, actors::read_outcome got) {
    if (const auto open = open_reads_.extract(id)) open.mapped().done(std::move(got));
  }

  /// False: no such write is open.
  [[nodiscard]] bool take(const append_outcome& outcome) {
    const auto open = open_writes_.extract(outcome.id);
    if (open) open.mapped()(outcome);
    return !open.empty();
  }

  /// The looks of the pulls that sleep until the state changes.
  [[nodiscard]] std::vector<work_query> sleeping() const {
    std::vector<work_query> looks;
    for (const auto& [id, open] : open_reads_) {
      if (reads_.is_waiting(id) && !open.looks_at.of.name.empty()) looks.push_back(open.looks_at);
    }
    return looks;
  }

  actors::dispatcher pulls{*this};
  actors::task_runner tasks{*this};

private:
  struct open_read {
    std::function<void(actors::read_outcome)> done;
    work_query looks_at;  // only if it takes any work
  };

  write_gate& gate_;
  actors::read_scheduler& reads_;
  const scheduler& time_;
  const std::function<void()> wake_;
  request_id last_id_ = k_ids_from;
  std::map<request_id, open_read> open_reads_;
  std::map<request_id, std::function<void(append_outcome)>> open_writes_;
};

}  // namespace cairn::sim
