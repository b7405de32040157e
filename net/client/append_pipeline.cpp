#include "net/client/append_pipeline.hpp"

#include "net/client/calls.hpp"

#include <algorithm>

namespace cairn::net {

void append_pipeline::push(const append_call& call) {
  CAIRN_CHECK(call.idempotency_key.empty(), "keys do not order appends");
  entries_.push_back({call});
  send_more();
}

void append_pipeline::send_more() {
  cluster_link& link = *client_.link_;
  for (std::size_t i = link.unanswered_count(); i < entries_.size() && link.has_room_ahead(); ++i) {
    entry& next = entries_[i];
    auto place = next.call.producer;
    if (!place) {
      const auto own = client_.next_places_.find(next.call.stream);
      CAIRN_CHECK(own != client_.next_places_.end(), "the producer has no receipt yet");
      place = own->second;
      place->seq += i;
    }
    ++next.sent_count;
    link.send_ahead(call_to_append(next.call, place).request);
  }
}

result<receipt> append_pipeline::pop() {
  CAIRN_CHECK(!entries_.empty(), "no append was pushed");
  const entry oldest = entries_.front();
  entries_.pop_front();
  const bool is_sent = client_.link_->unanswered_count() > 0;
  const bool was_in_doubt = oldest.sent_count > (is_sent ? 1U : 0U);
  return client_.append(oldest.call, is_sent, was_in_doubt);
}

std::size_t append_pipeline::clear() {
  client_.link_->drop_unanswered();
  const auto sent =
      std::ranges::count_if(entries_, [](const entry& one) { return one.sent_count > 0; });
  entries_.clear();
  return static_cast<std::size_t>(sent);
}

}  // namespace cairn::net
