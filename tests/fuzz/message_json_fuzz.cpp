// The body of every request about subscriptions and cursors is read or refused. What is written
// for a message is JSON, and reads as the same message.
#include "net/records/message_json.hpp"
#include "proto/cairn/v1/subscription.pb.h"
#include "storage/base/check.hpp"

#include <simdjson.h>

namespace message_json_fuzzer {

template <class Message>
Message read_back(const Message& message) {
  std::string text;
  cairn::net::append_message(text, message);
  simdjson::dom::parser parser;
  CAIRN_CHECK(parser.parse(text).error() == simdjson::SUCCESS, "not JSON: {}", text);
  Message again;
  const cairn::status read = cairn::net::read_message(text, again);
  CAIRN_CHECK(read.ok(), "{} is refused: {}", text, read.error().detail);
  return again;
}

/// A field that is not set is written as null, and null removes these two. So they come back empty.
void as_written(cairn::v1::SubscriptionSettings& settings) {
  settings.mutable_dead_letter();
  settings.mutable_webhook();
}
void as_written(const google::protobuf::Message& /*other*/) {}

template <class Message>
void read_as(std::string_view body, cairn::net::raw_member* extra = nullptr) {
  Message message;
  if (const cairn::status read = cairn::net::read_message(body, message, extra); !read) {
    CAIRN_CHECK(read.code() == cairn::errc::invalid_argument && !read.error().detail.empty(),
                "a refusal does not say why");
    return;
  }
  if constexpr (requires { message.webhook(); }) {
    // Only a request has headers or an empty webhook, so these are never written.
    message.mutable_webhook()->clear_headers();
    if (message.webhook().ByteSizeLong() == 0) message.clear_webhook();
  }
  const Message again = read_back(message);
  as_written(message);
  CAIRN_CHECK(again.SerializeAsString() == message.SerializeAsString(), "{} comes back as {}",
              message.ShortDebugString(), again.ShortDebugString());
}

extern "C" int message_json_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn;
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  net::raw_member appends{"appends"};
  read_as<v1::SubscriptionSettings>(body);
  read_as<v1::PullOptions>(body);
  read_as<v1::AckList>(body, &appends);
  read_as<v1::ResumeOptions>(body);
  read_as<v1::SeekOptions>(body);
  read_as<v1::RedriveOptions>(body);
  read_as<v1::LogCursorChange>(body);
  CAIRN_CHECK(appends.array.empty() || appends.array.starts_with('['), "appends are no array");
  return 0;
}

}  // namespace message_json_fuzzer
