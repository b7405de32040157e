#include "apps/cairn/append/append_target.hpp"

#include "apps/session/stream_choice.hpp"
#include "net/client/answers.hpp"
#include "proto/topics.hpp"

#include <fmt/format.h>

namespace cairn::cli {

status find_topic_layout(append_settings& settings, command_session& session) {
  settings.follows_topic = true;
  if (auto connected = session.connect(); !connected) return connected;
  // With the members known, the client waits for a new leader, as it does for an append.
  if (const auto known = session.client().learn_servers(); !known) return known.error();
  const auto count = partitions_of(session.client(), settings.stream);
  if (count.code() == errc::not_found) {
    print_warning(
        "there is no topic {0} yet, so it gets one partition. For more, first run: cairn "
        "streams create {0} --partitions N",
        settings.stream);
    return {};
  }
  if (!count) return count.error();
  const auto first = session.client().describe(settings.stream);
  if (!first) return first.error();
  settings.topic = {*count, first->stream_id};
  return {};
}

void warn_of_partitions(const std::string& stream, command_session& session) {
  // Only a courtesy: the append reports what is wrong with the connection.
  const auto side = session.open(side_client::single_attempt);
  const auto about = side ? (*side)->describe(stream) : side.error();
  if (!about) return;
  const auto count = net::number_of(net::answer_object(about->json), "partitions");
  if (!count || *count < 2) return;
  print_warning(
      "all records go to partition 0 of a Kafka topic with {} partitions, whatever their "
      "key. To choose the partition by the key: cairn append --topic {}",
      *count, proto::topic_of_stream(stream));
}

std::string stream_advice(const std::string& word) {
  if (word.empty() || word.starts_with('/') || word.ends_with('/') || word.starts_with('.'))
    return {};
  return fmt::format("; for the stream of that name use --stream {}", quoted_for_shell(word));
}

}  // namespace cairn::cli
