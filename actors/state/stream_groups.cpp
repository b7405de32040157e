// Applies the commands about Kafka's consumer groups. See docs/formats/kafka.md.
#include "actors/state/group_table.hpp"
#include "actors/state/stream_state.hpp"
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
                            term_id term) {
  if (!proto::is_group_id(c.group())) return v1::GROUP_INVALID_ID;
  if (c.only_removes()) return known == nullptr ? v1::GROUP_NOT_FOUND : v1::GROUP_OK;
  if (known == nullptr || planted(73)) return v1::GROUP_OK;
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
                                            v1::KafkaAnswer& answer) {
  if (const auto error = judge_commit(c, groups_->find(c.group()), at.entry.term);
      error != v1::GROUP_OK)
    return answer_with(error, answer);
  const std::string name = proto::cursor_of_group(c.group());
  const subject_id who = write_[0].subject;
  const auto commit = [&](const v1::KafkaCommand::Commit::Offset& to) {
    stream* const s = lookup(to.stream());
    if (s == nullptr) return errc::not_found;
    if (s->importing) return errc::unavailable;
    if (to.offset() < 0 || c.only_removes()) {
      static_cast<void>(remove_cursor(*s, name));  // it may have none
      return errc::none;
    }
    if (to.text().size() > proto::k_commit_text_bytes_max) return errc::too_large;
    const auto found = cursors_.find({s->id, name});
    const bool exists = found != cursors_.end();
    const v1::CommitRow* const before = exists ? groups_->commit_of(found->second.row) : nullptr;
    const std::size_t kept = std::min(to.text().size(), before ? before->text().size() : 0);
    if ((!exists && refuse_cursor(*s, who)) ||
        groups_->refuse(c.group(), who, to.text().size() - kept))
      return errc::limit_reached;
    const auto offset = record_offset(static_cast<std::uint64_t>(to.offset()));
    groups_->set_commit(groups_->use(c.group(), who, at.position, at.entry.timestamp_ms),
                        put_cursor(*s, name, offset, who), s->id, to.text());
    return errc::none;
  };
  for (const auto& to : c.offsets())
    answer.add_codes(static_cast<std::uint32_t>(commit(to)));
  return {};
}

append_outcome stream_state::remove_group(const v1::KafkaCommand_RemoveGroup& c,
                                          v1::KafkaAnswer& answer) {
  const group_table::group* const known = groups_->find(c.group());
  if (known == nullptr) return answer_with(v1::GROUP_NOT_FOUND, answer);
  if (!known->is_empty()) return answer_with(v1::GROUP_NOT_EMPTY, answer);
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
