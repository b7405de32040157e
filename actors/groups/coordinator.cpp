#include "actors/groups/coordinator.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "proto/command.hpp"
#include "storage/base/planted_bug.hpp"

#include <charconv>
#include <utility>

namespace cairn::groups {
namespace {

std::optional<std::int32_t> stored_number_of(const group& g, const table_reader& read) {
  std::optional<std::int32_t> number;
  read([&](const actors::group_table& table) {
    if (const auto* const stored = table.find(g.id())) number = stored->row.generation().number();
  });
  return number;
}

bool has_offsets(const actors::group_table::group& stored) {
  return !stored.cursors.empty() || !stored.pending.empty();
}

void follow_state(group& g, const table_reader& read) {
  read([&g](const actors::group_table& table) {
    const auto* const stored = table.find(g.id());
    if (stored == nullptr) return;
    g.follow_stored(stored->row.generation().number());
    if (has_offsets(*stored)) g.follow_offsets();
  });
}

bool is_expelled(const group& g, const std::string& member, const table_reader& read) {
  bool found = false;
  read([&](const actors::group_table& table) {
    const auto* const stored = table.expelled_count() == 0 ? nullptr : table.find(g.id());
    found = stored != nullptr && std::ranges::binary_search(stored->row.expelled(), member);
  });
  return found;
}

/// The salt in a member id, which group::join() has built as PREFIX-SALT-NUMBER.
std::optional<std::uint64_t> salt_of_member(std::string_view id) {
  constexpr std::size_t k_salt_digits = 16;
  const std::size_t dash = id.rfind('-');
  if (dash == std::string_view::npos || dash <= k_salt_digits) return std::nullopt;
  const char* const end = id.data() + dash;
  std::uint64_t salt = 0;
  if (std::from_chars(end - k_salt_digits, end, salt, 16).ptr != end) return std::nullopt;
  return salt;
}

/// A refusal repeats the member id if the consumer's offsets may count other records than ours.
/// The Kafka port then refuses its commits until it joins again (docs/internals/kafka.md#groups).
/// That is so after a merge, and for an id from another tenure, which a lost cluster may have
/// issued. It is not so for a member that has joined in this tenure, and whose session has expired.
void mark_stale_member(group_context& context, call_id id, const std::string& sender,
                       bool was_merged) {
  if (context.out.answers.empty() || context.out.answers.back().first != id) return;  // it waits
  v1::GroupAnswer& answer = context.out.answers.back().second;
  if (answer.error() != v1::GROUP_UNKNOWN_MEMBER && answer.error() != v1::GROUP_ILLEGAL_GENERATION)
    return;
  if (was_merged || salt_of_member(sender).value_or(context.salt) != context.salt)
    answer.set_member(sender);
}

}  // namespace

coordinator::coordinator(table_reader stored, const limits& limit)
    : stored_(std::move(stored)), context_{.limit = limit} {}

void coordinator::advance(std::uint64_t now_ms) {
  CAIRN_CHECK(now_ms >= context_.now_ms, "time went back from {} to {}", context_.now_ms, now_ms);
  context_.now_ms = now_ms;
  if (barrier_again_ms_ && *barrier_again_ms_ <= now_ms) ask_barrier();
  while (!context_.deadlines.empty() && context_.deadlines.begin()->first <= now_ms) {
    deadline& due = *context_.deadlines.begin()->second;
    due.clear();
    group& g = due.of();
    g.expire(std::string(due.member()));  // `due` may end with its member
    settle(g);
  }
}

std::optional<std::uint64_t> coordinator::next_deadline_ms() const {
  if (context_.deadlines.empty()) return barrier_again_ms_;
  return context_.deadlines.begin()->first;
}

effects coordinator::take() {
  return std::exchange(context_.out, {});
}

// --- tenures -------------------------------------------------------------------------------------

void coordinator::set_seat(seat who, term_id term, std::uint64_t salt) {
  if (who == seat_ && term == term_) return;
  seat_ = who;
  term_ = term;
  loaded_ = false;
  barrier_ = barrier_again_ms_ = std::nullopt;
  refuse_held(v1::GROUP_NOT_COORDINATOR);
  stores_.clear();
  groups_.clear();
  context_.salt = salt;
  if (who == seat::self) ask_barrier();
}

void coordinator::ask_barrier() {
  barrier_again_ms_.reset();
  context_.out.barrier = barrier_ = ++last_request_;
}

void coordinator::barrier_ended(std::uint64_t id, bool passed) {
  if (id != barrier_) return;
  barrier_.reset();
  if (!passed) {
    barrier_again_ms_ = context_.now_ms + context_.limit.retry_ms;
    return refuse_held(v1::GROUP_UNAVAILABLE);
  }
  loaded_ = true;
  std::vector<std::string> with_members;
  stored_([&](const actors::group_table& table) {
    for (const auto& [name, stored] : table.all()) {
      if (!stored->is_empty()) with_members.emplace_back(name);
    }
  });
  for (const std::string& name : with_members) {
    if (group* const g = find(name)) settle(*g);
  }
  // Their answers exist all at once, before the driver can count them.
  std::uint64_t answer_bytes = 0;
  std::size_t counted = 0;
  for (const auto& [caller, call] : std::exchange(held_, {})) {
    answer_bytes < context_.limit.bytes_max ? serve(caller, *call)
                                            : context_.answer(caller, v1::GROUP_UNAVAILABLE);
    for (; counted < context_.out.answers.size(); ++counted)
      answer_bytes += context_.out.answers[counted].second.ByteSizeLong();
  }
}

void coordinator::refuse_held(v1::GroupError error) {
  for (const auto& waiting : std::exchange(held_, {}))
    context_.answer(waiting.first, error);
}

// --- calls ---------------------------------------------------------------------------------------

// Nobody gets GROUP_LOADING: Java's client does not expect it for a heartbeat or a sync.
void coordinator::call(call_id id, std::shared_ptr<const v1::GroupCall> call) {
  if (loaded_) return serve(id, *call);
  if (!barrier_ || held_.size() >= context_.limit.held_calls_max) {
    return context_.answer(
        id, seat_ == seat::other ? v1::GROUP_NOT_COORDINATOR : v1::GROUP_UNAVAILABLE);
  }
  held_.emplace_back(id, std::move(call));
}

void coordinator::serve(call_id id, const v1::GroupCall& call) {
  if (call.has_list()) return list(id);
  if (!proto::is_group_id(call.group()) && !call.has_describe())
    return context_.answer(id, v1::GROUP_INVALID_ID);
  const std::string& sender = call.has_join() ? call.join().member().id() : call.member();
  group* g = find(call.group());
  if (g == nullptr) {
    if (call.has_describe()) return context_.answer(id, v1::GROUP_OK);
    if (call.has_check_commit() && call.generation() >= 0) {
      context_.answer(id, v1::GROUP_ILLEGAL_GENERATION);
      return mark_stale_member(context_, id, sender, false);
    }
    v1::GroupRow fresh;
    fresh.set_id(call.group());
    fresh.set_owner(call.subject());
    g = &groups_.try_emplace(call.group(), context_, fresh, false).first->second;
  }
  if (call.has_heartbeat()) follow_state(*g, stored_);
  const bool was_merged = !sender.empty() && is_expelled(*g, sender, stored_);
  if (!was_merged) {
    g->call(id, call);
  } else {
    // The answer to a transaction's commit goes to the producer, so the member does not know yet.
    if (!call.check_commit().transactional()) g->expel_for_merge(sender);
    context_.answer(id, v1::GROUP_UNKNOWN_MEMBER);
  }
  mark_stale_member(context_, id, sender, was_merged);
  if (call.has_check_commit()) context_.out.answers.back().second.set_term(term_.value());
  settle(*g);
}

void coordinator::list(call_id id) {
  v1::GroupAnswer answer;
  for (const auto& [name, g] : groups_) {
    if (g.state() == v1::GROUP_EMPTY) continue;
    v1::GroupAnswer::Listed& one = *answer.add_groups();
    one.set_id(name);
    one.set_protocol_type(g.protocol_type());
    one.set_state(g.state());
  }
  context_.out.answers.emplace_back(id, std::move(answer));
}

group* coordinator::find(const std::string& id) {
  if (const auto known = groups_.find(id); known != groups_.end()) return &known->second;
  group* read = nullptr;
  stored_([&](const actors::group_table& table) {
    const auto* const stored = table.find(id);
    if (stored == nullptr || planted(72)) return;
    read = &groups_.try_emplace(id, context_, stored->row, has_offsets(*stored)).first->second;
  });
  return read;
}

// --- stores --------------------------------------------------------------------------------------

void coordinator::settle(group& g) {
  if (auto generation = g.take_store()) {
    v1::KafkaCommand c;
    c.mutable_store()->set_group(g.id());
    c.mutable_store()->set_term(term_.value());
    *c.mutable_store()->mutable_generation() = *std::move(generation);
    const std::string body = c.SerializeAsString();
    const proto::command store{.what = proto::op::kafka{body}, .subject = g.owner()};
    context_.out.stores.push_back(proto::encode_write({&store, 1}));
    context_.out.stores.back().id = ++last_request_;
    stores_.emplace(last_request_, &g);
    if (planted(71)) return store_ended({.id = last_request_});
  }
  if (g.is_idle()) groups_.erase(groups_.find(g.id()));
}

void coordinator::store_ended(const append_outcome& outcome) {
  const auto flight = stores_.extract(outcome.id);
  if (flight.empty()) return;
  group& g = *flight.mapped();
  const std::optional<std::int32_t> number = stored_number_of(g, stored_);
  v1::KafkaAnswer answer;
  if (outcome.code != errc::none || !answer.ParseFromString(outcome.answer)) {
    const bool is_full = outcome.code == errc::limit_reached;
    g.store_ended(is_full ? v1::GROUP_FULL : v1::GROUP_UNAVAILABLE, outcome.detail, number);
  } else if (answer.error() == v1::GROUP_ILLEGAL_GENERATION) {
    g.store_ended(v1::GROUP_REBALANCING, "a later generation is stored already", number);
  } else {
    const bool is_full = answer.error() == v1::GROUP_FULL;
    g.store_ended(answer.error(), is_full ? "it is too large" : "the leader has changed", number);
  }
  settle(g);
}

void coordinator::check() const {
  CAIRN_CHECK(loaded_ || groups_.empty(), "there are groups before the barrier");
  CAIRN_CHECK(held_.empty() || barrier_, "calls wait for no barrier");
  CAIRN_CHECK(!groups_.empty() || (context_.bytes == 0 && context_.deadlines.empty()),
              "a group has left something behind");
  for (const auto& [name, g] : groups_) {
    CAIRN_CHECK(!g.is_idle(), "invariant 3");
    g.check();
  }
}

}  // namespace cairn::groups
