#include "actors/state/subscriptions/subscription_table.hpp"

#include "storage/base/invalid.hpp"

namespace cairn::actors {
namespace {

using v1::ConsumerCommand;

/// Leases get no more extra time than this after an outage.
constexpr std::uint64_t k_grace_ms_max = 60'000;
/// Delays are announced this early, which is longer than an idle leader sleeps by default.
constexpr std::uint64_t k_alarm_ahead_ms = 150;
/// Delays that end within this time share a tick.
constexpr std::uint64_t k_alarm_step_ms = 20;

append_outcome outcome_of(const status& done) {
  if (done) return {};
  return {.code = done.code(), .detail = done.error().detail};
}

std::vector<std::uint64_t> alarms_for(const range_table::queue& delayed, std::uint64_t now_ms) {
  std::vector<std::uint64_t> alarms;
  for (auto it = delayed.lower_bound({now_ms + 1, 0});
       it != delayed.end() && it->first <= now_ms + k_alarm_ahead_ms;
       it = delayed.lower_bound({alarms.back(), 0}))
    alarms.push_back((it->first / k_alarm_step_ms + 1) * k_alarm_step_ms);
  return alarms;
}

/// The name of a setting. Empty: they are equal.
std::string_view first_difference(const v1::SubscriptionSettings& a,
                                  const v1::SubscriptionSettings& b) {
  if (a.has_prefix() != b.has_prefix() || proto::selector_of(a) != proto::selector_of(b))
    return b.has_prefix() ? "prefix" : "stream";
  if (proto::start_of(a).SerializeAsString() != proto::start_of(b).SerializeAsString())
    return b.has_from_position() ? "from_position" : b.has_from_time_ms() ? "from_time" : "from";
  if (a.due_header() != b.due_header()) return "due_header";
  if (a.order() != b.order()) return "order";
  if (a.lease_ms() != b.lease_ms()) return "lease_ms";
  if (a.max_attempts() != b.max_attempts()) return "max_attempts";
  if (a.retry_ms() != b.retry_ms()) return "retry_ms";
  if (a.retry_max_ms() != b.retry_max_ms()) return "retry_max_ms";
  if (a.dead_letter() != b.dead_letter()) return "dead_letter";
  if (a.paused() != b.paused()) return "paused";
  if (b.has_span_gaps() && a.span_gaps() != b.span_gaps()) return "span_gaps";
  return a.webhook().SerializeAsString() != b.webhook().SerializeAsString() ? "webhook" : "";
}

}  // namespace

error missing_subscription(const subscription_key& key) {
  return {errc::subscription_not_found, fmt::format("subscription '{}' does not exist", key.name)};
}

status check_puller(const subscription& s, bool pushes) {
  if (s.settings().has_webhook() == pushes) return {};
  return error{errc::subscription_pushes,
               pushes ? fmt::format("subscription '{}' has no webhook", s.name())
                      : fmt::format("subscription '{}' sends its records to a webhook; remove "
                                    "that to pull them",
                                    s.name())};
}

subscription* subscription_table::lookup(const subscription_key& key) const {
  const auto found = by_name_.find(key.name);
  if (found == by_name_.end() || (key.id != 0 && key.id != found->second->id)) return nullptr;
  return found->second.get();
}

const subscription* subscription_table::with_id(std::uint64_t id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

append_outcome subscription_table::apply(const ConsumerCommand& c, subject_id who,
                                         const consumer_step& at, changes& changed) {
  if (c.has_create()) return create(c, who, at);
  if (c.has_restore()) {
    if (const status done = take_restore(c, at); !done) {
      return {.code = done.code(),
              .detail = fmt::format("cannot restore subscription '{}': {}", c.name(),
                                    done.error().detail)};
    }
    note_touched(c.id(), at.position);
    changed.push_back(proto::change_hash_of(c.name()));
    return {};
  }
  subscription* const s = lookup({c.name(), c.id()});
  if (s == nullptr) return outcome_of(missing_subscription({c.name()}));
  const std::uint64_t id = s->id;
  if (c.has_remove()) {
    changed.push_back(proto::change_hash_of(c.name()));
    remove(*s);
    note_touched(id, at.position);
    return {};
  }
  if (restoring_.contains(id) && !c.has_tick()) {
    return {.code = errc::unavailable,
            .detail = fmt::format("subscription '{}' is being restored", c.name())};
  }
  if (const status done = run(*s, c, at); !done) return outcome_of(done);
  note_touched(id, at.position);
  file(*s);
  if (c.has_change() || s->is_behind() || s->ranges().first(v1::PendingRow::READY) != nullptr ||
      !s->ranges().suspects().empty())
    changed.push_back(proto::change_hash_of(c.name()));
  return {};
}

status subscription_table::check_no_loop(const v1::SubscriptionSettings& selection,
                                         const std::string& dead_letter) {
  if (dead_letter.empty() || proto::selects(selection, dead_letter))
    return {};  // see check_settings()
  std::set<std::string_view> reached{dead_letter};
  for (std::vector<std::string_view> open{dead_letter}; !open.empty();) {
    const std::string_view stream = open.back();
    open.pop_back();
    if (proto::selects(selection, stream)) {
      return invalid(
          "dead_letter: other subscriptions would send the dead letters in '{}' back to '{}', "
          "which this one selects",
          dead_letter, stream);
    }
    selectors_.for_each(stream, [&](const selector_index::group& group) {
      for (const std::uint64_t id : group.members) {
        const std::string& next = by_id_.at(id)->settings().dead_letter();
        if (!next.empty() && reached.insert(next).second) open.push_back(next);
      }
    });
  }
  return {};
}

status subscription_table::run(subscription& s, const ConsumerCommand& c, const consumer_step& at) {
  if (c.has_change()) {
    if (auto good = check_no_loop(s.settings(), c.change().settings().dead_letter()); !good)
      return good;
    if (auto done = s.change(c.change(), at); !done) return done;
    *at.answer.mutable_subscription() = s.describe(at.position);
  } else if (c.has_lease()) {
    if (auto good = check_puller(s, c.lease().pushes()); !good) return good;
    s.lease(c.lease(), at);
  } else if (c.has_acknowledge()) {
    if (auto good = s.check(c.acknowledge()); !good) return good;
    s.acknowledge(c.acknowledge(), at);
  } else if (c.has_advance()) {
    s.advance(c.advance(), at);
  } else if (c.has_tick()) {
    s.tick(c.tick(), at);
  } else if (c.has_resume()) {
    s.resume(c.resume(), at);
  } else if (c.has_seek()) {
    if (auto done = s.seek(c, at); !done) return done;
    selectors_.of(s.settings()).caught_up.erase(s.id);
    *at.answer.mutable_subscription() = s.describe(at.position);
  } else if (c.has_redrive()) {
    return s.redrive(c.redrive(), at);
  } else if (c.has_counted()) {
    s.take_count(c.counted(), at);
  } else {
    return invalid("malformed command for subscription '{}'", s.name());
  }
  return {};
}

append_outcome subscription_table::create(const ConsumerCommand& c, subject_id who,
                                          const consumer_step& at) {
  v1::SubscriptionRow row;
  const v1::SubscriptionSettings& settings = *row.mutable_settings() =
      proto::changed_settings(proto::default_settings(), c.create().settings());
  if (const status good = proto::check_settings(settings); !good) return outcome_of(good);
  if (const subscription* const known = lookup({c.name()})) {
    // Workers create their subscription when they start, and a pause must not stop that.
    if (!c.create().settings().has_paused())
      row.mutable_settings()->set_paused(known->settings().paused());
    if (const std::string& sealed = known->settings().webhook().sealed_headers();
        std::ranges::any_of(c.create().same_headers(),
                            [&](const std::string& tag) { return sealed.starts_with(tag); }))
      row.mutable_settings()->mutable_webhook()->set_sealed_headers(sealed);
    if (const auto other = first_difference(known->settings(), settings); !other.empty()) {
      return {.code = errc::already_exists,
              .detail = fmt::format(
                  "subscription '{}' already exists with other settings: {} differs. Names are "
                  "shared by all teams: if it is not yours, choose another name",
                  c.name(), other)};
    }
    *at.answer.mutable_subscription() = known->describe(at.position);
    return {.replayed = true};
  }
  if (const status good = check_no_loop(settings, settings.dead_letter()); !good)
    return outcome_of(good);
  if (by_id_.size() >= proto::k_subscriptions_max) {
    return {.code = errc::limit_reached,
            .detail = fmt::format("the cluster allows {} subscriptions; delete some",
                                  proto::k_subscriptions_max)};
  }
  if (auto refused = over_share(shares_, who, 1, by_id_.size(), proto::k_subscriptions_max))
    return *std::move(refused);

  if (const status good = start_at(proto::start_of(settings), row, at); !good)
    return outcome_of(good);
  // Workers may rely on consecutive offsets. Only one cluster version has the default true.
  if (!settings.has_span_gaps() && streams_.rules() >= proto::k_cluster_version_scale)
    row.mutable_settings()->set_span_gaps(streams_.rules() < proto::k_cluster_version_one_history);
  row.set_name(c.name());
  if (settings.has_webhook()) row.set_salt(c.create().salt());
  row.set_owner(who);
  row.set_created_ms(static_cast<unix_ms>(at.time_ms));
  // Receivers of webhooks tell records apart by this id, so it should differ between clusters too.
  std::uint64_t id = checksum64(as_byte_span(c.name()), at.position ^ (at.time_ms << 20U));
  while ((id &= k_setting_max) == 0 || by_id_.contains(id))
    ++id;
  *at.answer.mutable_subscription() = add(id, std::move(row)).describe(at.position);
  return {};
}

subscription& subscription_table::add(std::uint64_t id, v1::SubscriptionRow row) {
  selector_index::group& group = selectors_.of(row.settings());
  group.members.insert(id);
  shares_.add(row.owner());
  if (row.restoring()) restoring_.insert(id);
  std::unique_ptr<subscription>& s = by_name_[row.name()];
  CAIRN_CHECK(!s && !by_id_.contains(id), "subscription '{}' is added twice", row.name());
  s = std::make_unique<subscription>(id, std::move(row), group.appends, ledger_, streams_);
  by_id_.emplace(id, s.get());
  file(*s);
  return *s;
}

void subscription_table::remove(subscription& s) {
  counted_bytes_ -= s.counted_bytes;
  const v1::SubscriptionRow row = s.saved();
  const std::uint64_t id = s.id;
  s.clear();
  by_name_.erase(row.name());
  by_id_.erase(id);
  with_tasks_.erase(id);
  restoring_.erase(id);
  selectors_.remove(row.settings(), id);
  shares_.remove(row.owner());
  removed_.push_back(id);
}

void subscription_table::file(subscription& s) {
  if (!s.is_behind()) selectors_.of(s.settings()).caught_up.insert(s.id);
  with_tasks_.insert(s.id);
  measure(s);
}

void subscription_table::measure(subscription& s) {
  counted_bytes_ -= std::exchange(s.counted_bytes, s.memory_bytes());
  counted_bytes_ += s.counted_bytes;
}

void subscription_table::count_memory(state_bytes& to) const {
  to[state_part::other] += counted_bytes_;
  to[state_part::rows] += ledger_.count * cost::k_range + ledger_.text_bytes +
                          ledger_.gaps * sizeof(proto::gap_list::gap);
}

status subscription_table::check_all_held(const ConsumerCommand& c) const {
  const subscription* const s = lookup({c.name(), c.id()});
  if (s == nullptr) return missing_subscription({c.name()});
  if (!c.has_acknowledge()) return invalid("malformed acks for subscription '{}'", c.name());
  for (int i = 0; i < c.acknowledge().acks_size(); ++i) {
    if (s->held_by(c.acknowledge().acks(i)) != nullptr) continue;
    return error{errc::lease_lost,
                 fmt::format("acks[{}]: the lease has ended, or is not one of subscription '{}'; "
                             "nothing was stored or acknowledged",
                             i, c.name())};
  }
  return s->check(c.acknowledge());
}

bool subscription_table::ends_any(const ConsumerCommand& c) const {
  const subscription* const s = lookup({c.name(), c.id()});
  return s != nullptr && std::ranges::any_of(c.acknowledge().acks(), [s](const v1::Ack& ack) {
           return ack.action() != v1::Ack::EXTEND && s->held_by(ack) != nullptr;
         });
}

// A subscription that is caught up has no position of its own until its next record is stored. So
// it never scans the records of other streams that were appended meanwhile.
void subscription_table::stored(std::string_view stream, std::uint64_t position,
                                std::uint64_t count, changes& changed) {
  selectors_.for_each(stream, [&](selector_index::group& group) {
    for (const std::uint64_t id : group.caught_up) {
      subscription& s = *by_id_.at(id);
      s.fall_behind(position);
      changed.push_back(proto::change_hash_of(s.name()));
    }
    group.caught_up.clear();
    group.appends.records += count;
    group.appends.end = position + count;
  });
}

void subscription_table::released(std::string_view stream, std::uint64_t stream_id,
                                  std::uint64_t position, changes& changed) {
  selectors_.for_each(stream, [&](const selector_index::group& group) {
    for (const std::uint64_t id : group.members) {
      subscription& s = *by_id_.at(id);
      s.release(stream_id);
      note_touched(id, position);
      changed.push_back(proto::change_hash_of(s.name()));
    }
  });
}

void subscription_table::removed(std::string_view stream, std::uint64_t stream_id,
                                 std::uint64_t before_offset, bool deleted, changes& changed) {
  selectors_.for_each(stream, [&](const selector_index::group& group) {
    for (const std::uint64_t id : group.members) {
      subscription& s = *by_id_.at(id);
      s.forget_unplaced_error();
      if (s.ranges().last_of(stream_id) == nullptr && s.passed_end(stream_id) == 0) continue;
      s.forget_records(stream_id, before_offset, deleted);
      changed.push_back(proto::change_hash_of(s.name()));
    }
  });
  ledger_.touched.clear();  // a backup learns of trims and deletions from the log
}

void subscription_table::for_each_reader(std::string_view stream,
                                         const std::function<void(subscription&)>& visit) {
  selectors_.for_each(stream, [&](const selector_index::group& group) {
    for (const std::uint64_t id : group.members) {
      subscription& reader = *by_id_.at(id);
      visit(reader);
      measure(reader);
    }
  });
}

void subscription_table::note_changed(subscription& s, std::uint64_t position, changes& changed) {
  note_touched(s.id, position);
  file(s);
  changed.push_back(proto::change_hash_of(s.name()));
}

subscription_tasks subscription_table::find_tasks(unix_ms log_ms, const lease_grace& grace) {
  subscription_tasks tasks{.due = {}, .log_ms = static_cast<std::uint64_t>(log_ms)};
  std::erase_if(with_tasks_, [&](std::uint64_t id) {
    const subscription& s = *by_id_.at(id);
    bool waits = false;
    const auto is_due = [&](range_state state) {
      const range* const first = s.ranges().first(state);
      waits |= first != nullptr;
      return first != nullptr && first->rank <= tasks.log_ms;
    };
    const bool ends_leases =
        is_due(v1::PendingRow::LEASED) &&
        grace.since_ms >= std::min({grace.outage_ms, s.settings().lease_ms(), k_grace_ms_max});
    const bool delayed = is_due(v1::PendingRow::DELAYED);
    const bool ticks = is_due(v1::PendingRow::DYING) || delayed || ends_leases;
    auto alarms = alarms_for(s.ranges().in(v1::PendingRow::DELAYED), tasks.log_ms);
    if (ticks || !s.is_counted() || !alarms.empty())
      tasks.due.push_back({{s.name(), id}, ticks, ends_leases, !s.is_counted(), std::move(alarms)});
    return !waits && s.is_counted();
  });
  return tasks;
}

void subscription_table::mark_all_changed() {
  ledger_.saved_id = 0;
  ledger_.removed.clear();
  removed_.clear();
  for (const auto& [id, s] : by_id_)
    s->mark_all_changed();
}

void subscription_table::take_slice(state_rows& to) {
  if (to.is_full()) return;
  if (ledger_.last_id != ledger_.saved_id) {
    v1::CounterRow counter;
    counter.set_last(ledger_.last_id);
    to.add(row_subkind::range_counter, 0, counter.SerializeAsString());
  }
  ledger_.saved_id = ledger_.last_id;
  for (; !ledger_.removed.empty() && !to.is_full(); ledger_.removed.pop_back())
    to.add(row_subkind::range, ledger_.removed.back(), std::nullopt);
  for (; !removed_.empty() && !to.is_full(); removed_.pop_back()) {
    if (!by_id_.contains(removed_.back()))
      to.add(row_subkind::subscription, removed_.back(), std::nullopt);
  }
  for (auto it = by_id_.begin(); it != by_id_.end() && !to.is_full(); ++it)
    it->second->take_slice(to);
}

bool subscription_table::restore(row_type type, std::uint64_t number, std::string_view body) {
  if (type == row_subkind::range_counter) {
    v1::CounterRow counter;
    if (!parse_row(body, counter)) return false;
    ledger_.saved_id = ledger_.last_id = std::max(ledger_.last_id, counter.last());
  } else if (type == row_subkind::subscription) {
    v1::SubscriptionRow row;
    if (!parse_row(body, row) || !proto::check_settings(row.settings()) ||
        !std::ranges::is_sorted(row.passed(), {}, &v1::PassedCopy::stream_id) ||
        by_name_.contains(row.name()) || by_id_.contains(number))
      return false;
    add(number, std::move(row));
  } else {
    v1::RangeRow row;
    if (!parse_row(body, row) || number == 0 || !range_of(row, number).is_valid()) return false;
    restored_.emplace_back(row.subscription(), range_of(row, number));
    ledger_.saved_id = ledger_.last_id = std::max(ledger_.last_id, number);
  }
  return true;
}

// Rows come in any order, so a range can join its subscription only now.
status subscription_table::finish_restore() {
  journal_from_ = streams_.applied().next_position.value();
  for (auto& [id, r] : std::exchange(restored_, {})) {
    const auto owner = by_id_.find(id);
    const stream_row* const s = streams_.find(r.stream);
    if (owner != by_id_.end() && s != nullptr && r.end <= s->next_offset &&
        proto::selects(owner->second->settings(), s->name)) {
      owner->second->restore(std::move(r));
    } else {
      ledger_.removed.push_back(r.id);
      tables_.note_broken("ranges of subscriptions");
    }
  }
  return {};
}

}  // namespace cairn::actors
