// The members of a group, its changes of state, and its stores.
#include "actors/groups/group.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace cairn::groups {

group::group(group_context& context, const v1::GroupRow& stored, bool has_offsets)
    : context_(context),
      id_(stored.id()),
      owner_(stored.owner()),
      number_(stored.generation().number()),
      last_stored_(number_),
      protocol_type_(stored.generation().protocol_type()),
      protocol_(stored.generation().protocol()),
      leader_(stored.generation().leader()),
      expects_offsets_(has_offsets),
      deadline_(context.deadlines, *this, {}) {
  resize(0, proto::k_group_overhead_bytes + protocol_type_.size() + protocol_.size());
  for (const v1::GroupMember& about : stored.generation().members()) {
    member& m = add(about);
    m.was_assigned = true;
    renew(m);
  }
  if (!members_.empty()) state_ = v1::GROUP_STABLE;
}

group::~group() {
  for (auto& [id, m] : members_)
    refuse_held(m, v1::GROUP_NOT_COORDINATOR);
  for (const auto& waiting : leaves_)
    context_.answer(waiting.first, v1::GROUP_NOT_COORDINATOR);
  resize(bytes_, 0);
}

// --- members -------------------------------------------------------------------------------------

// The indexes have copies of its instance and of its protocols' names. All members are answered at
// once, each with the protocol type.
std::uint64_t group::bytes_of(const v1::GroupMember& about) const {
  constexpr std::uint64_t k_protocol_bytes = 192;
  std::uint64_t bytes =
      k_member_bytes + about.ByteSizeLong() + about.instance().size() + protocol_type_.size();
  for (const v1::GroupProtocol& protocol : about.protocols())
    bytes += k_protocol_bytes + protocol.name().size();
  return bytes;
}

bool group::has_room(std::uint64_t before, std::uint64_t after) {
  if (after <= before) return true;
  const std::uint64_t more = after - before;
  const limits& limit = context_.limit;
  auto why = context_.shares.refusal(owner_, more, context_.bytes, limit.bytes_max);
  if (context_.bytes + more > limit.bytes_max)
    why = fmt::format("the members of all groups can use at most {} bytes", limit.bytes_max);
  if (bytes_ + more > limit.group_bytes_max)
    why = fmt::format("the members of a group can use at most {} bytes", limit.group_bytes_max);
  if (why) tell(notice::kind::full, *why);
  return !why;
}

void group::resize(std::uint64_t before, std::uint64_t after) {
  CAIRN_CHECK(before <= bytes_, "a group of {} bytes gives back {}", bytes_, before);
  context_.shares.add(owner_, after);
  context_.shares.remove(owner_, before);
  context_.bytes += after - before;
  bytes_ += after - before;
}

void group::set_name(std::string& name, std::string to) {
  resize(name.size(), to.size());
  name.swap(to);  // frees the old one
}

group::member& group::add(v1::GroupMember about) {
  const auto [place, added] = members_.try_emplace(about.id(), *this, about.id());
  CAIRN_CHECK(added, "a member id is used twice");
  count(about, true);
  place->second.about = std::move(about);
  return place->second;
}

void group::count(const v1::GroupMember& about, bool in) {
  resize(in ? 0 : bytes_of(about), in ? bytes_of(about) : 0);
  for (const v1::GroupProtocol& protocol : about.protocols()) {
    std::size_t& members = support_[protocol.name()];
    members = in ? members + 1 : members - 1;
    if (members == 0) support_.erase(protocol.name());
  }
  if (about.has_instance() && in) instances_[about.instance()] = about.id();
  if (about.has_instance() && !in) instances_.erase(about.instance());
}

void group::remove(member& m, v1::GroupError error) {
  refuse_held(m, error);
  count(m.about, false);
  members_.erase(members_.find(m.about.id()));
}

void group::remove_pending(const std::string& id) {
  resize(k_member_bytes + id.size(), 0);
  pending_.erase(id);
}

void group::expel(member& m, const char* reason) {
  tell(notice::kind::expelled, reason, m.about.id());
  remove(m, v1::GROUP_UNKNOWN_MEMBER);
}

