// A cluster in one thread. Each node runs the real replica, Raft core and storage code. Disks,
// network and clocks are simulated. It checks the guarantees of Raft after every event, and keeps a
// model of what is committed. It knows no fault and no workload: those are its observers.
#pragma once

#include "apps/sim/base/simulation.hpp"
#include "apps/sim/cluster/node.hpp"
#include "apps/sim/cluster/options.hpp"
#include "apps/sim/cluster/watched_bucket.hpp"
#include "apps/sim/model/flag_book.hpp"
#include "apps/sim/model/model.hpp"
#include "apps/sim/model/truth.hpp"

#include <deque>

namespace cairn::sim {

/// The seed and the calls determine all that happens.
class cluster : public simulation {
public:
  /// No node runs yet.
  cluster(std::uint64_t seed, swarm chosen);
  cluster(const cluster&) = delete;
  cluster& operator=(const cluster&) = delete;

  /// It must outlive the last event. Observers are told in the order in which they were added.
  void add(observer& one) { observers_.push_back(&one); }
  template <class Event, class... Arguments>
  void tell(Event event, Arguments&... arguments) const {
    for (observer* const one : observers_)
      (one->*event)(arguments...);
  }
  /// Null: it has no such observer.
  template <class Observer>
  [[nodiscard]] Observer* find() const {
    for (observer* const one : observers_) {
      if (auto* const found = dynamic_cast<Observer*>(one)) return found;
    }
    return nullptr;
  }

  /// Gives the voters their first configuration, and starts all nodes. Call it once.
  void start();
  /// True until stop_faults().
  [[nodiscard]] bool has_faults() const { return has_faults_; }
  /// Heals the network and shortens disk delays. Nodes that stop from now on return at once.
  void stop_faults();
  /// Clears disk faults, and resumes or starts every node that can run.
  void revive();

  [[nodiscard]] node& at(raft::node_id id) { return nodes.at(id.value() - 1); }
  /// That of the highest term, because an older one may not have stepped down yet. Null: none.
  [[nodiscard]] node* leader();
  /// As that node knows them. @pre it is up.
  [[nodiscard]] std::vector<node*> members_of(const node& one);
  /// True if there is a leader, and each member that is not ruined is ready and has all entries.
  [[nodiscard]] bool has_converged();
  /// True if it has converged, and no observer is busy.
  [[nodiscard]] bool is_at_rest() {
    return std::ranges::none_of(observers_, &observer::is_busy) && has_converged();
  }
  [[nodiscard]] bool has_bad_disk() const {
    return std::ranges::any_of(nodes, &node::has_bad_disk);
  }

  void send(const node& from, raft::node_id to, wire::envelope_parts parts);
  /// Cuts all links of a node, in both directions.
  void cut_off(const node& one);
  /// Call it after a change of the links. Nodes notice them after a delay.
  void links_changed();
  /// Ends all cuts and clogs after this time, unless it is called again before.
  void heal_after(std::uint64_t delay_ns);

  // For scripts: these run events until that node answers. If it does not, the run fails.
  append_outcome write(node& to, const proto::command& c);
  actors::read_outcome read(node& from, read_request request);

  /// Applies what is newly committed to the model.
  void follow_commits();
  /// @pre it is committed.
  [[nodiscard]] const raft::entry& entry(log_index index) const {
    return written.at({index, log.term_of(index)});
  }

  /// Of the last committed entry. 0: there is none.
  [[nodiscard]] unix_ms log_ms() const {
    return records.applied() == log_index{} ? 0 : entry(records.applied()).timestamp_ms;
  }
  [[nodiscard]] unix_ms true_ms() const {
    return k_epoch_ms + static_cast<unix_ms>(now_ns() / k_ns_per_ms);
  }
  /// 0 if that time has passed.
  [[nodiscard]] std::uint64_t time_to(std::uint64_t due_ns) const {
    return due_ns - std::min(due_ns, now_ns());
  }
  [[nodiscard]] std::uint64_t client_deadline_ns() const {
    return now_ns() + options[opt::client_timeout_ms] * k_ns_per_ms;
  }
  /// For requests. It is unique in the run.
  std::uint64_t next_id() { return ++last_id_; }
  /// For records, each of which has a value of its own.
  std::uint64_t next_value() { return ++last_value_; }
  [[nodiscard]] std::uint64_t last_value() const { return last_value_; }

  swarm options;
  network net;
  std::shared_ptr<watched_bucket> bucket;  ///< null without opt::upload_ms
  bool keepers_rest = false;               ///< so that the members can be compared
  flag_book flags;
  /// The cluster version of the committed configuration. If that names none: the highest that any
  /// node has started with.
  std::uint32_t version = proto::k_cluster_version_first;

  truth log;
  std::map<std::pair<log_index, term_id>, raft::entry> written;  ///< by any node
  model records;
  /// One observer may replace it, to tell the model what it cannot know by itself.
  std::function<void(const raft::entry&)> apply_to_model = [this](const raft::entry& e) {
    records.apply(e);
  };

  std::deque<node> nodes;  ///< by index

private:
  void deliver(const packet& p);

  std::vector<observer*> observers_;
  bool has_faults_ = true;
  std::uint64_t last_cut_ = 0;
  std::uint64_t last_id_ = 0;
  std::uint64_t last_value_ = 0;
};

}  // namespace cairn::sim
