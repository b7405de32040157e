#include "actors/state/rules/group_rules.hpp"

#include "actors/state/kafka/transaction_rules.hpp"
#include "actors/state/rules/cursor_rules.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

append_outcome answer_with(v1::GroupError error, v1::KafkaAnswer& answer) {
  answer.set_error(error);
  return {};
}

// A generation above the stored one comes from a member that has had no assignment yet, or from a
// node before 0.19.0. The coordinator has checked it, which counts only in its own term.
v1::GroupError judge_commit(const v1::KafkaCommand::Commit& c, const group_table::group* known,
                            term_id term, bool in_transaction) {
  if (!proto::is_group_id(c.group())) return v1::GROUP_INVALID_ID;
  if (c.only_removes()) return known == nullptr ? v1::GROUP_NOT_FOUND : v1::GROUP_OK;
  if (known == nullptr || planted(73)) return v1::GROUP_OK;
  if (in_transaction && c.generation() < 0 && c.member().empty()) return v1::GROUP_OK;
  if (c.generation() < 0) return known->is_empty() ? v1::GROUP_OK : v1::GROUP_UNKNOWN_MEMBER;
  const v1::Generation& stored = known->row.generation();
  if (c.generation() > stored.number())
    return c.term() == 0 || c.term() == term.value() ? v1::GROUP_OK : v1::GROUP_ILLEGAL_GENERATION;
  if (std::ranges::count(stored.members(), c.member(), &v1::GroupMember::id) == 0)
    return v1::GROUP_UNKNOWN_MEMBER;
  return c.generation() < stored.number() ? v1::GROUP_ILLEGAL_GENERATION : v1::GROUP_OK;
}

// The coordinator can change within a term, so two may reach the same number. Only the ids of
// static members may differ then.
bool may_follow(const v1::Generation& stored, const v1::Generation& next) {
  if (next.number() != stored.number()) return next.number() > stored.number();
  const auto owners = [](const v1::Generation& of) {
    std::set<std::pair<std::string_view, std::string_view>> all;
    for (const v1::GroupMember& m : of.members())
      all.emplace(m.has_instance() ? m.instance() : m.id(), m.assignment());
    return all;
  };
  return owners(stored) == owners(next);
}

append_outcome store_group(state_tables& state, const v1::KafkaCommand::Store& c,
                           const write_step& at, v1::KafkaAnswer& answer) {
  if (!proto::is_group_id(c.group())) return answer_with(v1::GROUP_INVALID_ID, answer);
  // Writes are forwarded, so those of a coordinator that has been replaced would get here too.
  if (c.term() != 0 && c.term() != at.entry.term.value())
    return answer_with(v1::GROUP_NOT_COORDINATOR, answer);
  const group_table::group* const known = state.groups.find(c.group());
  if (known != nullptr && !may_follow(known->row.generation(), c.generation()))
    return answer_with(v1::GROUP_ILLEGAL_GENERATION, answer);
  const std::uint64_t bytes = c.generation().ByteSizeLong();
  if (bytes > proto::k_generation_bytes_max) return answer_with(v1::GROUP_FULL, answer);
  const std::uint64_t more = bytes - std::min(bytes, known ? known->generation_bytes : 0);
  const subject_id who = at.subject();
  if (auto refused = state.groups.refuse(c.group(), who, more)) return *std::move(refused);
  state.groups.set_generation(state.groups.use(c.group(), who, at.position, at.entry.timestamp_ms),
                              c.generation());
  return {};
}

/// Kafka returns any negative offset as it was committed. Only a bare -1 is the same as none.
bool removes_offset(const state_tables& state, std::int64_t offset, std::string_view text) {
  if (state.rules() < proto::k_cluster_version_one_history) return offset < 0;
  return offset == -1 && text.empty();
}

/// Cannot fail: commit_offsets() has checked the limits.
void put_offset(state_tables& state, const stream_row& s, const v1::TransactionPartRow& to,
                subject_id who, const write_step& at) {
  const std::string name = proto::cursor_of_group(to.group());
  if (removes_offset(state, to.offset(), to.text()))
    return static_cast<void>(remove_cursor(state, s, name));  // it may have none
  // Other readers of the cursor, and the lag, must pass over nothing.
  const auto offset = record_offset(to.offset() < 0 ? state.streams.floor_of(s).offset
                                                    : static_cast<std::uint64_t>(to.offset()));
  state.journal.watch_cursor(s.id, name, [&] {
    state.groups.set_commit(state.groups.use(to.group(), who, at.position, at.entry.timestamp_ms),
                            state.cursors.put(s, name, offset, who), s.id, to.text(),
                            std::min<std::int64_t>(to.offset(), 0));
  });
}

