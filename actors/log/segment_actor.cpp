#include "actors/log/segment_actor.hpp"

#include "storage/base/plural.hpp"

#include <caf/result.hpp>
#include <fmt/format.h>

namespace cairn::actors {

segment_state::segment_state(caf::event_based_actor* self, segment_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "segment", config_.name, config_.parent, config_.restarts) {}

caf::behavior segment_state::make_behavior() {
  return {
      [this](segment_read& wanted) { return read(wanted); },
      [this](const pack_read& wanted) { return download(wanted); },
      [this](const repair_segment& wanted) { return repair(wanted); },
      [this](const segment_facts& facts) {
        const auto busy = stats_.enter();
        config_.facts = facts;
      },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(self_->id(), self_->mailbox().size(), state_line());
      },
  };
}

caf::result<segment_records> segment_state::read(segment_read& wanted) {
  const auto busy = stats_.enter();
  // The reader asks the next segment for the rest.
  if (const segment_facts& facts = config_.facts; facts.closed)
    std::erase_if(wanted.runs, [&](const auto& r) { return r.position >= facts.end.value(); });
  if (wanted.runs.empty())
    return segment_records{errc::unavailable, "the records are in a later segment"};
  if (reads_.waiting >= config_.reads_max) {
    return segment_records{
        errc::overloaded, fmt::format("{} reads are already waiting for the disk", reads_.waiting)};
  }
  const std::size_t jobs = reads_.open.size();
  const auto& reader = config_.readers[(self_->id() + read_count_++) % config_.readers.size()];
  auto promise = share<segment_records>(reads_, wanted, reader);
  if (reads_.open.size() == jobs) ++merged_count_;
  return promise;
}

// Each read_scheduler limits how many reads it lets wait here. Equal reads share no job, because an
// earlier one may have seen an older state. The object_reader lets them share their requests.
caf::result<read_outcome> segment_state::download(const pack_read& wanted) {
  const auto busy = stats_.enter();
  ++read_count_;
  ++downloads_;
  caf::response_promise promise = self_->make_response_promise();
  ask<read_outcome>(config_.bucket, wanted, [this, promise](const read_outcome& got) mutable {
    --downloads_;
    read_bytes_ += payload_bytes(got.reply);
    promise.deliver(got);
  });
  return promise;
}

caf::result<repair_result> segment_state::repair(const repair_segment& wanted) {
  const auto busy = stats_.enter();
  if (frame_repairs_.waiting + table_repairs_.waiting >= k_repair_waiters_max)
    return repair_result{errc::overloaded, "too many reads are waiting for a repair"};
  return share<repair_result>(wanted.of_table ? table_repairs_ : frame_repairs_, wanted.what,
                              wanted.by);
}

template <class Answer, class Question>
caf::response_promise segment_state::share(shared_jobs<Question>& jobs, const Question& question,
                                           const caf::actor& worker) {
  auto job = std::ranges::find_if(jobs.open, [&](const auto& j) { return j.first == question; });
  if (job == jobs.open.end()) {
    job = jobs.open.insert(job, {question, {}});
    ask<Answer>(worker, question, [this, &jobs, job](const Answer& answer) {
      if constexpr (std::is_same_v<Answer, segment_records>) count(answer);
      for (caf::response_promise& promise : job->second)
        promise.deliver(answer);
      jobs.waiting -= job->second.size();
      jobs.open.erase(job);
    });
  }
  ++jobs.waiting;
  return job->second.emplace_back(self_->make_response_promise());
}

template <class Answer, class Question, class Done>
void segment_state::ask(const caf::actor& worker, const Question& question, Done done) {
  auto answered = [this, done](const Answer& answer) mutable {
    const auto busy = stats_.enter();
    done(answer);
  };
  self_->request(worker, caf::infinite, question)
      .then(answered, [answered](const caf::error& why) mutable {
        answered(
            {errc::unavailable, "an actor stopped before it answered: " + caf::to_string(why)});
      });
}

void segment_state::count(const segment_records& got) {
  for (const shared_bytes& bytes : got.bytes)
    read_bytes_ += bytes.size();
}

std::string segment_state::state_line() const {
  const segment_facts& facts = config_.facts;
  const std::size_t for_repair = frame_repairs_.waiting + table_repairs_.waiting;
  const char* state = facts.closed ? "closed" : "open";
  if (facts.is_pack) state = "in the bucket";
  if (facts.health == segment_health::damaged) state = "damaged";
  if (facts.health == segment_health::repairing || for_repair > 0) state = "being repaired";
  // An open segment grows with each append, which sends no message to this actor.
  const record_offset end =
      facts.closed ? facts.end : std::max(config_.id.begin, config_.reader->end_offset());
  return fmt::format("{}, positions [{}, {}), {} bytes; {}, {} merged, {} waiting, {} bytes read",
                     state, config_.id.begin.value(), end.value(),
                     facts.closed ? facts.size_bytes : config_.reader->active_bytes(),
                     plural(read_count_, "read"), merged_count_,
                     reads_.waiting + downloads_ + for_repair, read_bytes_);
}

}  // namespace cairn::actors
