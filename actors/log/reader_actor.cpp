#include "actors/log/reader_actor.hpp"

#include "actors/replica/log_store.hpp"
#include "storage/base/plural.hpp"

#include <fmt/format.h>

namespace cairn::actors {

reader_state::reader_state(caf::event_based_actor* self, reader_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "reader", config_.name, config_.parent) {}

caf::behavior reader_state::make_behavior() {
  return {
      [this](const read_request& request) { return find(request); },
      [this](const segment_read& work) { return read(work); },
      [this](const pack_read& work) {
        const auto busy = stats_.enter();
        auto outcome = stream_reader(config_.streams, config_.reader).read_history(work.request);
        read_bytes_ += payload_bytes(outcome.reply);
        return outcome;
      },
      [this](const load_entries& work) { return load(work); },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(
            self_->id(), self_->mailbox().size(),
            fmt::format("{} bytes read from the disk, {}", read_bytes_, plural(faults_, "fault")));
      },
  };
}

read_outcome reader_state::find(const read_request& request) {
  const auto busy = stats_.enter();
  auto outcome = stream_reader(config_.streams, config_.reader).find(request);
  if (!outcome.unread) count(outcome.code, payload_bytes(outcome.reply));
  return outcome;
}

segment_records reader_state::read(const segment_read& work) {
  const auto busy = stats_.enter();
  auto records = stream_reader(config_.streams, config_.reader).fetch(work);
  std::uint64_t bytes = 0;
  for (const shared_bytes& one : records.bytes)
    bytes += one.size();
  count(records.code, bytes);
  return records;
}

void reader_state::count(errc code, std::uint64_t bytes) {
  read_bytes_ += bytes;
  if (code == errc::corruption || code == errc::io_error) ++faults_;
  config_.observer->cold_read(code, bytes);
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