/// With the id of an open transaction, the offsets are pending until it ends.
append_outcome commit_offsets(state_tables& state, const v1::KafkaCommand::Commit& c,
                              const write_step& at, v1::KafkaAnswer& answer,
                              std::string_view transaction = {}) {
  const auto* const open = state.transactions.find(transaction);
  if (const auto error =
          judge_commit(c, state.groups.find(c.group()), at.entry.term, open != nullptr);
      error != v1::GROUP_OK)
    return answer_with(error, answer);
  const std::string name = proto::cursor_of_group(c.group());
  const subject_id who = open != nullptr ? open->row.owner() : at.subject();
  const auto commit = [&](const v1::KafkaCommand::Commit::Offset& to) {
    const stream_row* const s = state.streams.find(to.stream());
    if (s == nullptr) return errc::not_found;
    if (s->importing) return errc::unavailable;
    if (open == nullptr && (removes_offset(state, to.offset(), to.text()) || c.only_removes())) {
      static_cast<void>(remove_cursor(state, *s, name));  // it may have none
      return errc::none;
    }
    if (to.text().size() > proto::k_commit_text_bytes_max) return errc::too_large;
    const auto* const found = state.cursors.find(s->id, name);
    const bool exists = found != nullptr;
    const v1::CommitRow* const before = exists ? state.groups.commit_of(found->row) : nullptr;
    const auto* const pending = open != nullptr ? open->find(s->id, c.group()) : nullptr;
    // A pending text needs room next to the committed one.
    const std::size_t kept =
        std::min(to.text().size(), before && !open ? before->text().size() : 0);
    if ((!exists && pending == nullptr && refuse_cursor(state, *s, who)) ||
        state.groups.refuse(c.group(), who, to.text().size() - kept))
      return errc::limit_reached;
    v1::TransactionPartRow offset;
    offset.set_stream_id(s->id);
    offset.set_group(c.group());
    offset.set_offset(to.offset());
    offset.set_text(to.text());
    offset.set_reserves_cursor(!exists);
    if (open == nullptr) {
      put_offset(state, *s, offset, who, at);
    } else {
      state.groups.use(c.group(), who, at.position, at.entry.timestamp_ms);
      state.transactions.put_part(*open, std::move(offset));
    }
    return errc::none;
  };
  for (const auto& to : c.offsets())
    answer.add_codes(static_cast<std::uint32_t>(commit(to)));
  return {};
}

append_outcome remove_group(state_tables& state, const v1::KafkaCommand::RemoveGroup& c,
                            v1::KafkaAnswer& answer) {
  const group_table::group* const known = state.groups.find(c.group());
  if (known == nullptr) return answer_with(v1::GROUP_NOT_FOUND, answer);
  if (!known->is_empty() || !known->pending.empty())
    return answer_with(v1::GROUP_NOT_EMPTY, answer);
  if (c.has_used_ms() && c.used_ms() != known->row.used_ms()) return {.replayed = true};
  const std::string name = proto::cursor_of_group(c.group());
  while (!known->cursors.empty()) {
    const stream_row& s =
        *state.streams.find(state.groups.commit_of(*known->cursors.begin())->stream_id());
    CAIRN_CHECK(remove_cursor(state, s, name).code == errc::none, "a commit in {} has no cursor",
                s.id);
  }
  state.groups.remove(*known);
  return {};
}

}  // namespace

append_outcome apply_to_group(state_tables& state, const v1::KafkaCommand& c,
                              const write_step& at) {
  v1::KafkaAnswer answer;
  append_outcome outcome{.code = errc::invalid_argument, .detail = "malformed Kafka command"};
  if (c.has_store()) outcome = store_group(state, c.store(), at, answer);
  if (c.has_commit()) outcome = commit_offsets(state, c.commit(), at, answer);
  if (c.has_remove_group()) outcome = remove_group(state, c.remove_group(), answer);
  outcome.answer = answer.SerializeAsString();
  return outcome;
}

append_outcome apply_transaction(state_tables& state, std::string_view body, const write_step& at) {
  if (state.rules() < proto::k_cluster_version_gaps)
    return {.code = errc::unavailable, .detail = "the cluster version is still rising; try again"};
  const auto c = parse_command<v1::TransactionCommand>(body);
  transaction_result done =
      apply_transaction_rules(state.streams, state.transactions, c, at.position, at.subject());
  if (c.has_offsets() && done.answer.error() == v1::TXN_OK)
    done.outcome = commit_offsets(state, c.offsets(), at, *done.answer.mutable_offsets(), c.id());
  for (const v1::TransactionPartRow& part : done.settled) {
    const stream_row* const s = state.streams.find(part.stream_id());
    if (s == nullptr) continue;
    if (!part.group().empty() && c.end().commits()) put_offset(state, *s, part, done.owner, at);
    if (!part.has_first_position()) continue;
    if (!c.end().commits())
      state.deaths.report({stream_filter::of(s->id), part.first_position()}, death_kind::other);
    at.wake(s->name);
    state.subscriptions.released(s->name, s->id, at.position, at.out.changed);
  }
  done.outcome.answer = done.answer.SerializeAsString();
  return std::move(done.outcome);
}

}  // namespace cairn::actors
