// Streams: their background work, their operators, and the comparison with the model.
#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/workloads/backups/backup_operator.hpp"
#include "apps/sim/workloads/keys/keyed_clients.hpp"
#include "apps/sim/workloads/undo/undo_operator.hpp"
#include "apps/sim/world.hpp"
#include "proto/backup_page.hpp"

namespace cairn::sim {

std::string world::stream_name(std::uint64_t number) {
  return number == 0 ? std::string(k_default_stream) : fmt::format("s/{}", number);
}

void world::drive_streams(std::uint64_t index) {
  machine& m = *machines_[index];
  // A crash in the middle of a checkpoint, of cleaning or of a copy.
  const bool crashes = faults_ && swarm_.power_cut_ms != 0 && m.rot.empty() && random_.one_in(60);
  if (crashes) m.disk.stop_at(m.disk.operations() + 1 + random_.below(30));
  if (m.replica->disk_full() && !m.replica->leads()) m.streams->make_room(m.status.leader);
  watch_cap(m);
  if (undos_) undos_->watch(m);
  if (standbys_) standbys_->watch(m);
  actors::stream_effects out = m.streams->work();
  if (crashes)
    return end(index, random_.coin() ? testing::crash_keep::at_random : testing::crash_keep::all);
  if (!out.fenced.empty()) return end(index, testing::crash_keep::all);
  for (const actors::stream_event& event : out.events) {
    note(index, "streams: event", static_cast<std::uint64_t>(event.what));
    cleanings_ += event.what == actors::stream_event::kind::cleaned;
    copies_ += event.what == actors::stream_event::kind::copied;
  }
  m.store->admission().stream_counts.set(m.streams->counts());
  if (m.streams->applied().value() % 4 == 0) {
    if (const std::string missed = m.streams->audit(); !missed.empty()) fail(index, missed);
  }
  check_dead_records(index);
  check_erased(index, m.store->admission().stream_counts.get()->erasure.erased_to);
  if (out.copied || (out.cleaned_changed && cleanings_ % 8 == 0)) check_holes(index);
  for (auto& [to, parts] : out.messages) {
    packet p{index, to.value() - 1, parts.kind, std::move(parts.head), std::move(parts.body)};
    spoil_copy(p);
    net_.send(std::move(p));
  }
  if (out.trim)
    disk_job(index, [this, index, unused = *out.trim](machine&) { trim_to(index, unused); });
  if (out.copied) {
    on_machine(index, random_.below(swarm_.disk_delay_us * 1000),
               [this, index, result = *out.copied](machine& self) {
                 self.replica->copied(result);
                 drive_soon(index);
               });
  }
  streams_later(index, std::max(out.due_ns, time_.now_ns()) - time_.now_ns());
}

void world::streams_later(std::uint64_t index, std::uint64_t delay_ns) {
  on_machine(index, delay_ns + 1 + random_.below(swarm_.disk_delay_us * 1000),
             [this, index, alarm = ++machines_[index]->streams_alarm](machine& m) {
               if (m.streams_alarm == alarm) drive_streams(index);
             });
}

// The model checks the effect of these commands, so their responses are ignored.
void world::manage_stream() {
  namespace op = proto::op;
  const std::uint64_t number = random_.below(swarm_.streams);
  if (number < swarm_.whole_streams) return;
  const bool lasts = number < swarm_.lasting_streams;
  const std::string name = stream_name(number);
  const auto known = model_.ids().find(name);
  const std::uint64_t choice = random_.below(5);
  std::uint64_t offset =
      known == model_.ids().end() ? 0 : model_.find(known->second)->records.size() + 1;
  offset -= random_.below(std::min<std::uint64_t>(offset, 20) + 1);
  if (seed_ % 4 == 1 && number == 0 && choice == 3) {  // later streams get large ids
    const std::string page =
        proto::encode_page({.step = proto::restore_step::cluster, .last_stream_id = 1});
    return send_as_operator({.what = op::restore{as_byte_span(page), 1}});
  }
  settings_change settings;
  if (choice < 2) {
    if (swarm_.true_time && random_.coin()) settings[0] = 1000 * random_.below(5);
    if (random_.coin()) settings[2] = 5 * random_.below(5);
    if (!lasts && random_.one_in(3)) settings[3] = 500 * random_.below(5);
  }
  const proto::operation trim = op::trim{offset};
  const proto::operation choices[] = {op::create{settings}, op::configure{settings}, trim,
                                      op::set_cursor{"c", offset}, lasts ? trim : op::remove{}};
  proto::command c{.stream = name, .what = choices[choice], .subject = offset % 3};
  if (model_.has_condition_rules() && known != model_.ids().end() && !c.is<op::set_cursor>()) {
    if (random_.one_in(4)) c.only_if.stream_id = known->second - random_.below(2);
    if (random_.one_in(4)) c.expected = record_offset(model_.find(known->second)->records.size());
  }
  send_as_operator(c);
}

void world::send_as_operator(const proto::command& c) {
  send_as_operator(any_machine(), proto::encode_write({&c, 1}));
}

void world::send_as_operator(std::uint64_t index, append_item item) {
  on_machine(index, 0, [this, index, item = std::move(item)](machine& m) mutable {
    item.deadline_ns = time_.now_ns() + k_ns_per_s;
    if (const status taken = m.gate->submit(k_operator, item); !taken)
      note(index, "refuses an operator: code", static_cast<std::uint64_t>(taken.code()));
    drive_soon(index);
  });
}

void world::follow_commits(std::uint64_t index) {
  while (model_.applied() < truth_.committed()) {
    const log_index next = model_.applied().next();
    const raft::entry e = written_.at({next, truth_.term_of(next)});
    if (e.kind == raft::entry_kind::control)
      check_control(index, actors::decode_control(e).value());
    if (e.kind == raft::entry_kind::config) {
      const raft::configuration config = *raft::decode_configuration(e.payload);
      for (const auto& m : machines_) {
        m->has_joined |= config.contains(m->node);
        m->is_removed = m->has_joined && !config.contains(m->node);
      }
    }
    flags_.apply(e);
    if (undos_) undos_->apply(e);
    if (auto broken = gaps_ ? gaps_->foresee(e) : ""; !broken.empty()) fail(index, broken);
    checker_ ? checker_->apply(e) : model_.apply(e);
    if (backups_) backups_->apply(e);
    if (standbys_) standbys_->apply(e);
    if (access_) access_->apply(e);
    if (quotas_) quotas_->apply(e);
    if (auto broken = groups_ ? groups_->apply(e) : ""; !broken.empty()) fail(index, broken);
    if (auto broken = gaps_ ? gaps_->apply(e) : ""; !broken.empty()) fail(index, broken);
  }
  check_deliveries(index);
  if (machines_[index]->store->streams()->summary().applied.entry.index > truth_.committed())
    fail(index, "has applied an uncommitted entry");
  if (access_) access_->check(*machines_[index]);
  if (swarm_.durable_ms != 0) check_durable_streams(index);
}

// Returns nullopt if the read has failed.
std::optional<read_call> world::check_read(machine& m, std::uint64_t stream,
                                           const actors::read_outcome& got) {
  const std::uint64_t index = m.node.value() - 1;
  const std::string name = stream_name(stream);
  read_call read;
  read.where = fmt::format("node {}, stream {}", m.node.value(), name);
  // A failed read is checked too, as far as it has come.
  const auto* const found = std::get_if<records_reply>(&got.reply);
  const records_reply page = found == nullptr ? records_reply{} : *found;
  read.from = page.start.value();
  read.end = page.bounds.next.value();
  if (got.code == errc::not_found) return read;

  const model::stream* const expected = model_.find(page.stream_id);
  if (expected == nullptr || page.bounds.lowest.value() > expected->lowest ||
      *read.end > expected->records.size()) {
    fail(index, read.where + ": its offsets differ from the model");
    return std::nullopt;
  }
  if (got.code != errc::none) {
    const bool excused = got.code == errc::offset_trimmed || got.code == errc::offset_not_written ||
                         (got.code == errc::unavailable && read.from < expected->lowest) ||
                         (got.code == errc::corruption && (m.flipped || !m.rot.empty())) ||
                         (got.code == errc::corruption && m.rotten_tables &&
                          (swarm_.disk_full_ms + swarm_.sync_error_ms != 0 || m.capacity_bytes));
    if (!excused) fail(index, "a read failed: " + got.detail);
    return std::nullopt;
  }
  std::vector<model_record> records;
  for (const record_frame& frame : page.frames) {
    add_records(records, frame, name);
    if (frame.rest_count != 0) ++cuts_read_;
  }
  for (const model_record& record : records) {
    if (record.offset >= *read.end || record != expected->records[record.offset])
      fail(index, fmt::format("{} has a wrong record at offset {}", read.where, record.offset));
    if (record.offset >= read.from) read.records.push_back({record.offset, record.value});
  }
  return read;
}

// For the final comparison, when time stands still.
std::optional<read_call> world::read_directly(machine& m, std::uint64_t stream,
                                              std::optional<std::uint64_t> from) {
  records_query query{.stream = stream_name(stream), .page = {.max_records = 1000}};
  if (from) query.page.start = record_offset(*from);
  return check_read(m, stream, read_at_last(*m.store, {query}));
}

void world::read_everything(machine& m) {
  const std::uint64_t index = m.node.value() - 1;
  for (std::uint64_t stream = 0; stream < swarm_.streams && failure_.empty(); ++stream) {
    const std::uint64_t invoked = ++history_time_;
    auto read = read_directly(m, stream, std::nullopt);
    while (read && read->from + read->records.size() < *read->end) {
      const auto more = read_directly(m, stream, read->from + read->records.size());
      if (!more || more->records.empty()) return fail(index, "a final read got nothing");
      read->records.insert(read->records.end(), more->records.begin(), more->records.end());
    }
    if (!read) return fail(index, "a final read failed");
    read->final = read->linearizable = true;
    read->invoked = invoked;
    read->responded = ++history_time_;
    histories_[stream].reads.push_back(*std::move(read));
  }

  if (auto wrong = gaps_ ? gaps_->check_states(*m.store) : ""; !wrong.empty())
    return fail(index, wrong);
  const auto records = read_log(*m.store, truth_.end());
  if (!records) return fail(index, records.error().detail);
  std::vector<model_record> live = model_.live_records();
  std::erase_if(live, [&](const model_record& one) {
    const record_fate& fate = model_.find(one.stream)->fates.of(one.offset);
    return fate.hidden != k_never ||
           (fate.dead != k_never &&
            !std::ranges::binary_search(*records, one.position, {}, &model_record::position));
  });
  if (*records != live) {
    return fail(index, fmt::format("the {} records of its log differ from the {} of the model",
                                   records->size(), live.size()));
  }
  if (m.store->streams()->summary().streams != model_.ids().size())
    fail(index, "its streams differ from the model");
}

// Members that have restarted or copied their state must not differ from the others.
void world::check_streams() {
  std::vector<std::string> first;
  for (const raft::node_id node : machines_[*leader()]->replica->members().members()) {
    machine& m = *machines_[node.value() - 1];
    if (m.ruined) continue;
    mend_tables(m);
    read_everything(m);
    check_holes(node.value() - 1);
    if (undos_) undos_->check_member(m);
    if (access_) access_->check_member(m);
    if (standbys_) standbys_->check_member(node.value() - 1);
    const auto rows = m.store->streams()->take_checkpoint(true).rows.blocks;
    if (first.empty()) first = rows;
    if (rows != first)
      return fail(node.value() - 1, "its state differs from that of another member");
  }
}

void world::start_keyed_clients() {
  if (swarm_.keyed_ms == 0) return;
  keyed_ = std::make_unique<keyed_clients>(
      random_.next(),
      keyed_clients::surroundings{
          swarm_, time_, model_, *gaps_, last_value_, faults_,
          [this](std::function<void(machine&)> what) {
            on_machine(random_.coin() ? leader_or_any() : any_machine(), 0, std::move(what));
          },
          [this](const machine& m, const std::string& why) { fail(m.node.value() - 1, why); }});
}

// The producers have left their transactions open. A ruined or small disk may hold up a round.
void world::wait_for_rounds() {
  if (!keyed_) return;
  const bool sick =
      std::ranges::any_of(machines_, [](const auto& m) { return m->flipped || m->capacity_bytes; });
  const std::uint64_t quiet_ns = swarm_.fault_ms * k_ns_per_ms + consumer_port::k_write_ns;
  run_until("waits for timeouts and rounds", [&] {
    return time_.now_ns() > quiet_ns && !gaps_->has_open() && (sick || gaps_->is_compacted()) &&
           calls_.empty() && converged();
  });
}

}  // namespace cairn::sim
