// Sends the rows of one step of a restore.
#pragma once

#include "apps/backup/take/backup.hpp"
#include "proto/cairn/v1/undo.pb.h"

#include <future>

namespace cairn::backup {

/// Gathers rows into commands. With std::launch::async, it sends one while it builds the next. A
/// call may return the error of an earlier command. All are committed once finish() succeeds.
class page_sender {
public:
  page_sender(const cluster_access& cluster, proto::restore_step step, std::launch how,
              bool has_transactions = false)
      : cluster_(cluster), how_(how), page_{step}, has_transactions_(has_transactions) {}

  /// `places` may be null.
  status add(proto::saved_stream s, const v1::SavedPlaces::Stream* places = nullptr) {
    status sent = make_room(proto::saved_bytes(s) + (places ? places->ByteSizeLong() : 0));
    if (places != nullptr) {
      v1::SavedPlaces::Stream& given = *places_.add_places();
      given.set_id(s.id);
      given.set_after_first_open(places->after_first_open());
      *given.mutable_ranges() = places->ranges();
    }
    page_.streams.push_back(std::move(s));
    return sent;
  }
  /// Puts all of them into one command.
  status add(std::vector<proto::saved_stream> streams, const v1::SavedKafka& topics) {
    std::size_t bytes = topics.ByteSizeLong();
    for (const proto::saved_stream& s : streams)
      bytes += proto::saved_bytes(s);
    status sent = make_room(bytes);
    std::ranges::move(streams, std::back_inserter(page_.streams));
    topics_.MergeFrom(topics);
    return sent;
  }
  status add(proto::saved_run r) {
    status sent = make_room(r.bytes.size() + 48);
    page_.runs.push_back(std::move(r));
    return sent;
  }
  /// From now on, all rows go into one command.
  void keep_together() { splits_ = false; }

  status send() {
    if (bytes_ == 0) return {};
    bytes_ = 0;
    page_.has_transactions = has_transactions_;
    if (!topics_.topics().empty()) proto::attach(page_, std::exchange(topics_, {}));
    if (!places_.places().empty()) proto::attach(page_, std::exchange(places_, {}));
    std::string body = proto::encode_page(std::exchange(page_, {page_.step}));
    if (auto sent = await(); !sent) return sent;
    sending_ = std::async(how_, std::cref(cluster_.write), std::move(body));
    return {};
  }
  status finish() {
    status sent = send();
    return sent ? await() : sent;
  }

private:
  status await() { return sending_.valid() ? sending_.get() : status(); }
  status make_room(std::size_t bytes) {
    status sent = splits_ && bytes_ + bytes > k_command_bytes ? send() : status();
    bytes_ += bytes;
    return sent;
  }

  // Appends wait while a command is written and applied.
  static constexpr std::size_t k_command_bytes = proto::k_page_bytes / 2;

  const cluster_access& cluster_;
  const std::launch how_;
  proto::backup_page page_;
  const bool has_transactions_;
  v1::SavedKafka topics_;
  v1::SavedPlaces places_;
  std::size_t bytes_ = 0;
  bool splits_ = true;
  std::future<status> sending_;
};

/// Commits offsets in unfinished streams. Blocks. Errors of the cluster.
inline status send_group(const cluster_access& cluster, const v1::SavedKafka::Group& group) {
  constexpr int k_command_offsets = 500;  // with their texts, about 2 MiB at most
  for (auto next = group.offsets().begin(); next != group.offsets().end();) {
    v1::SavedKafka saved;
    v1::SavedKafka::Group& part = *saved.add_groups();
    part.set_id(group.id());
    part.set_protocol_type(group.protocol_type());
    for (; next != group.offsets().end() && part.offsets_size() < k_command_offsets; ++next)
      *part.add_offsets() = *next;
    proto::backup_page page{proto::restore_step::fill};
    proto::attach(page, saved);
    if (auto sent = cluster.write(proto::encode_page(page)); !sent) return sent;
  }
  return {};
}

}  // namespace cairn::backup
