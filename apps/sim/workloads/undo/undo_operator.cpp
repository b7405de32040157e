#include "apps/sim/workloads/undo/undo_operator.hpp"

#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/cluster/lone_node.hpp"
#include "apps/sim/faults/clock_faults.hpp"
#include "apps/sim/faults/disk_faults.hpp"
#include "apps/sim/faults/rot.hpp"
#include "apps/sim/model/records.hpp"
#include "apps/sim/workloads/backups/restored_stream.hpp"
#include "apps/sim/workloads/copies/finished_copy.hpp"
#include "apps/sim/workloads/undo/kept_records.hpp"

namespace cairn::sim {
namespace {

/// About as many as an undo sends.
constexpr std::uint64_t k_undo_commands = 8;
/// A run does not wait for the end of a longer window.
constexpr std::uint64_t k_awaited_window_ms = 10'000;

std::string_view kind_of(const v1::RemovalRow& row) {
  if (row.kind() == v1::RemovalRow::TRIM) return "trims";
  if (row.kind() == v1::RemovalRow::DELETE) return row.streams_size() > 1 ? "topics" : "deletions";
  return row.streams().empty() ? "of the cluster" : "retentions";
}

/// True if a round has reached records that were open or not written at this position.
bool is_compacted_beyond(const model::stream& s, std::uint64_t position) {
  return s.fates.reached().compact_to >
         std::min(s.offset_at(position), s.fates.first_open(position));
}

bool is_purged_since(const model::stream& s, std::uint64_t id, const v1::RemovalRow& removal) {
  const auto then = std::ranges::find(removal.streams(), id, &v1::KeptStream::id);
  return s.fates.reached().purged > (then == removal.streams().end() ? 0 : then->purged_offset());
}

std::vector<std::uint64_t> floors_of_topic(const removal_book& book,
                                           const removal_book::removal& of, std::uint64_t id) {
  std::vector<std::uint64_t> floors;
  for (const auto& [other, was] : of.streams) {
    if (first_partition_of(was.name) == first_partition_of(of.streams.at(id).name))
      floors.push_back(book.kept_from(of, other));
  }
  return floors;
}

}  // namespace

void undo_operator::draw(swarm& s, dice& d) {
  s.set(opt::undo_interval_ms, d.between(1000, 3000));
}

undo_operator::undo_operator(cluster& of, std::uint64_t seed)
    : part(of, seed),
      book_(options_, of.records, of.flags, [&of](const std::string& why) { of.fail(why); }) {}

void undo_operator::start() {
  pages_.repeat(options_[opt::undo_interval_ms], [this] {
    stall_or_give_up();
    undo_under_faults();
  });
  give_up_after(options_[opt::fault_ms]);
}

void undo_operator::stall_or_give_up() {
  if (model_.ids().contains(std::string(k_stalled_copy))) {
    if (random_.one_in(6)) give_up();
    return;
  }
  if (book_.oldest() == nullptr || random_.coin()) return;
  const attempt a = choose(false);
  const proto::undo_mark mark{a.removal.row->position(), a.id};
  proto::saved_stream copy;
  copy.name = k_stalled_copy;
  copy.cursors.push_back({mark.text(), {}});
  visit(
      [page = proto::encode_page({.step = proto::restore_step::open, .streams = {copy}})](node& n) {
        n.consumers->write({.what = proto::op::restore{as_byte_span(page), 1}}, [](const auto&) {});
      });
}

void undo_operator::give_up() {
  visit([](node& n) {
    n.consumers->write({k_stalled_copy, proto::op::remove{}}, [](const auto&) {});
  });
}

// It goes on for ever, because an undo may begin late.
void undo_operator::give_up_after(std::uint64_t delay_ms) {
  cluster_.after(delay_ms * k_ns_per_ms, [this] {
    if (model_.ids().contains(std::string(k_stalled_copy))) give_up();
    give_up_after(300);
  });
}

void undo_operator::before_upkeep(node& n) {
  const actors::applied_streams& streams = *n.store->streams();
  const bool is_stale =
      streams.with_state([&streams](const actors::stream_state& state, const auto&) {
        return streams.is_stale(state);
      });
  if (is_stale || n.store->admission().stream_counts.get()->damaged_files != 0)
    book_.saw_sick_member();
}

void undo_operator::files_changed(node& n) {
  if (n.streams->counts().unready.empty())
    n.fail(find_lost_record(*n.store->streams(), book_, model_));
}

void undo_operator::after_upkeep(node& n, actors::stream_effects& /*out*/) {
  const record_offset erased_to = n.store->admission().stream_counts.get()->erasure.erased_to;
  if (erased_to <= erased_to_) return;
  erased_to_ = erased_to;
  const auto* const oldest = book_.oldest();
  if (oldest == nullptr || oldest->row->position() >= erased_to.value()) return;
  cluster_.fail(
      fmt::format("all below position {} counts as erased, but the removal at {} keeps records",
                  erased_to.value(), oldest->row->position()));
}

bool undo_operator::is_settled() const {
  if (model_.ids().contains(std::string(k_stalled_copy))) return false;
  return book_.oldest() == nullptr || book_.window_ms() > k_awaited_window_ms ||
         !has_true_time(options_);
}

void undo_operator::settle() {
  if (is_settled()) return;
  cluster_.run_until("waits until removals end",
                     [this] { return is_settled() && cluster_.is_at_rest(); });
}

void undo_operator::check_member(node& n) {
  if (book_.oldest() != nullptr) {
    const auto read = [&n](const read_request& request) {
      return read_backup_page(*n.store, request);
    };
    return undo(choose(false), read, n.flipped);
  }
  n.fail(find_needless_record(*n.store->streams(), model_));
}

void undo_operator::undo_under_faults() {
  const bool or_ended = random_.one_in(8);
  if (book_.all().empty() || (!or_ended && book_.oldest() == nullptr)) return;
  const bool may_have_damage =
      has(opt::bit_flip_ms) || has(opt::rot_ms) || has(opt::file_rot_ms) || has(opt::record_rot_ms);
  bool lacks_page = false;
  const auto read = [&](const read_request& request) {
    auto page = pages_.read(request);
    lacks_page = !page && page.code() != errc::not_found && page.code() != errc::internal &&
                 (page.code() != errc::corruption || may_have_damage);
    return page;
  };
  undo(choose(or_ended), read, lacks_page);
}

undo_operator::attempt undo_operator::choose(bool or_ended) {
  std::vector<const removal_book::removal*> some;
  for (const auto& [number, one] : book_.all()) {
    if (or_ended || !one.has_ended) some.push_back(&one);
  }
  const removal_book::removal& one = *some[random_.below(some.size())];
  const auto any = static_cast<std::ptrdiff_t>(random_.below(one.streams.size()));
  attempt a{one, one.row->streams().empty() ? std::next(one.streams.begin(), any)->first
                                            : one.row->streams(0).id()};
  const std::string& name = one.streams.at(a.id).name;
  if (first_partition_of(name) != name || random_.coin()) a.options.as = "copy";
  a.has_places = book_.rules() >= proto::k_cluster_version_breaks;
  a.options.no_retention = random_.one_in(3);
  return a;
}

status undo_operator::carry_out(attempt& a, const page_source& read, lone_node& to) {
  const std::uint64_t breaks_at = random_.one_in(4) ? 1 + random_.below(k_undo_commands) : k_never;
  std::uint64_t commands = 0;
  const backup::cluster_access both{"c",
                                    [&](const read_request& request) {
                                      return request.as<removed_query>() != nullptr
                                                 ? read(request)
                                                 : read_backup_page(to.store(), request);
                                    },
                                    [&](std::string_view page) {
                                      if (++commands == breaks_at)
                                        return status(error{errc::unavailable, "the link is lost"});
                                      to.set_time(book_.log_ms());
                                      return to.restore(page);
                                    }};
  const std::atomic<bool> never = false;
  backup::pacer pace{never};
  const auto run = [&]() -> status {
    auto plan = backup::plan_undo({"c", read}, {.name = a.removal.streams.at(a.id).name,
                                                .position = a.removal.row->position()});
    if (!plan) return plan.error();
    a.plan = *std::move(plan);
    auto done = backup::undo(both, a.plan, a.options, pace);
    if (!done) return done.error();
    a.summary = *std::move(done);
    return {};
  };
  if (status done = run(); done || commands < breaks_at) return done;
  counts_.add("undone", "resumed");
  return run();
}

void undo_operator::undo(attempt a, const page_source& read, const bool& is_excused) {
  lone_node to(random_.next(), book_.log_ms());
  const auto floors = floors_of_topic(book_, a.removal, a.id);
  const status done = carry_out(a, read, to);
  // Where the removal does not name a stream, its own retention may overtake the undo.
  if (!done && (is_excused || floors != floors_of_topic(book_, a.removal, a.id))) return;
  std::string wrong = done ? judge_copy(a, to) : judge_refusal(a, done.error());
  if (done && wrong.empty()) wrong = back_up_and_expire(to);
  if (wrong.empty()) return;
  const v1::RemovalRow& row = *a.removal.row;
  cluster_.fail(fmt::format("undo {} --position {} ({} of {} streams): {}",
                            a.removal.streams.at(a.id).name, row.position(),
                            v1::RemovalRow::Kind_Name(row.kind()), row.streams_size(), wrong));
}

std::string undo_operator::judge_refusal(const attempt& a, const error& why) {
  if (why.code != errc::not_found) return why.detail;
  if (a.removal.has_ended) {
    counts_.add("undone", "too late");
    return {};
  }
  const std::uint64_t position = a.removal.row->position();
  const bool blames_purge = why.detail.contains("deleted keys could come back");
  const bool is_overtaken = std::ranges::any_of(a.plan.streams, [&](const auto& one) {
    const model::stream& s = *model_.find(one.first);
    return is_compacted_beyond(s, position) ||
           (blames_purge && is_purged_since(s, one.first, *a.removal.row));
  });
  const bool had_nothing = a.removal.row->streams().empty() &&
                           past_records(*model_.find(a.id), position)
                               .check_missing({}, book_.kept_from(a.removal, a.id), false)
                               .empty();
  return is_overtaken || had_nothing ? "" : "the removal exists, but: " + why.detail;
}

std::string undo_operator::judge_copy(const attempt& a, const lone_node& to) {
  for (const auto& [id, was] : a.removal.streams) {
    if ((was.is_named || id == a.id) && !a.plan.streams.contains(id))
      return was.name + " is missing";
  }
  for (const auto& [id, s] : a.plan.streams) {
    if (const std::string wrong = judge_stream(a, id, to); !wrong.empty())
      return fmt::format("stream {} {} [{}, {}) {}", id, s.name, s.bounds.lowest.value(),
                         s.bounds.next.value(), wrong);
  }
  const auto age_ms = static_cast<std::uint64_t>(book_.log_ms() - a.removal.row->time_ms());
  if (a.removal.is_held && age_ms > book_.window_ms()) counts_.add("undone", "overdue");
  counts_.add("undone", a.plan.caveats.doubtful.empty() ? kind_of(*a.removal.row) : "in doubt");
  return {};
}

std::string undo_operator::judge_stream(const attempt& a, std::uint64_t id,
                                        const lone_node& to) const {
  // A change of flags has the position of the next write, so the undo may be of either.
  const removal_book::removal& one = book_.all().at(a.plan.numbers.at(id));
  const std::uint64_t position = a.removal.row->position();
  const std::string& name = a.plan.streams.at(id).name;
  const std::string copy = a.options.as.value_or(a.plan.prefix) + name.substr(a.plan.prefix.size());
  const auto got = read_restored(to.store(), copy);
  if (!got) return "cannot be read: " + got.error().detail;
  if (!one.streams.contains(id))  // a partition that the topic has got since
    return got->records.empty() ? "" : "did not exist";
  const removal_book::stream_before& was = one.streams.at(id);
  const model::stream& all = *model_.find(id);
  const past_records then(all, position);
  if (std::string wrong = then.check_written(*got); !wrong.empty()) return wrong;
  if (std::string wrong = then.check_shown(*got, was.lowest); !wrong.empty()) return wrong;
  const bool is_doubtful =
      std::ranges::any_of(a.plan.caveats.doubtful,
                          [&name](const auto& reason) { return reason.second.contains(name); });
  if (is_doubtful && !is_compacted_beyond(all, position)) return "is in doubt without a reason";
  std::uint64_t first = book_.kept_from(one, id);
  // A stream may have been over its limit, because the leader's count was late.
  if (!all.fates.empty() && a.summary.expiring.contains(copy))
    first = std::max(first, got->bounds.lowest.value());
  if (std::string wrong = then.check_missing(*got, first, !is_doubtful); !wrong.empty())
    return wrong;
  // The copy goes to a node of the newest version, so only the source's version matters.
  const bool has_readers = a.has_places && !is_doubtful;
  if (std::string wrong = has_readers ? then.check_purged(*got, first) : ""; !wrong.empty())
    return wrong;
  if (!was.is_named) return {};
  if (got->bounds.next.value() != then.next()) return fmt::format("must end at {}", then.next());
  // Of a topic's settings, the model knows only this one.
  const bool is_same = all.cleanup_policy.empty() ? got->settings == was.settings
                                                  : got->settings.compact == was.settings.compact;
  return is_same || a.options.no_retention ? "" : "has other settings";
}

}  // namespace cairn::sim
