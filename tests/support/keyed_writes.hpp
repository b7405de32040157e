// Writes for tests of compaction.
#pragma once

#include "proto/cairn/v1/transaction.pb.h"
#include "proto/record_codec.hpp"
#include "tests/support/writes.hpp"

#include <cctype>

namespace cairn::testing {

/// Names the settings that are not the default.
inline settings_change naming(const stream_settings& wanted) {
  settings_change change;
  for (std::size_t i = 0; i < change.size(); ++i) {
    const auto value = k_stream_settings.at(i).value;
    if (wanted.*value != k_usual_settings.*value) change.at(i) = wanted.*value;
  }
  return change;
}

/// Writes to the stream "kept". Each letter is the key of a record; a capital is its tombstone.
class letter_writer {
public:
  explicit letter_writer(std::function<void(const proto::command&)> write)
      : write_(std::move(write)) {}

  void put(std::string_view letters, proto::command c = {.stream = "kept"}) const {
    proto::batch_encoder batch;
    for (const char letter : letters) {
      const std::string key(1, static_cast<char>(std::tolower(letter)));
      batch.append(proto::new_record{
          {}, as_byte_span(key), {}, proto::value_kind::bytes, {}, {}, key[0] != letter});
    }
    const proto::encoded_records records = batch.finish();
    c.what = proto::op::append{records.payload.span(), records.record_count};
    write_(c);
  }

  /// In a new transaction.
  void put_open(std::string_view letters) {
    ++producer_;
    v1::TransactionCommand c;
    c.set_epoch(-1);
    c.mutable_init()->set_timeout_ms(60'000);
    c.mutable_init()->set_fresh_producer_id(producer_);
    send(c);
    c.set_epoch(0);
    c.mutable_add()->add_streams("kept");
    send(c);
    const std::string id = std::to_string(producer_);
    proto::append_identity who = proto::identity_of_producer(id, 0, 0);
    who.batch = true;
    put(letters, {.stream = "kept", .identity = who, .transaction = id, .producer_id = producer_});
  }

  void end(bool commits) const {
    v1::TransactionCommand c;
    c.mutable_end()->set_commits(commits);
    send(c);
  }

private:
  void send(v1::TransactionCommand c) const {
    c.set_id(std::to_string(producer_));
    c.set_producer_id(producer_);
    const std::string body = c.SerializeAsString();
    write_({.what = proto::op::transaction{body}});
  }

  std::function<void(const proto::command&)> write_;
  std::int64_t producer_ = 0;
};

}  // namespace cairn::testing
