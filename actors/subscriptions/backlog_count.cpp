#include "actors/subscriptions/backlog_count.hpp"

namespace cairn::actors {

void backlog_count::take(const v1::ConsumerReply::Backlog& found) {
  CAIRN_CHECK(!is_complete_, "a page after the end of the backlog of '{}'", page_.of.name);
  if (page_.end == 0) {
    believed_ = found.believed();
    seeks_ = found.seeks();
  }
  if (!first_position_ && found.has_first_position()) first_position_ = found.first_position();
  for (const v1::ConsumerReply::Backlog::Offsets& some : found.streams()) {
    std::uint64_t& end = counted_to_.try_emplace(some.stream_id(), some.first()).first->second;
    if (some.end() <= end) continue;
    records_ += some.end() - end;
    end = some.end();
  }
  page_.from = found.next();
  page_.end = found.end();
  is_complete_ = found.next() >= found.end();
}

v1::ConsumerCommand backlog_count::command() const {
  CAIRN_CHECK(is_complete_, "the backlog of '{}' is not counted yet", page_.of.name);
  v1::ConsumerCommand c = proto::command_for(page_.of);
  v1::ConsumerCommand::Counted& counted = *c.mutable_counted();
  counted.set_correction(static_cast<std::int64_t>(records_) - believed_);
  counted.set_first_position(first_position_.value_or(page_.from));
  counted.set_seeks(seeks_);
  return c;
}

}  // namespace cairn::actors
