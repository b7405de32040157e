#pragma once
// The choice of a stream, a prefix or a topic, for every command that takes one.

#include "net/client/log_client.hpp"

#include <CLI/CLI.hpp>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::cli {

/// Every command takes --stream and --topic. These are the other forms.
struct choice_forms {
  std::string_view verb;        ///< starts the help of each option, such as "Read"
  bool takes_word = false;      ///< the stream as a bare word; "orders/" is then a prefix
  bool takes_prefix = true;     ///< --prefix
  bool takes_variable = false;  ///< CAIRN_STREAM, which yields to any other form
  /// Asked if --stream comes with a prefix or topic. True: the stream yields. Default: refuse.
  std::function<bool()> stream_yields{};
};

/// Parsing sets at most one of `stream` and `prefix`, which must outlive the parser. The topic T is
/// the prefix `T~`. Two choices are wrong usage.
void add_stream_choice(CLI::App& command, std::optional<std::string>& stream,
                       std::optional<std::string>& prefix, const choice_forms& forms);

/// True if the command line names a stream. CAIRN_STREAM does not count.
[[nodiscard]] bool names_stream(const CLI::App& command);

/// Only --topic, for a command that names its stream in another way. It excludes any --prefix.
CLI::Option* add_topic_option(CLI::App& command, std::optional<std::string>& prefix,
                              const std::string& help);

/// The partitions of the topic whose first one is `stream`; 1 for any other stream. Fails like
/// log_client::describe().
[[nodiscard]] result<std::uint32_t> partitions_of(net::log_client& client, std::string_view stream);

}  // namespace cairn::cli