void group::set_assignment(member& m, const std::string& assignment) {
  const std::uint64_t before = bytes_of(m.about);
  std::string(assignment).swap(*m.about.mutable_assignment());  // frees the old one
  resize(before, bytes_of(m.about));
}

void group::renew(member& m) {
  if (m.join || m.sync) return m.session.clear();
  m.session.set(context_.now_ms + static_cast<std::uint64_t>(m.about.session_timeout_ms()));
}

void group::hold_join(member& m, call_id id) {
  refuse_held(m, v1::GROUP_REBALANCING);  // its client has given up on them
  m.join = id;
  ++joins_;
  renew(m);
}

void group::refuse_held(member& m, v1::GroupError error) {
  if (!m.join && !m.sync) return;
  if (m.join) {
    context_.answer(*m.join, error);
    --joins_;
  }
  if (m.sync) context_.answer(*m.sync, error);
  m.join = m.sync = std::nullopt;
  renew(m);
}

void group::answer_join(member& m) {
  v1::GroupAnswer answer;
  answer.set_member(m.about.id());
  *answer.mutable_generation() = generation();
  // A static leader has returned. It must not assign, because nobody would get the result.
  const bool resumes = state_ == v1::GROUP_STABLE && m.about.id() == leader_;
  if (resumes && !m.can_skip) {
    answer.mutable_generation()->set_leader(m.former_id);
  } else if (m.about.id() == leader_) {
    answer.set_skips_assignment(resumes);
    for (const auto& [id, other] : members_)
      *answer.mutable_generation()->add_members() = show(other);
  }
  CAIRN_CHECK(m.join.has_value(), "no join waits");
  context_.out.answers.emplace_back(*std::exchange(m.join, {}), std::move(answer));
  --joins_;
  renew(m);
}

void group::answer_sync(member& m) {
  v1::GroupAnswer answer;
  *answer.mutable_generation() = generation();
  answer.set_assignment(m.about.assignment());
  m.was_assigned = true;
  CAIRN_CHECK(m.sync.has_value(), "no sync waits");
  context_.out.answers.emplace_back(*std::exchange(m.sync, {}), std::move(answer));
  renew(m);
}

// --- rebalances ----------------------------------------------------------------------------------

void group::rebalance(const char* reason, const std::string& cause) {
  if (members_.empty()) {
    if (state_ != v1::GROUP_EMPTY) become_empty();
    return;
  }
  if (state_ != v1::GROUP_PREPARING) prepare(reason, cause);
  if (gathers_until_ms_) {
    deadline_.set(std::min(context_.now_ms + context_.limit.gather_ms, *gathers_until_ms_));
  } else if (joins_ == members_.size() && pending_.empty()) {
    complete_joins();
  }
}

void group::prepare(const char* reason, const std::string& cause) {
  if (state_ == v1::GROUP_EMPTY) gathers_until_ms_ = context_.now_ms + context_.limit.gather_ms_max;
  state_ = v1::GROUP_PREPARING;
  assigned_ = wants_store_ = false;
  for (auto& [id, m] : members_) {
    if (m.sync) refuse_held(m, v1::GROUP_REBALANCING);
    set_assignment(m, {});
  }
  deadline_.set(context_.now_ms + rebalance_timeout_ms());
  tell(notice::kind::rebalancing, reason, cause);
}

void group::expire(const std::string& id) {
  if (id.empty()) return expire_rebalance();
  if (pending_.contains(id)) {
    remove_pending(id);
    if (state_ == v1::GROUP_PREPARING) rebalance("");
    return;
  }
  expel(members_.at(id), "it sent no heartbeat within its session timeout");
  rebalance("a member was expelled", id);
}

void group::expel_for_merge(const std::string& id) {
  const auto found = members_.find(id);
  if (found == members_.end()) return;
  expel(found->second,
        "a merge or a restore has changed the offsets of a topic that its group reads");
  rebalance("a member was expelled", id);
}

