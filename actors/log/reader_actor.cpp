#include "actors/log/reader_actor.hpp"

#include "actors/replica/log_store.hpp"

#include <fmt/format.h>

namespace cairn::actors {

reader_state::reader_state(caf::event_based_actor* self, reader_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "reader", config_.name, config_.parent) {}

caf::behavior reader_state::make_behavior() {
  return {
      [this](const cold_read& work) { return read(work); },
      [this](const load_entries& work) { return load(work); },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(
            self_->id(), self_->mailbox().size(),
            fmt::format("{} bytes read from the disk, {} faults", read_bytes_, faults_));
      },
  };
}

read_outcome reader_state::read(const cold_read& work) {
  const auto busy = stats_.enter();
  auto outcome = stream_reader(config_.streams, config_.reader).read(work.request, false);
  cold_read_done done;
  for (const auto& frame : outcome.reply.frames)
    done.size_bytes += frame.payload.size();
  read_bytes_ += done.size_bytes;
  if (outcome.code == errc::corruption || outcome.code == errc::io_error) ++faults_;
  if (work.segment) config_.admission->cold_reads.remove(1);
  config_.observer->cold_read(outcome.code, done.size_bytes);
  self_->send(work.segment, std::move(done));
  return outcome;
}

loaded load_answer(const raft::load_request& request, result<std::vector<raft::entry>> entries) {
  loaded answer;
  answer.peer = request.peer;
  answer.request = request.request;
  if (entries) {
    answer.entries = std::move(*entries);
  } else {
    answer.code = entries.code();
    answer.detail = entries.error().detail;
  }
  return answer;
}

loaded reader_state::load(const load_entries& work) {
  const auto busy = stats_.enter();
  const auto& wanted = work.request;
  auto answer = load_answer(wanted, read_raft_entries(*config_.reader, wanted.first, wanted.last,
                                                      wanted.bytes_max, true));
  for (const auto& entry : answer.entries)
    read_bytes_ += entry.payload.size();
  if (answer.code == errc::corruption || answer.code == errc::io_error) ++faults_;
  return answer;
}

}  // namespace cairn::actors
