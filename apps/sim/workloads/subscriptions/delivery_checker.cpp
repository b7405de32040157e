// Follows the log, and compares each subscription's position and rows with its account.
#include "apps/sim/workloads/subscriptions/delivery_checker.hpp"

#include "actors/state/upkeep/history_table.hpp"
#include "actors/subscriptions/log_access.hpp"
#include "apps/sim/model/records.hpp"
#include "proto/record_walk.hpp"

#include <fmt/format.h>

namespace cairn::sim {
namespace {

bool is_selected(const v1::SubscriptionSettings& settings, const std::string& stream) {
  return settings.has_stream() ? stream == settings.stream()
                               : stream.starts_with(settings.prefix());
}

v1::ConsumerCommand parsed_command(std::string_view body) {
  v1::ConsumerCommand c;
  CAIRN_CHECK(c.ParseFromString(std::string(body)), "a consumer command is malformed");
  return c;
}

std::string text_of_answer(const std::string& bytes) {
  v1::ConsumerAnswer answer;
  return answer.ParseFromString(bytes) ? answer.ShortDebugString() : "(of another kind)";
}

}  // namespace

void delivery_checker::violate(const account& a, std::uint64_t stream, std::uint64_t offset,
                               std::string_view what) {
  violate(fmt::format("subscription {} at position {}: offset {} of stream {} {}", a.key.name,
                      position_, offset, stream, what));
}

void delivery_checker::apply(const raft::entry& e) {
  if (e.record_count == 0) model_.apply(e);
  raft::entry one = e;
  std::vector<proto::command> write;
  byte_span rest = e.payload.span();
  const status done = state_.apply(e, applied_, [&] {
    const std::size_t from = e.payload.size() - rest.size();
    CAIRN_CHECK(proto::next_write(rest, write), "entry {} is malformed", e.index.value());
    one.payload = e.payload.slice(from, e.payload.size() - rest.size() - from);
    one.record_count = 0;
    for (const proto::command& part : write)
      one.record_count += part.positions();
    follow_write(one, write);
    one.base_offset = one.next_offset();
  });
  if (!done) violate(done.error().detail);
}

void delivery_checker::follow_write(const raft::entry& e,
                                    const std::vector<proto::command>& write) {
  write_ = write.data();
  position_ = e.base_offset.value();
  time_ms_ = static_cast<std::uint64_t>(e.timestamp_ms);
  const bool has_acks = !write[0].acks.empty();
  const auto* const consumer = write[0].as<proto::op::consumer>();
  const v1::ConsumerCommand c =
      parsed_command(consumer != nullptr ? consumer->body : write[0].acks);
  account* const a = find(c);
  if (a != nullptr) forget_removed(*a);

  raft::entry admitted = e;
  if (has_acks && refusal_of(c, true) != errc::none) admitted.record_count = 0;
  model_.apply(admitted);
  const bool stored = take_new_records(write);
  const append_outcome& outcome = applied_.outcomes.back();
  for (const proto::command& part : write) {
    if (outcome.code == errc::none) notes_.take(part);
  }
  if (outcome.code == errc::none && !outcome.answer.empty())
    answers_.emplace(e.index, outcome.answer);
  if (consumer == nullptr && !has_acks) return;

  if (has_acks && stored != (outcome.code == errc::none && !outcome.replayed)) {
    return violate(fmt::format("the appends of the ack at position {} are {}", position_,
                               stored ? "refused: " + outcome.detail : "stored, but must not be"));
  }
  counts_.add("leases", "acks with appends", has_acks && stored ? 1 : 0);
  if (c.has_cursor()) return follow_cursor(c, outcome);
  if (!has_acks || stored) follow(c, outcome);
  if (account* const after = find(c)) check_rows(*after);
}

bool delivery_checker::take_new_records(const std::vector<proto::command>& write) {
  bool found = false;
  for (const proto::command& part : write) {
    const auto known = model_.ids().find(std::string(part.stream));
    if (known == model_.ids().end()) continue;
    const auto& [stream, id] = *known;
    for (std::uint64_t& next = taken_[id]; next < model_.find(id)->records.size(); ++next) {
      found = true;
      for (auto& [name, a] : accounts_) {
        if (is_selected(a.settings, stream)) a.open[id][next] = {};
      }
    }
  }
  return found;
}

delivery_checker::account* delivery_checker::find(const v1::ConsumerCommand& c) {
  const auto found = accounts_.find(c.name());
  if (found == accounts_.end() || (c.id() != 0 && c.id() != found->second.key.id)) return nullptr;
  return &found->second;
}

void delivery_checker::follow(const v1::ConsumerCommand& c, const append_outcome& outcome) {
  v1::ConsumerAnswer answer;
  CAIRN_CHECK(answer.ParseFromString(outcome.answer), "an answer is malformed");
  account* const a = find(c);
  if (c.has_create()) {
    if (a == nullptr && outcome.code == errc::none) create(c, answer.subscription());
    return;
  }
  // Our operator sometimes names a dead letter that the subscription selects.
  if (c.has_change() && outcome.code == errc::invalid_argument) return;
  if (answer.plan_is_stale()) return;
  if (outcome.code != refusal_of(c, false)) {
    return violate(fmt::format("the command at position {} has the wrong outcome: {}", position_,
                               outcome.code == errc::none ? "success" : outcome.detail));
  }
  if (outcome.code != errc::none) return;
  if (c.has_remove()) return void(accounts_.erase(c.name()));
  if (c.has_change()) a->settings.MergeFrom(c.change().settings());
  if (c.has_acknowledge()) acknowledge(*a, c.acknowledge(), answer);
  // A tick that reports removed records ends no lease, not even that of an overdue dead letter.
  if (c.has_tick() && !c.tick().has_gone()) tick(*a, c.tick().ends_leases());
  if (c.has_resume()) resume(*a, c.resume());
  if (c.has_seek()) seek(*a, c);
  counts_.add("leases", "seeks", c.has_seek() ? 1 : 0);
  if (c.has_redrive()) redrive(*a, c.redrive(), answer.redrive());
  for (const v1::Grant& given : answer.leases()) {
    if (a->settings.paused() || actors::records_from(given, given.offset()) > c.lease().records() ||
        static_cast<std::uint32_t>(answer.leases_size()) > c.lease().leases())
      violate(*a, given.stream_id(), given.offset(), "is leased during a pause, or unasked");
    grant(*a, given, false);
  }
  for (const v1::Grant& given : answer.dying())
    grant(*a, given, true);
}

void delivery_checker::create(const v1::ConsumerCommand& c, const v1::Subscription& created) {
  account& a = accounts_[c.name()];
  a.key = {c.name(), created.id()};
  a.settings = c.create().settings();
  if (!a.settings.has_span_gaps())
    a.settings.set_span_gaps(state_.rules() == proto::k_cluster_version_scale);
  start(a, proto::start_of(a.settings));
}

void delivery_checker::start(account& a, const v1::SeekOptions& at) {
  a.open.clear();
  a.leases.clear();
  a.leased_to = 0;
  a.missed_some = false;
  a.from_ms = std::min(at.from_time_ms(), static_cast<unix_ms>(time_ms_));
  if (at.from() == v1::SubscriptionSettings::LATEST) return;
  for (const auto& [stream, id] : model_.ids()) {
    if (!is_selected(a.settings, stream)) continue;
    const model::stream& s = *model_.find(id);
    for (auto next = s.lowest; next < s.records.size(); ++next) {
      const model_record& record = s.records[next];
      if (record.position >= at.from_position() && record.time_ms >= at.from_time_ms())
        a.open[id][next] = {};
    }
  }
}

// The rows say which earlier records stay. check_rows() then finds any that was finished.
void delivery_checker::seek(account& a, const v1::ConsumerCommand& c) {
  const account before = a;
  start(a, c.seek());
  const actors::subscription& s = *subscriptions().find(a.key);
  if (!c.has_plan() || s.position() >= position_) return;
  // A node that cannot read the bucket or its own files counts too few, and takes a seek forward
  // for one back.
  const bool was_counted = std::ranges::none_of(before.open, [this](const auto& stream) {
    return !stream.second.empty() &&
           model_.find(stream.first)->records[stream.second.begin()->first].position <
               state_.history().end();
  });
  const bool keeps_all = c.plan().goes_back() && c.plan().unreached() == 0 && was_counted &&
                         !doubtful_.contains(c.SerializeAsString());
  for (const auto& [id, records] : before.open) {
    auto& open = a.open[id];
    for (const auto& [offset, record] : records) {
      const actors::range* const row = s.ranges().first_of(id, offset);
      const bool stays = row != nullptr && row->next <= offset;
      // A time can be so near that records before it were appended after the plan.
      const auto is_cut_later = [stream = id, at = offset](const auto& cut) {
        return cut.stream_id() == stream && cut.offset() > at;
      };
      const bool was_known =
          !c.seek().has_from_time_ms() || std::ranges::any_of(c.plan().cuts(), is_cut_later);
      if (stays && !open.emplace(offset, record).second)
        violate(a, id, offset, "keeps its row, although the seek delivers it again");
      if (keeps_all && was_known && !open.contains(offset))
        violate(a, id, offset, "is unfinished, but a seek back has dropped it");
    }
  }
  for (const auto& [number, lease] : before.leases) {
    const actors::range* const row = s.ranges().first_of(lease.stream, lease.next);
    if (lease.dying && row != nullptr && row->lease == number) a.leases[number] = lease;
  }
  a.missed_some = before.missed_some && s.ranges().size() > 0;
}

void delivery_checker::redrive(account& a, const v1::ConsumerCommand::Redrive& c,
                               const v1::RedriveResult& told) {
  const delivery_notes::redriven due = notes_.redrive(a.key.name, c);
  std::uint64_t redriven = 0;
  std::uint64_t missing = 0;
  std::uint64_t gaps = 0;  // a node may still have them, or a row may hold them already
  for (const delivery_notes::letter& letter : due.letters) {
    const model::stream& s = *model_.find(letter.stream);
    // An earlier subscription with this name may have selected other streams.
    if (!is_selected(a.settings, s.records.at(letter.offset).stream)) continue;
    if (letter.offset < s.lowest) {
      ++missing;
    } else if (s.fates.is_dead(letter.offset)) {
      ++gaps;
      a.open.try_emplace(letter.stream);  // so that check_rows() looks at a row that it may get
      a.missed_some = true;
    } else if (a.open[letter.stream].emplace(letter.offset, open_record{}).second) {
      ++redriven;
    }
  }
  counts_.add("records", "redriven", redriven);
  if (told.redriven() >= redriven && told.missing() >= missing &&
      told.redriven() + told.missing() <= redriven + missing + gaps &&
      told.next_offset() == due.next_offset)
    return;
  violate(fmt::format(
      "the redrive at position {} has {} records and {} missing before letter {}, but says: {}",
      position_, redriven, missing, due.next_offset, told.ShortDebugString()));
}

void delivery_checker::follow_cursor(const v1::ConsumerCommand& c, const append_outcome& outcome) {
  const v1::LogCursorChange& to = c.cursor().change();
  const auto known = cursors_.find(c.name());
  const bool exists = known != cursors_.end();
  bool succeeds = exists;
  if (c.cursor().has_change()) {
    succeeds = to.position() <= position_ &&
               (!to.has_expected() || (exists && known->second == to.expected()));
    if (succeeds) cursors_[c.name()] = to.position();
  } else {
    cursors_.erase(c.name());
  }
  if (succeeds != (outcome.code == errc::none))
    violate(fmt::format("the cursor command at position {} has the wrong outcome", position_));
}

void delivery_checker::resume(account& a, const v1::ResumeOptions& which) {
  for (auto& [id, records] : a.open) {
    if (which.has_stream() && model_.find(id)->records.at(0).stream != which.stream()) continue;
    for (auto it = records.begin(); it != records.end();) {
      const bool parked = it->second.parked;
      counts_.add("records", "resumed", parked);
      if (parked) it->second = {};
      it = parked && which.skip() ? records.erase(it) : std::next(it);
    }
  }
}

// A trim ends no lease, but a deletion does.
void delivery_checker::forget_removed(account& a) {
  for (auto& [id, records] : a.open) {
    const auto kept = records.lower_bound(model_.find(id)->lowest);
    a.missed_some |= kept != records.begin();
    records.erase(records.begin(), kept);
    const stream_fates& fates = model_.find(id)->fates;
    if (fates.empty()) continue;
    a.missed_some |=
        std::erase_if(records, [&](const auto& one) { return fates.is_dead(one.first); }) > 0;
  }
  std::erase_if(a.leases, [this](const auto& lease) {
    const std::uint64_t id = lease.second.stream;
    const auto known = model_.ids().find(model_.find(id)->records.at(0).stream);
    return known == model_.ids().end() || known->second != id;
  });
}

// A selected record before the position is finished unless a row holds it, and no record at or
// after the position has been delivered.
void delivery_checker::check_rows(account& a) {
  const actors::subscription* const s = subscriptions().find(a.key);
  if (s == nullptr) return violate(fmt::format("subscription {} is gone", a.key.name));
  forget_removed(a);
  const std::uint64_t position = s->is_behind() ? s->position() : UINT64_MAX;
  if (a.leased_to > position)
    violate(fmt::format("subscription {} has delivered beyond its position", a.key.name));
  std::uint64_t unfinished = 0;
  std::size_t rows = 0;
  for (const auto& [id, records] : a.open) {
    const model::stream& stream = *model_.find(id);
    unfinished += records.size();
    for (const std::uint64_t number : s->ranges().held_back(id)) {
      if (const auto first = s->ranges().find(number)->next; first < stream.fates.first_open())
        violate(a, id, first, "is held back, although no transaction before it is open");
    }
    auto next = records.begin();
    for (const std::uint64_t number : s->ranges().of_stream(id)) {
      const actors::range& row = *s->ranges().find(number);
      ++rows;
      for (auto offset = std::max(row.next, stream.lowest); offset < row.end; ++offset) {
        if (stream.fates.is_dead(offset)) continue;
        if (next == records.end() || next->first > offset)
          return violate(a, id, offset, "is in a row, although it is finished or in another row");
        if (next->first < offset)
          return violate(a, id, next->first, "is unfinished, but in no row");
        ++next;
      }
      if (const model_record& last = stream.records.at(row.end - 1);
          last.position >= position && last.time_ms >= a.from_ms &&
          !(row.redriven && (row.end <= stream.lowest || stream.fates.is_dead(row.end - 1))))
        violate(a, id, row.end - 1, "is in a row, although the position has not passed it");
      check_row(a, row);
    }
    if (next != records.end() && stream.records[next->first].position < position)
      violate(a, id, next->first, "is unfinished, but in no row");
  }
  const v1::Subscription about = s->describe(0);
  const bool lag_differs =
      about.has_lag_records() && !a.missed_some && about.lag_records() != unfinished;
  if (lag_differs || about.done() != a.done || about.dead() != a.dead || rows != s->ranges().size())
    violate(fmt::format(
        "subscription {} at position {} has {} rows and {} records unfinished, {} "
        "done and {} dead, but says: {}",
        a.key.name, position_, rows, unfinished, a.done, a.dead, about.ShortDebugString()));
}

void delivery_checker::check_row(account& a, const actors::range& row) {
  if (row.lease != 0 && !a.leases.contains(row.lease))
    violate(a, row.stream, row.next, "is held by a lease that has ended");
  const auto first = a.open[row.stream].find(row.next);
  if (first == a.open[row.stream].end()) return;
  if (const std::uint64_t to_ms = first->second.delayed_to_ms;
      row.state == v1::PendingRow::DELAYED && to_ms != 0 && row.rank != to_ms)
    violate(a, row.stream, row.next, fmt::format("waits until {}, not {}", row.rank, to_ms));
  if (row.state != v1::PendingRow::PARKED) return;
  if (!first->second.used_up) violate(a, row.stream, row.next, "is parked with attempts left");
  first->second.parked = true;
}

bool delivery_checker::is_drained(bool or_parked) {
  return std::ranges::all_of(accounts_, [&](auto& named) {
    const actors::subscription* const s = subscriptions().find(named.second.key);
    if (s == nullptr || s->is_behind()) return false;
    // After a redrive, an ordered stream can have more rows behind a parked one.
    for (const auto& [time_ms, number] : s->ranges().by_time()) {
      const actors::range* row = s->ranges().find(number);
      if (s->keeps_order() && row->state == v1::PendingRow::READY)
        row = s->ranges().first_of(row->stream);
      if (!or_parked || row->state != v1::PendingRow::PARKED) return false;
    }
    check_rows(named.second);  // so the rows hold all that is unfinished
    return true;
  });
}

void delivery_checker::saw_outcome(const append_outcome& outcome) {
  if (outcome.code != errc::none || outcome.replayed || outcome.answer.empty()) return;
  if (answers_.contains({outcome.index, outcome.answer})) return;
  std::string known;
  for (const auto& [index, answer] : answers_) {
    if (index == outcome.index) known += "\n  " + text_of_answer(answer);
  }
  violate(fmt::format("the answer {} is not among those of entry {}:{}",
                      text_of_answer(outcome.answer), outcome.index.value(), known));
}

void delivery_checker::saw_lease(const leased_records& got) {
  const auto id = proto::lease_id::parse(got.lease);
  const auto granted = undelivered_.extract(id ? id->lease : 0);
  if (!granted) return violate("a worker got a lease that is not committed, or is another's");
  const v1::Grant& given = granted.mapped().given;
  const model::stream& stream = *model_.find(given.stream_id());
  std::uint64_t offset = given.offset();
  bool right = got.stream_id == given.stream_id() && got.attempt == given.attempt();
  const proto::gap_list gaps(given.gaps());
  proto::record_walk walk(got.frames);
  for (proto::record_view record; walk.next(record); ++offset) {
    offset = gaps.skip(offset);
    right &= offset < given.offset() + given.count() &&
             stream.records[offset] ==
                 model_record{got.stream, walk.offset().value(), walk.position().value(),
                              value_of(record).value_or(UINT64_MAX), walk.frame().timestamp_ms};
    if (right && !stream.fates.of(offset).is_committed())
      violate(
          fmt::format("a worker got offset {} of {}, which is not committed", offset, got.stream));
    if (right && notes_.due_ms(got.stream_id, offset) > granted.mapped().due_by_ms)
      violate(fmt::format("a worker got offset {} of {} before it was due", offset, got.stream));
  }
  if (!right || !walk.ok() || got.frames.at(0).base_offset.value() != given.offset() ||
      offset == given.offset() || offset != id->end)
    violate(fmt::format("a worker got wrong records for offset {} of {}", given.offset(),
                        given.stream()));
}

}  // namespace cairn::sim
