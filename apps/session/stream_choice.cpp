#include "apps/session/stream_choice.hpp"

#include "net/client/answers.hpp"
#include "net/client/server_address.hpp"
#include "proto/topics.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

bool is_typed(const CLI::App& command, const std::string& name) {
  return std::ranges::count(command.parse_order(), command.get_option_no_throw(name)) > 0;
}

CLI::Option* add_topic_function(CLI::App& command, std::function<void(const std::string&)> take,
                                const std::string& help) {
  const auto as_prefix = [take = std::move(take)](const std::string& topic) {
    take(proto::stream_of_topic(topic) + k_partition_mark);
  };
  const auto check = [](const std::string& topic) {
    const bool is_name = !topic.empty() && !topic.contains(k_partition_mark);
    return is_name ? "" : "expected the name of a topic, without ~ and a partition";
  };
  auto* const option =
      command.add_option_function<std::string>("--topic", as_prefix, help)->check(check);
  if (command.get_option_no_throw("--prefix") != nullptr) option->excludes("--prefix");
  return option;
}

}  // namespace

bool names_stream(const CLI::App& command) {
  return is_typed(command, "--stream") || is_typed(command, "STREAM");
}

CLI::Option* add_topic_option(CLI::App& command, std::optional<std::string>& prefix,
                              const std::string& help) {
  return add_topic_function(
      command, [&prefix](const std::string& word) { prefix = word; }, help);
}

// CLI11 calls the options in this order, so each one overrides the variable.
void add_stream_choice(CLI::App& command, std::optional<std::string>& stream,
                       std::optional<std::string>& prefix, const choice_forms& forms) {
  auto* const flag = command.add_option_function<std::string>(
      "--stream", [&stream](const std::string& name) { stream = name; },
      fmt::format("{} this stream", forms.verb));
  if (forms.takes_variable) flag->envname("CAIRN_STREAM")->default_str("default");
  const auto take_word = [&command, &stream, &prefix](const std::string& word) {
    if (is_typed(command, "--stream"))
      throw CLI::ValidationError(fmt::format("'{}' and --stream exclude each other", word));
    if (word.starts_with('-'))
      throw CLI::ValidationError(fmt::format("'{}': for a number of records use -n", word));
    stream.reset();
    // No stream's name ends so.
    (word.ends_with('/') || word.ends_with(k_partition_mark) ? prefix : stream) = word;
  };
  if (forms.takes_word) {
    command.add_option_function<std::string>("STREAM", take_word,
                                             "As --stream; as --prefix if it ends with /");
  }
  const auto take_prefix = [&command, &stream, &prefix,
                            yields = forms.stream_yields](const std::string& word) {
    if (is_typed(command, "STREAM") || (names_stream(command) && !(yields && yields()))) {
      throw CLI::ValidationError(
          fmt::format("give either --stream or {}, not both",
                      command.count("--topic") > 0 ? "--topic" : "--prefix"));
    }
    stream.reset();
    prefix = word;
  };
  if (forms.takes_prefix) {
    command.add_option_function<std::string>(
        "--prefix", take_prefix, fmt::format("{} all streams that start with this", forms.verb));
  }
  add_topic_function(command, take_prefix,
                     fmt::format("{} this Kafka topic, with all its partitions", forms.verb));
}

result<std::uint32_t> partitions_of(net::log_client& client, std::string_view stream) {
  const auto described = client.get(net::stream_path(stream) + "?consistency=linearizable");
  if (!described) return described.error();
  const auto count = net::number_of(net::answer_object(*described), "partitions").value_or(1);
  return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(count, 1, k_partitions_max));
}

}  // namespace cairn::cli