void group::expire_rebalance() {
  if (state_ == v1::GROUP_EMPTY) {
    wants_store_ = true;
    return;
  }
  const bool prepares = state_ == v1::GROUP_PREPARING;
  if (prepares) deadline_.set(context_.now_ms + rebalance_timeout_ms());
  if (std::exchange(gathers_until_ms_, {})) return rebalance("");
  const std::size_t before = members_.size();
  for (auto next = members_.begin(); next != members_.end();) {
    member& m = (next++)->second;
    // A static member keeps its place until its session ends.
    if (prepares && !m.join && !m.about.has_instance())
      expel(m, "it did not join again within the rebalance timeout");
    else if (!prepares && !m.has_synced)
      expel(m, "it did not ask for its assignment within the rebalance timeout");
  }
  if (prepares && joins_ > 0) return complete_joins();
  if (members_.size() < before) rebalance("a member was expelled");
}

void group::complete_joins() {
  const auto has_joined = [](const auto& known) { return known.second.join.has_value(); };
  if (const auto leader = members_.find(leader_); leader == members_.end() || !has_joined(*leader))
    leader_ = std::ranges::find_if(members_, has_joined)->first;
  next_generation();
  state_ = v1::GROUP_COMPLETING;
  set_name(protocol_, choose_protocol());
  deadline_.set(context_.now_ms + rebalance_timeout_ms());
  for (auto& [id, m] : members_) {
    m.has_synced = false;
    if (m.join) answer_join(m);
  }
}

void group::become_empty() {
  next_generation();
  state_ = v1::GROUP_EMPTY;
  set_name(protocol_, {});
  leader_.clear();
  deadline_.clear();
  gathers_until_ms_.reset();
  assigned_ = false;
  wants_store_ = true;
  tell(notice::kind::stable, {});
}

void group::next_generation() {
  if (number_ < std::numeric_limits<std::int32_t>::max()) ++number_;
}

// Each member votes for its favourite among those that all know. The leader's order breaks a tie.
std::string group::choose_protocol() const {
  const auto is_common = [this](const v1::GroupProtocol& protocol) {
    return support_.at(protocol.name()) == members_.size();
  };
  std::map<std::string_view, std::size_t> votes;
  for (const auto& [id, m] : members_) {
    const auto favourite = std::ranges::find_if(m.about.protocols(), is_common);
    CAIRN_CHECK(favourite != m.about.protocols().end(), "the members have no common protocol");
    ++votes[favourite->name()];
  }
  return std::ranges::max_element(members_.at(leader_).about.protocols(), {},
                                  [&](const v1::GroupProtocol& p) { return votes[p.name()]; })
      ->name();
}

std::uint64_t group::rebalance_timeout_ms() const {
  std::int32_t longest = 1;
  for (const auto& [id, m] : members_)
    longest = std::max(longest, m.about.rebalance_timeout_ms());
  return static_cast<std::uint64_t>(longest);
}

// --- stores --------------------------------------------------------------------------------------

std::optional<v1::Generation> group::take_store() {
  if (!wants_store_ || storing_) return std::nullopt;
  wants_store_ = false;
  storing_ = number_;
  v1::Generation all = generation();
  for (const auto& [id, m] : members_)
    *all.add_members() = m.about;
  return all;
}

void group::store_ended(v1::GroupError error, const std::string& why,
                        std::optional<std::int32_t> stored_number) {
  if (error == v1::GROUP_OK) last_stored_ = storing_.value_or(last_stored_);
  const bool is_current = std::exchange(storing_, {}) == number_ && state_ != v1::GROUP_PREPARING;
  const bool has_failed = is_current && error != v1::GROUP_OK;
  if (wants_store_ && !has_failed) return;  // everybody waits for the next one
  for (auto& [id, answer] : std::exchange(leaves_, {})) {
    if (has_failed && error != v1::GROUP_FULL) answer.set_error(v1::GROUP_UNAVAILABLE);
    context_.out.answers.emplace_back(id, std::move(answer));
  }
  if (!is_current) return;
  if (has_failed) {
    // After a change of leader, the members simply join at the new one.
    if (error != v1::GROUP_NOT_COORDINATOR) tell(notice::kind::not_stored, why);
    number_ = std::max(number_, stored_number.value_or(0));
    if (members_.empty() && error == v1::GROUP_REBALANCING) next_generation();
    for (auto& [id, m] : members_) {
      if (m.sync) refuse_held(m, error);
    }
    // Only a group that the state does not have can be too large when it is empty.
    if (members_.empty() && error != v1::GROUP_FULL)
      deadline_.set(context_.now_ms + context_.limit.retry_ms);
    return rebalance("its generation could not be stored");
  }
  // A follower may get the outcome before the entry. It must not read the old members back.
  if (members_.empty() && stored_number.value_or(number_) < number_)
    deadline_.set(context_.now_ms + context_.limit.retry_ms);
  if (state_ == v1::GROUP_COMPLETING) {
    state_ = v1::GROUP_STABLE;
    tell(notice::kind::stable, {});
  }
  for (auto& [id, m] : members_) {
    if (m.join) answer_join(m);
    if (m.sync) answer_sync(m);
  }
}

