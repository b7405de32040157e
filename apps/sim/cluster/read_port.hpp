// Runs a node's reads with the real read_scheduler, as a gateway port does. The page cache, the
// time that the disk takes and the loss of a segment's actor are drawn at random.
#pragma once

#include "actors/reads/read_scheduler.hpp"

#include <map>

namespace cairn::sim {

class node;

/// Ends with the node's process, and its callbacks with it.
class read_port {
public:
  /// `is_hindered`: the leader, the bucket or damage gives the read a reason to fail.
  using read_done = std::function<void(const actors::read_outcome& got, bool is_hindered)>;

  explicit read_port(node& of);

  /// If it is linearizable, the node must have applied the log up to `acknowledged` before it
  /// reads. After this call, drive it.
  void start(request_id id, read_request request, read_done done, record_offset acknowledged = {});
  /// Its callback does not run.
  void cancel(request_id id);
  /// True if it sleeps until something changes.
  [[nodiscard]] bool is_waiting(request_id id) const { return scheduler_.is_waiting(id); }

  void drive(bool log_has_grown = false);

private:
  struct open_read {
    read_done done;  // null once it is cancelled
    record_offset acknowledged;
    bool is_hindered = false;
  };

  void ask(request_id id, actors::ask_leader question);
  void ask(request_id id, actors::search question);
  void ask(request_id id, actors::segment_read question);
  void ask(request_id id, actors::pack_read question);
  void ask(request_id id, actors::repair_step question);
  void await_repair(request_id id, const actors::repair_step& step);
  void hinder(request_id id);
  void finish(request_id id, const actors::read_outcome& got);
  [[nodiscard]] actors::stream_reader reader() const;

  node& node_;
  actors::log_observer metrics_;
  actors::read_scheduler scheduler_;
  std::map<request_id, open_read> open_;
  std::optional<request_id> outdated_read_;  // it has just read a file that may have been damaged
  std::uint64_t alarm_ns_ = UINT64_MAX;      // the earliest that is set
};

}  // namespace cairn::sim
