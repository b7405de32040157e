// What a group does with each call. Clients act on the error codes, so they follow Kafka's.
#include "actors/groups/group.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <set>

namespace cairn::groups {
namespace {

/// The member as it is kept: with a usable rebalance timeout, and each protocol once.
v1::GroupMember kept_member(const v1::GroupMember& sent, const limits& limit) {
  v1::GroupMember about = proto::bare_member(sent);
  // Version 0 of JoinGroup has none.
  const std::int32_t timeout_ms =
      sent.rebalance_timeout_ms() > 0 ? sent.rebalance_timeout_ms() : sent.session_timeout_ms();
  about.set_rebalance_timeout_ms(std::min(timeout_ms, limit.rebalance_ms_max));
  std::set<std::string_view> names;
  for (const v1::GroupProtocol& protocol : sent.protocols()) {
    if (names.insert(protocol.name()).second) *about.add_protocols() = protocol;
  }
  return about;
}

bool has_same_protocols(const v1::GroupMember& a, const v1::GroupMember& b) {
  return std::ranges::equal(a.protocols(), b.protocols(), [](const auto& x, const auto& y) {
    return x.name() == y.name() && x.metadata() == y.metadata();
  });
}

template <class Message>
const std::string* instance_of(const Message& sender) {
  return sender.has_instance() ? &sender.instance() : nullptr;
}

}  // namespace

void group::call(call_id id, const v1::GroupCall& call) {
  if (call.has_join()) return join(id, call.join());
  if (call.has_sync()) return sync(id, call);
  if (call.has_leave()) return leave(id, call.leave());
  if (call.has_describe()) return describe(id);
  if (call.has_check_commit()) return check_commit(id, call);
  context_.answer(id, heartbeat(call));
}

v1::GroupError group::judge(const std::string& id, const std::string* instance) const {
  if (instance == nullptr) return members_.contains(id) ? v1::GROUP_OK : v1::GROUP_UNKNOWN_MEMBER;
  const auto holder = instances_.find(*instance);
  if (holder == instances_.end()) return v1::GROUP_UNKNOWN_MEMBER;
  return holder->second == id ? v1::GROUP_OK : v1::GROUP_FENCED_INSTANCE;
}

v1::GroupError group::judge(const v1::GroupCall& call) const {
  if (const auto error = judge(call.member(), instance_of(call))) return error;
  return call.generation() == number_ ? v1::GROUP_OK : v1::GROUP_ILLEGAL_GENERATION;
}

// --- joins ---------------------------------------------------------------------------------------

v1::GroupError group::refuse_join(const v1::GroupCall::Join& join) const {
  const v1::GroupMember& sent = join.member();
  if (sent.session_timeout_ms() < context_.limit.session_ms_min ||
      sent.session_timeout_ms() > context_.limit.session_ms_max)
    return v1::GROUP_INVALID_SESSION_TIMEOUT;
  const auto suits_all = [this](const v1::GroupProtocol& protocol) {
    const auto known = support_.find(protocol.name());
    return (known == support_.end() ? 0 : known->second) == members_.size();
  };
  if (join.protocol_type().empty() || std::ranges::none_of(sent.protocols(), suits_all) ||
      (!members_.empty() && join.protocol_type() != protocol_type_))
    return v1::GROUP_INCONSISTENT_PROTOCOL;
  if (sent.id().empty() || (pending_.contains(sent.id()) && !sent.has_instance()))
    return v1::GROUP_OK;
  return judge(sent.id(), instance_of(sent));
}

void group::join(call_id id, const v1::GroupCall::Join& join) {
  constexpr std::size_t k_prefix_bytes_max = 128;
  if (const auto error = refuse_join(join)) return context_.answer(id, error);
  v1::GroupMember about = kept_member(join.member(), context_.limit);
  if (members_.contains(about.id())) return join_again(id, std::move(about));
  if (about.id().empty()) {
    const std::string& prefix = about.has_instance() ? about.instance() : about.client_id();
    about.set_id(fmt::format("{}-{:016x}-{}", clean_text(prefix, k_prefix_bytes_max), context_.salt,
                             ++context_.last_member));
  }
  const auto holder = about.has_instance() ? instances_.find(about.instance()) : instances_.end();
  if (holder == instances_.end()) return join_first(id, std::move(about), join);
  replace(id, members_.at(holder->second), std::move(about), join.can_skip());
}

void group::join_first(call_id id, v1::GroupMember about, const v1::GroupCall::Join& join) {
  const std::string name = about.id();
  if (pending_.contains(name)) remove_pending(name);
  const bool is_crowded = members_.size() + pending_.size() >= context_.limit.members_max;
  if (is_crowded) {
    tell(notice::kind::full,
         fmt::format("a group can have at most {} members", context_.limit.members_max));
  }
  // The group and its first member each count a new protocol type.
  if (is_crowded ||
      !has_room(2 * protocol_type_.size(), 2 * join.protocol_type().size() + bytes_of(about))) {
    context_.answer(id, v1::GROUP_FULL);
    if (state_ == v1::GROUP_PREPARING && !gathers_until_ms_) rebalance("");  // it was pending
    return;
  }
  if (join.needs_id() && join.member().id().empty() && !about.has_instance()) {
    const auto wait_ms = std::min(about.session_timeout_ms(), context_.limit.pending_ms_max);
    pending_.try_emplace(name, context_.deadlines, *this, name)
        .first->second.set(context_.now_ms + static_cast<std::uint64_t>(wait_ms));
    resize(0, k_member_bytes + name.size());
    context_.answer(id, v1::GROUP_MEMBER_ID_REQUIRED);
    return context_.out.answers.back().second.set_member(name);
  }
  if (members_.empty()) {
    set_name(protocol_type_, join.protocol_type());
    leader_ = name;
  }
  hold_join(add(std::move(about)), id);
  rebalance("a member has joined", name);
}

void group::join_again(call_id id, v1::GroupMember about) {
  member& m = members_.at(about.id());
  const bool is_same = has_same_protocols(about, m.about);
  // A leader joins again when the topics have changed, which only it can see.
  const bool asks = state_ == v1::GROUP_STABLE && about.id() == leader_;
  if (is_same && !asks && state_ != v1::GROUP_PREPARING) {
    hold_join(m, id);
    return answer_join(m);
  }
  if (m.about.has_instance()) about.set_instance(m.about.instance());
  if (!has_room(bytes_of(m.about), bytes_of(about))) return context_.answer(id, v1::GROUP_FULL);
  count(m.about, false);
  count(about, true);
  m.about = std::move(about);
  hold_join(m, id);
  rebalance(is_same ? "the group's leader has rejoined" : "a member has changed its subscription",
            m.about.id());
}

void group::replace(call_id id, member& old, v1::GroupMember about, bool can_skip) {
  about.set_assignment(old.about.assignment());
  if (!has_room(bytes_of(old.about), bytes_of(about))) return context_.answer(id, v1::GROUP_FULL);
  std::string former_id = old.about.id();
  remove(old, v1::GROUP_FENCED_INSTANCE);
  member& m = add(std::move(about));
  if (leader_ == former_id) leader_ = m.about.id();
  m.former_id = std::move(former_id);
  m.can_skip = can_skip;
  hold_join(m, id);
  // While completing, the leader assigns to the old id.
  if (state_ != v1::GROUP_STABLE || choose_protocol() != protocol_)
    return rebalance("a static member has returned", m.about.id());
  wants_store_ = true;
}

// --- other calls ---------------------------------------------------------------------------------

void group::sync(call_id id, const v1::GroupCall& call) {
  const v1::GroupCall::Sync& sync = call.sync();
  if (const auto error = judge(call)) return context_.answer(id, error);
  if ((sync.has_protocol_type() && sync.protocol_type() != protocol_type_) ||
      (sync.has_protocol() && sync.protocol() != protocol_))
    return context_.answer(id, v1::GROUP_INCONSISTENT_PROTOCOL);
  member& m = members_.at(call.member());
  if (state_ == v1::GROUP_PREPARING || m.join) return context_.answer(id, v1::GROUP_REBALANCING);
  refuse_held(m, v1::GROUP_REBALANCING);
  m.sync = id;
  m.has_synced = true;
  renew(m);
  if (state_ == v1::GROUP_STABLE) return answer_sync(m);
  if (call.member() == leader_ && !assigned_) assign(sync);
}

void group::assign(const v1::GroupCall::Sync& sync) {
  std::uint64_t bytes = 0;
  for (const v1::GroupMember& one : sync.assignments())
    bytes += one.ByteSizeLong();
  if (!has_room(0, bytes)) {
    refuse_held(members_.at(leader_), v1::GROUP_FULL);
    return rebalance("its assignments are too large");
  }
  for (const v1::GroupMember& one : sync.assignments()) {
    if (const auto found = members_.find(one.id()); found != members_.end())
      set_assignment(found->second, one.assignment());
  }
  assigned_ = wants_store_ = true;
}

v1::GroupError group::heartbeat(const v1::GroupCall& call) {
  if (const auto error = judge(call)) return error;
  renew(members_.at(call.member()));
  return state_ == v1::GROUP_PREPARING ? v1::GROUP_REBALANCING : v1::GROUP_OK;
}

void group::check_commit(call_id id, const v1::GroupCall& call) {
  const bool transactional = call.check_commit().transactional();
  // A producer from before KIP-447 names no member. Its epoch fences it instead.
  const bool is_unnamed = transactional && call.member().empty() && !call.has_instance();
  v1::GroupAnswer answer;
  if (call.generation() >= 0 || (!members_.empty() && !is_unnamed)) {
    if (const auto error = judge(call)) return context_.answer(id, error);
    member& m = members_.at(call.member());
    renew(m);
    // GROUP_REBALANCING is fatal for Java's producer.
    if (state_ == v1::GROUP_COMPLETING && !transactional)
      return context_.answer(id, v1::GROUP_REBALANCING);
    if (m.was_assigned && last_stored_ != number_)
      answer.mutable_generation()->set_number(last_stored_);
  }
  expects_offsets_ = true;
  context_.out.answers.emplace_back(id, std::move(answer));
}

void group::leave(call_id id, const v1::GroupCall::Leave& leave) {
  v1::GroupAnswer answer;
  std::string gone;
  for (const v1::GroupMember& one : leave.members()) {
    if (pending_.contains(one.id())) {
      remove_pending(one.id());
      answer.add_left(v1::GROUP_OK);
      continue;
    }
    // An operator names a static member by its instance alone.
    const bool by_instance =
        one.id().empty() && one.has_instance() && instances_.contains(one.instance());
    const std::string name = by_instance ? instances_.at(one.instance()) : one.id();
    const v1::GroupError error = judge(name, instance_of(one));
    answer.add_left(error);
    if (error != v1::GROUP_OK) continue;
    remove(members_.at(name), v1::GROUP_UNKNOWN_MEMBER);
    gone = name;
  }
  if (!gone.empty() || state_ == v1::GROUP_PREPARING) rebalance("a member has left", gone);
  // Its client may go on to delete the group, or to commit without a generation.
  const bool waits = !gone.empty() && members_.empty();
  (waits ? leaves_ : context_.out.answers).emplace_back(id, std::move(answer));
}

void group::describe(call_id id) const {
  v1::GroupAnswer answer;
  answer.set_state(state_);
  v1::Generation& shown = *answer.mutable_generation() = generation();
  if (state_ != v1::GROUP_STABLE) std::string().swap(*shown.mutable_protocol());
  for (const auto& [name, m] : members_)
    *shown.add_members() = state_ == v1::GROUP_STABLE ? show(m) : proto::bare_member(m.about);
  context_.out.answers.emplace_back(id, std::move(answer));
}

}  // namespace cairn::groups
