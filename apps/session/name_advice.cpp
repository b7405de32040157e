#include "apps/session/name_advice.hpp"

#include "storage/base/topic.hpp"

#include <fmt/format.h>

namespace cairn::cli {
namespace {

bool ends_at_a_border(const std::string& prefix) {
  return prefix.empty() || prefix.ends_with('/') || prefix.ends_with(k_partition_mark);
}

/// With each folder as one name.
std::vector<std::string> names_starting_with(command_session& session, const std::string& prefix) {
  const auto client = session.open(side_client::ignores_retry_flag);
  if (!client) return {};
  auto page = (*client)->list({.prefix = prefix, .delimiter = "/", .limit = 1000});
  if (!page) return {};
  std::vector<std::string> names = std::move(page->groups);
  for (const net::stream_summary& one : page->streams)
    names.push_back(one.name);
  return names;
}

void explain_name(command_session& session, const std::string& name) {
  if (const std::string_view topic = topic_of_prefix(name); !topic.empty()) {
    return print_error(fmt::format(
        "'{0}' is the prefix of a topic, but this command takes one stream: '{1}' is the topic or "
        "its partition 0, '{1}~1' its partition 1",
        name, topic));
  }
  if (name == "default") return;  // also what commands without a stream have
  const std::string stem = name.substr(0, name.find_last_not_of("/*") + 1);
  const auto names = names_starting_with(session, stem);
  const bool is_stream = name == stem && std::ranges::count(names, name) > 0;
  if (is_stream || std::ranges::count(names, stem + '/') == 0) return;
  print_error(fmt::format(
      "'{0}/' is a folder, but this command takes one stream: see 'cairn streams list {0}/'",
      stem));
}

}  // namespace

void warn_of_wide_prefix(const std::string& prefix, const std::vector<std::string>& names) {
  if (ends_at_a_border(prefix)) return;
  const auto is_in_folder = [&](const std::string& name) { return name.starts_with(prefix + '/'); };
  const auto is_meant = [&](const std::string& name) {
    return first_partition_of(name) == prefix || is_in_folder(name);
  };
  const auto other = std::ranges::find_if_not(names, is_meant);
  if (other == names.end() || std::ranges::none_of(names, is_meant)) return;
  print_warning(
      "'{}' is a prefix here, so it also selects '{}'{}", prefix, *other,
      std::ranges::any_of(names, is_in_folder) ? fmt::format("; the folder is '{}/'", prefix) : "");
}

void warn_of_wide_prefix(command_session& session, const std::string& prefix) {
  if (!ends_at_a_border(prefix)) warn_of_wide_prefix(prefix, names_starting_with(session, prefix));
}

status explain_if_not_stream(const status& done, const std::string& name,
                             command_session& session) {
  if (done) return {};
  status failed = session.report(done.error());
  session.disconnect();
  if (session.code() == exit_failed) explain_name(session, name);
  return failed;
}

}  // namespace cairn::cli
