// Copies the source of a fork, so that one command can create the fork with all its records.
#pragma once

#include "net/http/durable/fields.hpp"
#include "net/service/follower.hpp"

namespace cairn::net {

/// Owner: the thread of `x`. All arguments must outlive it. Its bytes count towards
/// `gateway_limits::fork_bytes` as long as it exists.
class fork_copy {
public:
  /// Adds the source's records to `to` and what the fork inherits to `fields`, and calls `done`
  /// later. On failure it answers `x` instead.
  fork_copy(exchange& x, durable_fields& fields, proto::batch_encoder& to,
            std::function<void()> done);
  fork_copy(const fork_copy&) = delete;
  fork_copy& operator=(const fork_copy&) = delete;

  [[nodiscard]] const fork_point& point() const { return point_; }
  [[nodiscard]] std::uint64_t first_offset() const { return first_.value(); }

private:
  template <class Reply>
  void on_reply(const outcome<Reply>& got);
  [[nodiscard]] std::optional<failure> take(const stream_reply& reply);
  [[nodiscard]] std::optional<failure> take(const records_reply& reply);
  void copy(record_offset offset, proto::record_view record);
  [[nodiscard]] bool complete() const { return next_.value() >= point_.offset && sub_left_ == 0; }

  exchange& x_;
  durable_fields& fields_;
  proto::batch_encoder& to_;
  const std::function<void()> done_;
  fork_point point_;
  record_offset first_;
  std::optional<follower> pages_;  // once the source is known
  record_offset next_;
  std::uint64_t sub_left_;
  bool is_past_append_ = false;  // that of the fork offset, which a sub-offset cannot leave
  client_limit::claim memory_;
};

}  // namespace cairn::net
