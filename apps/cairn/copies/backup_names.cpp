#include "apps/cairn/copies/backup_names.hpp"

#include "apps/backup/inner_targets.hpp"
#include "apps/session/context.hpp"
#include "apps/session/name_advice.hpp"
#include "apps/session/visible_text.hpp"
#include "net/explain/human.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <filesystem>
#include <fmt/format.h>
#include <ranges>

namespace cairn::cli {

std::string consumers_text(const backup::consumer_names& names, std::ptrdiff_t most) {
  const backup::name_set& subscriptions = names.subscriptions;
  std::string text;
  if (!subscriptions.empty()) {
    text = fmt::format("{} ({})", count_of(subscriptions.size(), "subscription"),
                       some_names(subscriptions, most));
  }
  if (names.cursors.empty()) return text;
  return fmt::format("{}{}{} on the log ({})", text, text.empty() ? "" : " and ",
                     count_of(names.cursors.size(), "cursor"), some_names(names.cursors, most));
}

std::string repeats_text(const backup::consumer_names& names) {
  std::string text = consumers_text(names, PTRDIFF_MAX) + " will get the restored records again";
  if (!names.subscriptions.empty())
    text +=
        ". To keep finished work from being repeated, first run 'cairn subscriptions pause', and "
        "afterwards 'cairn subscriptions seek NAME --from latest', which also skips its unfinished "
        "records";
  return text;
}

result<std::string> full_target_name(const std::string& target, bool creates) {
  if (target == "-") return std::string("standard output");
  if (target.starts_with("s3://")) return target;
  std::error_code ignored;
  const auto type = std::filesystem::status(target, ignored).type();
  std::string path = std::filesystem::absolute(target, ignored).lexically_normal();
  if (type == std::filesystem::file_type::regular)
    return error{
        errc::invalid_argument,
        path + " is a file, not a directory; unpack a tar file into an empty directory first"};
  if (type != std::filesystem::file_type::not_found) return path;
  if (!creates) return error{errc::not_found, fmt::format("directory {} does not exist", path)};
  for (const char* word : {"ls", "status", "show", "info", "check", "help", "create", "start",
                           "run", "now", "restore", "delete", "rm"}) {
    if (target == word)
      return error{
          errc::invalid_argument,
          fmt::format(
              "unknown command '{0}': use list, verify or prune. For a new directory, write ./{0}",
              word)};
  }
  return path;
}

std::string taken_text(const backup::manifest& of) {
  const unix_ms age_ms = backup::wall_clock_ms() - of.taken_ms;
  if (age_ms < 0) return utc_text(of.taken_ms);
  return fmt::format("{}, {} ago", utc_text(of.taken_ms),
                     console::duration_text(static_cast<std::uint64_t>(age_ms)));
}

result<std::string> inner_targets_text(const std::string& target) {
  constexpr std::size_t k_shown_max = 10;
  const auto inner = backup::inner_targets(target, interrupted());
  if (!inner) return inner.error();
  if (inner->empty()) return std::string();
  const auto line_for = [](const std::string& where) {
    const auto opened = backup::open_target(where, interrupted());
    const auto newest = opened ? backup::newest_manifest(**opened) : opened.error();
    const std::string start = fmt::format("\n    {}: ", visible_text(where));
    if (!newest) return start + newest.error().detail;
    if (newest->number == 0) return start + "no usable backup";
    return fmt::format("{}backup {} was taken at {}", start, newest->number, taken_text(*newest));
  };
  std::string text = fmt::format("{} contains {}. The newest backup of each:{}", target,
                                 count_of(inner->size(), "other target"), line_for(target));
  for (const std::string& where : *inner | std::views::take(k_shown_max))
    text += line_for(where);
  if (inner->size() > k_shown_max) text += "\n    ...";
  return text;
}

status check_new_names(const backup::restore_plan& plan, const backup::restore_options& flags,
                       std::string_view replaced) {
  std::vector<std::string> names;
  names.reserve(plan.streams.size());
  for (const auto& [id, s] : plan.streams)
    names.push_back(s.name);
  warn_of_wide_prefix(flags.prefix, names);
  if (!flags.as) return {};
  if ((flags.prefix.empty() || flags.prefix.ends_with('/')) && !names.empty() &&
      !flags.as->empty() && std::isalnum(static_cast<unsigned char>(flags.as->back())) != 0) {
    print_warning(
        "--as adds no slash, so '{0}' becomes '{1}{2}'; for a "
        "folder use --as {1}/",
        names[0], *flags.as, names[0].substr(flags.prefix.size()));
  }
  for (const auto& [id, s] : plan.streams) {
    const std::string name = *flags.as + s.name.substr(flags.prefix.size());
    if (net::is_stream_name(first_partition_of(name)) &&
        name.size() <= net::k_stream_name_bytes_max)
      continue;
    const bool prefix_helps = net::is_stream_name(*flags.as + s.name);
    return error{
        errc::invalid_argument,
        fmt::format("--as replaces {}, so '{}' would get the invalid name '{}'; nothing was "
                    "restored{}",
                    replaced, s.name, name,
                    prefix_helps ? ". Try --as " + *flags.as + flags.prefix : "")};
  }
  return {};
}

std::string summary_json(const backup::restore_summary& done) {
  const boost::json::array names(done.streams.begin(), done.streams.end());
  boost::json::object result{{"records", done.records}, {"streams", names}};
  if (!done.consumers.to_locate.empty()) {
    boost::json::object& cursors = result["cursors_to_locate"].emplace_object();
    for (const auto& [name, position] : done.consumers.to_locate)
      cursors[name] = position.value();
  }
  return boost::json::serialize(result) + '\n';
}

status check_reserved(const backup::restore_summary& done) {
  if (done.reserved.empty()) return {};
  return error{errc::already_exists,
               fmt::format("did not restore {}: the name of a deleted stream is reserved while "
                           "it has forks. Use --as",
                           some_names(done.reserved))};
}

}  // namespace cairn::cli
