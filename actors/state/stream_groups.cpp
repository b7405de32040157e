// Applies the commands about Kafka's consumer groups, and passes the end of a transaction on to
// groups and readers. See docs/internals/formats/kafka.md.
#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_rules.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

append_outcome answer_with(v1::GroupError error, v1::KafkaAnswer& answer) {
  answer.set_error(error);
  return {};
}

// A higher generation than the stored one has no assignments yet, so its members own what they
// owned before. The coordinator has checked them, which counts only in its own term.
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

}  // namespace

append_outcome stream_state::store_group(const v1::KafkaCommand_Store& c, const context& at,
                                         v1::KafkaAnswer& answer) {
  if (!proto::is_group_id(c.group())) return answer_with(v1::GROUP_INVALID_ID, answer);
  // Writes are forwarded, so those of a coordinator that has been replaced would get here too.
  if (c.term() != 0 && c.term() != at.entry.term.value())
    return answer_with(v1::GROUP_NOT_COORDINATOR, answer);
  const group_table::group* const known = groups_->find(c.group());
  if (known != nullptr && !may_follow(known->row.generation(), c.generation()))
    return answer_with(v1::GROUP_ILLEGAL_GENERATION, answer);
  const std::uint64_t bytes = c.generation().ByteSizeLong();
  if (bytes > proto::k_generation_bytes_max) return answer_with(v1::GROUP_FULL, answer);
  const std::uint64_t more = bytes - std::min(bytes, known ? known->generation_bytes : 0);
  const subject_id who = write_[0].subject;
  if (auto refused = groups_->refuse(c.group(), who, more)) return *std::move(refused);
  groups_->set_generation(groups_->use(c.group(), who, at.position, at.entry.timestamp_ms),
                          c.generation());
  return {};
}

append_outcome stream_state::commit_offsets(const v1::KafkaCommand_Commit& c, const context& at,
                                            v1::KafkaAnswer& answer, std::string_view transaction) {
  const auto* const open = transactions_->find(transaction);
  if (const auto error = judge_commit(c, groups_->find(c.group()), at.entry.term, open != nullptr);
      error != v1::GROUP_OK)
    return answer_with(error, answer);
  const std::string name = proto::cursor_of_group(c.group());
  const subject_id who = open != nullptr ? open->row.owner() : write_[0].subject;
  const auto commit = [&](const v1::KafkaCommand::Commit::Offset& to) {
    stream* const s = lookup(to.stream());
    if (s == nullptr) return errc::not_found;
    if (s->importing) return errc::unavailable;
    if (open == nullptr && (to.offset() < 0 || c.only_removes())) {
      static_cast<void>(remove_cursor(*s, name));  // it may have none
      return errc::none;
    }
    if (to.text().size() > proto::k_commit_text_bytes_max) return errc::too_large;
    const auto found = cursors_.find({s->id, name});
    const bool exists = found != cursors_.end();
    const v1::CommitRow* const before = exists ? groups_->commit_of(found->second.row) : nullptr;
    const auto* const pending = open != nullptr ? open->find(s->id, c.group()) : nullptr;
    // A pending text needs room next to the committed one.
    const std::size_t kept =
        std::min(to.text().size(), before && !open ? before->text().size() : 0);
    if ((!exists && pending == nullptr && refuse_cursor(*s, who)) ||
        groups_->refuse(c.group(), who, to.text().size() - kept))
      return errc::limit_reached;
    v1::TransactionPartRow offset;
    offset.set_stream_id(s->id);
    offset.set_group(c.group());
    offset.set_offset(to.offset());
    offset.set_text(to.text());
    offset.set_reserves_cursor(!exists);
    if (open == nullptr) {
      put_offset(*s, offset, who, at);
    } else {
      groups_->use(c.group(), who, at.position, at.entry.timestamp_ms);
      transactions_->put_part(*open, std::move(offset));
    }
    return errc::none;
  };
  for (const auto& to : c.offsets())
    answer.add_codes(static_cast<std::uint32_t>(commit(to)));
  return {};
}

void stream_state::put_offset(stream& s, const v1::TransactionPartRow& to, subject_id who,
                              const context& at) {
  const std::string name = proto::cursor_of_group(to.group());
  if (to.offset() < 0) return static_cast<void>(remove_cursor(s, name));  // it may have none
  const auto offset = record_offset(static_cast<std::uint64_t>(to.offset()));
  journal_->watch_cursor(s.id, name, [&] {
    groups_->set_commit(groups_->use(to.group(), who, at.position, at.entry.timestamp_ms),
                        put_cursor(s, name, offset, who), s.id, to.text());
  });
}

append_outcome stream_state::apply_transaction(std::string_view body, const context& at) {
  if (rules_ < proto::k_cluster_version_gaps)
    return {.code = errc::unavailable, .detail = "the cluster version is still rising; try again"};
  const v1::TransactionCommand c = transaction_command(body);
  transaction_result done = apply_transaction_rules(*this, c, at.position, write_[0].subject);
  if (c.has_offsets() && done.answer.error() == v1::TXN_OK)
    done.outcome = commit_offsets(c.offsets(), at, *done.answer.mutable_offsets(), c.id());
  for (const v1::TransactionPartRow& part : done.settled) {
    stream* const s = lookup(part.stream_id());
    if (s == nullptr) continue;
    if (!part.group().empty() && c.end().commits()) put_offset(*s, part, done.owner, at);
    if (!part.has_first_position()) continue;
    if (!c.end().commits()) ++removals_;
    at.out.changed.push_back(std::hash<std::string_view>{}(s->name));
    subscriptions_->released(s->name, s->id, at.position, at.out.changed);
  }
  done.outcome.answer = done.answer.SerializeAsString();
  return std::move(done.outcome);
}

append_outcome stream_state::remove_group(const v1::KafkaCommand_RemoveGroup& c,
                                          v1::KafkaAnswer& answer) {
  const group_table::group* const known = groups_->find(c.group());
  if (known == nullptr) return answer_with(v1::GROUP_NOT_FOUND, answer);
  if (!known->is_empty() || !known->pending.empty())
    return answer_with(v1::GROUP_NOT_EMPTY, answer);
  if (c.has_used_ms() && c.used_ms() != known->row.used_ms()) return {.replayed = true};
  const std::string name = proto::cursor_of_group(c.group());
  while (!known->cursors.empty()) {
    stream& s = *by_id_.at(groups_->commit_of(*known->cursors.begin())->stream_id());
    CAIRN_CHECK(remove_cursor(s, name).code == errc::none, "a commit in {} has no cursor", s.id);
  }
  groups_->remove(*known);
  return {};
}

status stream_state::check_plain_cursor(std::string_view of, std::string_view name) const {
  const stream* const s = find(of);
  const auto found = s == nullptr ? cursors_.end() : cursors_.find({s->id, std::string(name)});
  if (found == cursors_.end() || groups_->commit_of(found->second.row) == nullptr) return {};
  return error{errc::forbidden, fmt::format("cursor '{}' is the offset of a Kafka group", name)};
}

void stream_state::finish_restore_groups() {
  groups_->finish_restore([this](const auto& group, const auto& commit, std::uint64_t row) {
    const auto found = cursors_.find({commit.stream_id(), proto::cursor_of_group(group.row.id())});
    return found != cursors_.end() && found->second.row == row &&
           by_id_.contains(commit.stream_id());
  });
}

}  // namespace cairn::actors
