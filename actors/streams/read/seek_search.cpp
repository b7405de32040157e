// Plans a seek: finds the unfinished records before its start, and decides which of them stay.
#include "actors/state/subscriptions/scheduled.hpp"
#include "actors/streams/read/consumer_search.hpp"
#include "proto/cluster_version.hpp"

namespace cairn::actors {
namespace {

/// One scan looks at no more runs, so that it does not keep a reader's thread for long.
constexpr std::size_t k_seek_runs_max = 16 * k_look_rows * k_look_rows;
/// A time that is at most this old may stand for "now". A request does not say which was meant. If
/// "now" arrives later than this, the seek keeps too much and says so, which loses no record.
constexpr std::uint64_t k_seek_present_ms = 5'000;

class seek_search {
public:
  seek_search(consumer_search& search, const seek_query& query) : search_(search), query_(query) {}

  status answer() {
    status done = search_.with_subscription(query_.of, [this](const auto& state, const auto& s) {
      begin(state, s);
      return status();
    });
    if (done) done = find_cuts();
    if (done) done = count_unreached();
    if (done) done = find_repeat();
    if (done) done = find_direction();
    if (done) finish();
    return done;
  }

private:
  struct held_range {
    std::uint64_t next = 0;
    bool is_scheduled = false;
    bool is_redriven = false;  ///< or an earlier seek has kept it
    bool predates_last_seek = false;
  };
  struct held_stream {
    std::uint64_t cut = 0;
    std::map<std::uint64_t, held_range> ranges{};  ///< by their end
  };
  /// Gets a stream's id and offsets. False: stop.
  using offsets_visitor = std::function<bool(std::uint64_t, std::uint64_t, std::uint64_t)>;

  void begin(const stream_state& state, const subscription& s) {
    const v1::SeekOptions& to = *query_.to;
    const std::uint64_t end = state.applied().next_position.value();
    const std::uint64_t lowest = state.dead_below().value();
    key_ = {s.name(), s.id};
    settings_ = s.settings();
    has_plans_ = state.rules() >= proto::k_cluster_version_undo;
    // A position in a gap needs no plan, because its command will be refused.
    const auto stored = state.breaks().jumps().stored(shown_position(to.from_position()));
    const std::uint64_t from = stored ? stored->value() : 0;
    wanted_ = {
        to.from() == v1::SubscriptionSettings::LATEST ? end : std::min(std::max(from, lowest), end),
        end, static_cast<std::uint64_t>(std::max<unix_ms>(to.from_time_ms(), 0)), from > lowest};
    is_earliest_ = wanted_.from == lowest && wanted_.from_ms == 0;
    unscanned_ = s.is_behind() ? unscanned_of(s) : log_stretch{end};
    unscanned_.end = end;
    // Older cluster versions do not store where the last seek was made.
    last_seek_ = s.saved().started_at() != 0 ? s.saved().started_at() : end;
    passes_only_kept_ = s.seeks() != 0;
    plan_.set_seeks(s.seeks());
    plan_.set_redrives(s.saved().redrives());
    if (s.is_counted())
      plan_.set_lag(static_cast<std::int64_t>(s.ranges().records()) + s.unscanned());
    if (is_earliest_) return;
    for (const auto& [time_ms, id] : s.ranges().by_time()) {
      const range& r = *s.ranges().find(id);
      held_[r.stream].ranges[r.end] = {r.next, is_scheduled(r), r.redriven,
                                       s.seeks() != 0 && r.position < last_seek_};
      has_backlog_ |= !r.redriven && !is_scheduled(r) &&
                      (r.state != v1::PendingRow::DELAYED || r.end > r.next + 1);
    }
  }

  /// The stream's first offset in a stretch that reaches the end of the log, or else its next one.
  result<std::uint64_t> first_in(const stream_view& s, log_stretch where) {
    std::uint64_t first = s.info.bounds.next.value();
    if (s.id == 0) return first;
    v1::SubscriptionSettings only;
    only.set_stream(s.info.name);
    const auto found = search_.scan(only, where, 1, [&](const auto&, const auto&, live_range live) {
      first = live.first;
      return false;
    });
    if (!found) return found.error();
    return first;
  }

