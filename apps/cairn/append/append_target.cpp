#include "apps/cairn/append/append_target.hpp"

#include "apps/session/stream_choice.hpp"
#include "net/client/answers.hpp"
#include "proto/topics.hpp"

#include <fmt/format.h>

namespace cairn::cli {

namespace {

/// For a look that is only a courtesy. The append reports what is wrong with the connection.
std::optional<net::stream_summary> glance_at(const std::string& stream,
                                             const global_options& global) {
  auto options = client_options_of(global);
  options.retry_for = options.failover_for = options.resume_for = {};
  const auto client = net::log_client::open(std::move(options));
  if (!client) return std::nullopt;
  auto about = (*client)->describe(stream);
  return about ? std::optional(*std::move(about)) : std::nullopt;
}

}  // namespace

int find_topic_layout(append_settings& settings, const global_options& global) {
  settings.follows_topic = true;
  const auto client = open_client(global);
  if (!client) return exit_usage;
  // With the members known, the client waits for a new leader, as it does for an append.
  if (const auto known = client->learn_servers(); !known)
    return report_failure(*client, known.error(), global);
  const auto count = partitions_of(*client, settings.stream);
  if (count.code() == errc::not_found) {
    print_error(fmt::format(
        "warning: there is no topic {0} yet, so it gets one partition. For more, first run: cairn "
        "streams create {0} --partitions N",
        settings.stream));
    return exit_ok;
  }
  if (!count) return report_failure(*client, count.error(), global);
  const auto first = client->describe(settings.stream);
  if (!first) return report_failure(*client, first.error(), global);
  settings.topic = {*count, first->stream_id};
  return exit_ok;
}

void warn_of_partitions(const std::string& stream, const global_options& global) {
  const auto about = glance_at(stream, global);
  const auto count =
      about ? net::number_of(net::answer_object(about->json), "partitions") : std::nullopt;
  if (!count || *count < 2) return;
  print_error(fmt::format(
      "warning: all records go to partition 0 of a Kafka topic with {} partitions, whatever their "
      "key. To choose the partition by the key: cairn append --topic {}",
      *count, proto::topic_of_stream(stream)));
}

std::string stream_advice(const std::string& word) {
  if (word.empty() || word.starts_with('/') || word.ends_with('/') || word.starts_with('.'))
    return {};
  return fmt::format("; for the stream of that name use --stream {}", quoted_for_shell(word));
}

}  // namespace cairn::cli
