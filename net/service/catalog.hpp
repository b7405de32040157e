#pragma once
// Describing streams and nodes.

#include "net/service/request.hpp"

#include <map>

namespace cairn::net {

/// A filter for list_query::shown. Do not use `who` afterwards.
[[nodiscard]] inline std::shared_ptr<const list_query::name_filter> readable_by(caller who) {
  return std::make_shared<list_query::name_filter>(
      [who = std::move(who)](std::string_view name) { return who.may(action::read, name); });
}

/// The stream's settings, with the node's record size limit if the stream has none.
[[nodiscard]] inline stream_settings effective_settings(const stream_info& stream,
                                                        const backend& node) {
  stream_settings settings = stream.settings;
  if (settings.max_record_bytes == 0)
    settings.max_record_bytes = node.max_record_bytes(stream.name);
  return settings;
}

/// Questions to several nodes at once, which a request cannot hold. Destruction cancels the open
/// ones. Owner: the thread of its service.
class inquiry {
public:
  explicit inquiry(client_service& home) : port_(*home.port_) {}
  ~inquiry() {
    for (const auto& [number, id] : open_)
      port_.cancel(id);
  }
  inquiry(const inquiry&) = delete;
  inquiry& operator=(const inquiry&) = delete;

  /// See backend_port::inspect(). In `done`, the question is not open any more.
  void ask(v1::InspectRequest question, std::chrono::milliseconds timeout,
           completion<inspect_answer> done) {
    const std::uint64_t number = ++asked_;
    open_[number] = port_.inspect(std::move(question), timeout,
                                  [this, number, done = std::move(done)](auto got) {
                                    open_.erase(number);
                                    done(std::move(got));
                                  });
  }
  [[nodiscard]] bool is_open() const { return !open_.empty(); }

private:
  backend_port& port_;
  std::uint64_t asked_ = 0;
  std::map<std::uint64_t, request_id> open_;
};

}  // namespace cairn::net