  /// Visits the selected records that `in` has and `out` lacks. False: it has not seen them all.
  result<bool> visit_between(log_stretch in, const log_stretch& out, const offsets_visitor& visit) {
    const std::uint64_t end = out.from_ms > in.from_ms ? in.end : out.from;
    if (in.from >= end) return true;
    if (!settings_.has_prefix()) {
      const stream_view s = view_of(search_.streams(), settings_.stream());
      const auto first = first_in(s, in);
      const auto last = first ? first_in(s, out) : first;
      if (!last) return last.error();
      return *first >= *last || visit(s.id, *first, *last);
    }
    in.end = end;
    const auto next = search_.scan(
        settings_, in, k_seek_runs_max, [&](const auto&, const storage::run& r, live_range live) {
          if (r.time_ms >= out.from_ms)
            live.end = std::min(live.end, r.offset + out.from - std::min(out.from, r.position));
          return live.first >= live.end || visit(r.stream, live.first, live.end);
        });
    if (!next) return next.error();
    return *next >= end;
  }

  status find_cuts() {
    for (auto& [id, stream] : held_) {
      const auto cut = first_in(view_of(search_.streams(), id), wanted_);
      if (!cut) return cut.error();
      stream.cut = *cut;
      plan_.set_in_ranges(plan_.in_ranges() + before_cut(stream, true));
      for (const auto& [end, r] : stream.ranges) {
        if (r.next >= *cut) continue;
        if (r.is_redriven && !r.is_scheduled) {
          redriven_before_ += std::min(end, *cut) - r.next;
          passes_kept_ |= r.predates_last_seek;
        }
        if (!passes_only_kept_ || (r.is_redriven && end <= *cut)) continue;
        // In a repeat, kept ranges lie before the cut, and all others after it. Only live records
        // count, because removed ones and gaps move the cut.
        const auto misplaced = r.is_redriven ? search_.first_live(id, *cut, end)
                                             : search_.first_live(id, r.next, std::min(end, *cut));
        if (misplaced.code() == errc::would_block) return misplaced.error();
        // In doubt, the records stay.
        passes_only_kept_ = misplaced && (!*misplaced || (*misplaced)->may_be_removed);
      }
    }
    return {};
  }

  // Workers may have pulled later records since a seek back, and that backlog must not turn its
  // repeat into a seek forward. The earlier start is not stored, and "10 minutes ago" is later each
  // time. So every past time counts as a repeat.
  status find_repeat() {
    if (!passes_kept_ || wanted_.from >= last_seek_) return {};
    is_repeat_ = passes_only_kept_ && plan_.unreached() == 0;
    if (is_repeat_ || wanted_.from_ms == 0) return {};
    is_repeat_ = search_.age_ms(oldest_record{.time_ms = wanted_.from_ms}) > k_seek_present_ms;
    if (is_repeat_) return {};
    // "Now" asks to skip the backlog. A time that a record follows is in the past, however recent.
    const auto later = search_.scan(settings_, wanted_, k_seek_runs_max,
                                    [this](const auto&, const auto&, live_range) {
                                      is_repeat_ = true;
                                      return false;
                                    });
    if (later.code() == errc::would_block) return later.error();
    if (!later) is_repeat_ = true;  // in doubt, the records stay
    search_.outcome().lost = false;
    return {};
  }

  /// Without `all`, only those in scheduled ranges.
  static std::uint64_t before_cut(const held_stream& stream, bool all) {
    std::uint64_t records = 0;
    for (const auto& [end, r] : stream.ranges) {
      if (all || r.is_scheduled) records += std::clamp(stream.cut, r.next, end) - r.next;
    }
    return records;
  }

  // A seek is the way past records that cannot be read, so it must not fail because of them.
  status count_unreached() {
    if (is_earliest_) return {};
    result<bool> whole = true;
    const auto count = [&] {
      whole = visit_between(unscanned_, wanted_, [this](auto, auto first, auto end) {
        plan_.set_unreached(plan_.unreached() + end - first);
        return true;
      });
    };
    if (wanted_.from == wanted_.end && plan_.has_lag()) {
      if (search_.without_bucket(count) || !whole || !*whole) {
        const std::int64_t rest = plan_.lag() - static_cast<std::int64_t>(plan_.in_ranges());
        plan_.set_unreached(static_cast<std::uint64_t>(std::max<std::int64_t>(rest, 0)));
      }
    } else {
      count();
      if (whole.code() == errc::would_block) return whole.error();
      is_exact_ = whole && *whole;
    }
    search_.outcome().lost = false;
    return {};
  }