// The store of an earlier tenure in this term may be committed after the barrier.
void group::follow_stored(std::int32_t stored_number) {
  if (state_ != v1::GROUP_STABLE || storing_ || stored_number <= number_) return;
  number_ = stored_number;
  rebalance("a later generation is stored");
}

// The members may have joined before the restore has created their topics. librdkafka then gets no
// partition, and does not join again if it knows those topics from the lost cluster.
void group::follow_offsets() {
  if (state_ == v1::GROUP_STABLE && !storing_ && !std::exchange(expects_offsets_, true))
    rebalance("its offsets were restored");
}

// --- descriptions --------------------------------------------------------------------------------

bool group::is_idle() const {
  return members_.empty() && pending_.empty() && !wants_store_ && !storing_ && !deadline_.is_set();
}

v1::Generation group::generation() const {
  v1::Generation now;
  now.set_number(number_);
  now.set_protocol_type(protocol_type_);
  now.set_protocol(protocol_);
  now.set_leader(leader_);
  return now;
}

v1::GroupMember group::show(const member& m) const {
  v1::GroupMember shown = proto::bare_member(m.about);
  shown.set_assignment(m.about.assignment());
  const auto& known = m.about.protocols();
  const auto chosen = std::ranges::find(known, protocol_, &v1::GroupProtocol::name);
  if (chosen != known.end()) *shown.add_protocols() = *chosen;
  return shown;
}

void group::tell(notice::kind what, std::string reason, const std::string& cause) const {
  context_.out.notices.push_back({what, id_, cause, std::move(reason), number_, members_.size()});
}

void group::check() const {
  const bool prepares = state_ == v1::GROUP_PREPARING;
  const bool completes = state_ == v1::GROUP_COMPLETING;
  CAIRN_CHECK(members_.empty() == (state_ == v1::GROUP_EMPTY), "invariant 1: members");
  CAIRN_CHECK(members_.empty() || prepares || members_.contains(leader_), "invariant 1: leader");
  const auto is_common = [this](const auto& known) { return known.second == members_.size(); };
  CAIRN_CHECK(members_.empty() || std::ranges::any_of(support_, is_common), "invariant 2");
  std::uint64_t bytes = proto::k_group_overhead_bytes + protocol_type_.size() + protocol_.size();
  std::size_t joins = 0;
  for (const auto& [id, m] : members_) {
    CAIRN_CHECK(!m.about.has_instance() || instances_.at(m.about.instance()) == id, "invariant 2");
    CAIRN_CHECK(m.session.is_set() != (m.join || m.sync), "invariant 3");
    CAIRN_CHECK((!m.sync || completes) && (!m.join || prepares || storing_), "invariant 4");
    bytes += bytes_of(m.about);
    if (m.join) ++joins;
  }
  CAIRN_CHECK(!(prepares || completes) || deadline_.is_set() || storing_, "invariant 5");
  CAIRN_CHECK(leaves_.empty() || storing_, "a leave waits for nothing");
  for (const auto& known : pending_)
    bytes += k_member_bytes + known.first.size();
  CAIRN_CHECK(bytes == bytes_ && joins == joins_, "the counts of a group are wrong");
}

}  // namespace cairn::groups
