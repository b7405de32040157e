// Gathers the rows of one step of a copy into commands. Private to the writer.
#pragma once

#include "apps/copy/source.hpp"
#include "proto/saved_consumers.hpp"

#include <future>
#include <utility>

namespace cairn::copying {

/// With std::launch::async, it sends one command while its caller builds the next, so a call may
/// return the error of an earlier command. All are committed once flush() succeeds.
class page_sender {
public:
  /// Each command starts as a copy of `blank`.
  page_sender(std::function<status(std::string_view)> write, const proto::backup_page& blank,
              std::launch how)
      : page(blank), write_(std::move(write)), blank_(blank), how_(how) {}

  /// Call it before adding rows of this size. If they do not fit, it first sends the earlier ones.
  status reserve(std::size_t bytes) {
    status sent = bytes != 0 && bytes_ + bytes > k_command_bytes ? send() : status();
    bytes_ += bytes;
    return sent;
  }
  status send() {
    if (std::exchange(bytes_, 0) == 0) return {};
    if (!topics.topics().empty()) proto::attach(page, std::exchange(topics, {}));
    if (places.ByteSizeLong() != 0) proto::attach(page, std::exchange(places, {}));
    std::string body = proto::encode_page(std::exchange(page, blank_));
    if (auto sent = await(); !sent) return sent;
    sending_ = std::async(how_, std::cref(write_), std::move(body));
    return {};
  }
  status flush() {
    status sent = send();
    return sent ? await() : sent;
  }

  // The next command.
  proto::backup_page page;
  v1::SavedKafka topics;
  v1::SavedPlaces places;

private:
  status await() { return sending_.valid() ? sending_.get() : status(); }

  // Appends wait while a command is written and applied.
  static constexpr std::size_t k_command_bytes = proto::k_page_bytes / 2;

  const std::function<status(std::string_view)> write_;
  const proto::backup_page blank_;
  const std::launch how_;
  std::size_t bytes_ = 0;
  std::future<status> sending_;  // last, because its thread uses `write_`
};

}  // namespace cairn::copying