  // The position does not tell the direction: it is ahead of the workers by all ready ranges.
  status find_direction() {
    if (plan_.in_ranges() == 0 || wanted_.from == wanted_.end) return {};
    plan_.set_goes_back(is_repeat_ || (!has_backlog_ && plan_.unreached() == 0));
    if (plan_.goes_back()) return {};
    const auto repeats_none =
        visit_between(wanted_, unscanned_, [this](auto id, auto first, auto end) {
          const auto stream = held_.find(id);
          if (stream == held_.end()) return false;
          const auto& ranges = stream->second.ranges;
          for (auto r = ranges.upper_bound(first);
               first < end && r != ranges.end() && r->second.next <= first; ++r)
            first = r->first;
          return first >= end;
        });
    if (!repeats_none) return repeats_none.error();
    plan_.set_goes_back(!*repeats_none);
    return {};
  }

  void finish() {
    const bool keeps = has_plans_ && wanted_.from < wanted_.end;
    std::uint64_t skipped = plan_.in_ranges() + plan_.unreached();
    for (const auto& [id, stream] : held_) {
      const std::uint64_t kept = keeps ? before_cut(stream, plan_.goes_back()) : 0;
      if (kept == 0) continue;
      skipped -= kept;
      v1::SeekPlan::Cut& cut = *plan_.add_cuts();
      cut.set_stream_id(id);
      cut.set_offset(stream.cut);
    }
    v1::ConsumerReply& reply = search_.reply();
    if (!has_plans_ && skipped > 0) {
      reply.set_warning(
          fmt::format("The seek has skipped all earlier unfinished records ({}). To keep waiting "
                      "jobs, it needs cluster version {}.",
                      skipped, proto::k_cluster_version_undo));
    } else if (!is_exact_) {
      reply.set_warning("The seek may have skipped more records than it could count.");
    } else if (keeps && skipped > 0 && settings_.has_due_header()) {
      reply.set_warning(
          "The seek has skipped records that no worker had reached or finished. Some may not have "
          "been due yet; a seek to an earlier place brings them back.");
    } else if (keeps && !plan_.goes_back() && redriven_before_ > 0) {
      reply.set_warning(
          fmt::format("The seek went forward, and has skipped unfinished records that an earlier "
                      "seek or a redrive had kept ({}). A seek to an earlier start brings them "
                      "back.",
                      redriven_before_));
    } else if (keeps && is_repeat_ && (has_backlog_ || skipped > 0)) {
      reply.set_warning(
          fmt::format("This may be a repeat of an earlier seek, so it has kept the unfinished "
                      "records before its start ({}){}. To skip them, seek to 'latest' or to a "
                      "later position.",
                      passes_only_kept_ ? redriven_before_ : plan_.in_ranges(),
                      skipped > 0 ? ", except those that no pull had reached" : ""));
    }
    v1::ConsumerCommand& c = *reply.mutable_seek() = proto::command_for(key_);
    *c.mutable_seek() = *query_.to;
    if (has_plans_) *c.mutable_plan() = plan_;
  }

  consumer_search& search_;
  const seek_query& query_;
  subscription_key key_;
  v1::SubscriptionSettings settings_;
  log_stretch wanted_;
  log_stretch unscanned_;
  std::uint64_t last_seek_ = 0;                // the end of the log at that time
  std::map<std::uint64_t, held_stream> held_;  // by id
  v1::SeekPlan plan_;
  std::uint64_t redriven_before_ = 0;  // records before the start that a seek forward skips
  bool has_plans_ = false;
  bool is_earliest_ = false;
  bool has_backlog_ = false;       // there is work that somebody may want to skip
  bool passes_kept_ = false;       // the last seek may have kept a record before the start
  bool passes_only_kept_ = false;  // all ranges before the start are as a seek to it leaves them
  bool is_repeat_ = false;
  bool is_exact_ = true;
};

}  // namespace

status answer_query(consumer_search& search, const seek_query& query) {
  if (search.must_be_quick()) return error{errc::would_block, "planning a seek may be slow"};
  return seek_search(search, query).answer();
}

}  // namespace cairn::actors
