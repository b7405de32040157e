#include "actors/subscriptions/answer_watch.hpp"

namespace cairn::actors {
namespace {

/// Holds the same leases for the node, or lets them start afresh. The second must not undo what
/// the worker has asked for meanwhile.
v1::ConsumerCommand extension_of(v1::ConsumerCommand c, bool holds) {
  c.mutable_acknowledge()->set_unseen(holds);
  c.mutable_acknowledge()->set_only_unseen(!holds);
  for (v1::Ack& ack : *c.mutable_acknowledge()->mutable_acks()) {
    ack.set_action(v1::Ack::EXTEND);
    ack.clear_next_offset();
    if (holds) ack.set_lease_ms(k_hold_ms);
  }
  return c;
}

}  // namespace

void answer_watch::add(v1::ConsumerCommand returns, std::shared_ptr<const answer_fate> fate) {
  CAIRN_CHECK(fate && returns.has_acknowledge(), "an answer of '{}' has nothing to watch",
              returns.name());
  open_answer answer{std::move(returns), std::move(fate), log_.now_ns() + k_hold_after_ns};
  if (settle(answer)) return;
  if (open_.empty()) look_soon();
  // Most are sent at once. Freeing them costs less while the processor still has them in its cache.
  while (!open_.empty() && settle(open_.back()))
    open_.pop_back();
  open_.push_back(std::move(answer));
}

void answer_watch::look_soon() {
  log_.after(k_hold_check_time, [this] {
    for (auto it = open_.begin(); it != open_.end();)
      it = settle(*it) ? open_.erase(it) : std::next(it);
    if (!open_.empty()) look_soon();
  });
}

bool answer_watch::settle(open_answer& answer) {
  const answer_fate fate = *answer.fate;
  if (fate == answer_fate::broken) log_.insist(answer.returns);
  if (fate == answer_fate::sent && answer.is_held) log_.insist(extension_of(answer.returns, false));
  if (fate == answer_fate::sending && log_.now_ns() >= answer.hold_at_ns) {
    answer.hold_at_ns = log_.now_ns() + k_hold_again_ns;
    answer.is_held = true;
    log_.send(extension_of(answer.returns, true), [](const append_outcome&) {});
  }
  return fate != answer_fate::sending;
}

}  // namespace cairn::actors
