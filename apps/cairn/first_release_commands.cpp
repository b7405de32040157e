#include "apps/cairn/first_release_commands.hpp"

#include "apps/session/json_fields.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/options.hpp"

#include <algorithm>
#include <array>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <tuple>

namespace cairn::cli {

namespace {

struct logs_options {
  std::string log = "default";
  std::string output = "table";
};

std::uint64_t log_number(const boost::json::object& object, std::string_view name) {
  return net::number_of(object, name).value_or(0);
}

std::string log_bytes(const boost::json::object& object) {
  constexpr std::array k_units{"B", "kB", "MB", "GB", "TB"};
  auto amount = static_cast<double>(log_number(object, "bytes"));
  std::size_t unit = 0;
  for (; amount >= 1000 && unit + 1 < k_units.size(); ++unit)
    amount /= 1000;
  return fmt::format("{:.{}f} {}", amount, unit == 0 ? 0 : 1, k_units.at(unit));
}

void print_logs(const boost::json::object& list) {
  constexpr std::string_view k_row = "{:<24} {:>14} {:>14} {:>10} {:>9}  {}\n";
  fmt::print(k_row, "LOG", "LOWEST", "NEXT", "BYTES", "SEGMENTS", "LEADER");
  for (const auto& log : objects_in(list, "logs")) {
    fmt::print(k_row, text_in(log, "log"), log_number(log, "lowest_offset"),
               log_number(log, "next_offset"), log_bytes(log), objects_in(log, "segments").size(),
               text_in(log, "leader"));
  }
}

void print_one_log(const boost::json::object& log) {
  fmt::print("log             {}\n", text_in(log, "log"));
  fmt::print("lowest offset   {}\n", log_number(log, "lowest_offset"));
  fmt::print("next offset     {}\n", log_number(log, "next_offset"));
  const auto* const settings = log.if_contains("settings");
  if (settings == nullptr || !settings->is_object()) return;  // the rest needs `observe`
  fmt::print("bytes           {} ({})\n", log_number(log, "bytes"), log_bytes(log));
  fmt::print("term, leader    {}, {}\nsettings\n", log_number(log, "term"), text_in(log, "leader"));
  for (const auto& one : settings->get_object()) {
    fmt::print("  {:<20} {}\n", std::string_view(one.key()),
               one.value().is_string() ? text_in(settings->get_object(), one.key())
                                       : boost::json::serialize(one.value()));
  }
  fmt::print("replicas\n");
  for (const auto& one : objects_in(log, "replicas")) {
    fmt::print("  {:<12} {:<8} {:<10} match {} lag {}\n", text_in(one, "node"),
               text_in(one, "role"), text_in(one, "state"), log_number(one, "match_offset"),
               log_number(one, "lag"));
  }
  fmt::print("segments\n");
  for (const auto& one : objects_in(log, "segments")) {
    const auto* const sealed = one.if_contains("sealed");
    fmt::print("  from {:>14} to {:>14} {:>10}  {}\n", log_number(one, "base_offset"),
               log_number(one, "next_offset"), log_bytes(one),
               sealed != nullptr && sealed->is_bool() && sealed->get_bool() ? "sealed" : "active");
  }
}

int show_logs(const std::string& target, const logs_options& options, const global_options& global,
              void (*print)(const boost::json::object&)) {
  return with_response(global, target, [&](net::log_client&, const std::string& body) {
    const auto answer = parse_response(body);
    if (answer && options.output == "json") fmt::print("{}", body);
    if (answer && options.output != "json") print(*answer);
    return answer ? exit_ok : exit_failed;
  });
}

void add_logs_command(CLI::App& app, const global_options& global, int& code) {
  auto* logs = app.add_subcommand("logs", "Old name of 'cairn streams' and 'cairn cluster log'");
  logs->require_subcommand(1);
  auto options = std::make_shared<logs_options>();
  auto* list = logs->add_subcommand("list", "Show the stream 'default' as a log");
  add_output_option(*list, options->output);
  list->callback(
      [options, &global, &code] { code = show_logs("/v1/logs", *options, global, print_logs); });
  auto* describe = logs->add_subcommand("describe", "Show a stream with the log that holds it");
  describe->add_option("LOG", options->log, "The stream")
      ->check([](const std::string& name) {
        return is_plain_name(name) ? "" : "not the name of a log: use 'cairn streams describe'";
      })
      ->capture_default_str();
  add_output_option(*describe, options->output);
  describe->callback([options, &global, &code] {
    code = show_logs("/v1/logs/" + options->log, *options, global, print_one_log);
  });
  logs->group("");  // last, because subcommands inherit it
}

/// `line` as a node returns it: without white space around it, and on one line.
std::string as_stored(std::string_view line) {
  constexpr std::string_view k_blanks = " \t\r";
  line.remove_prefix(std::min(line.find_first_not_of(k_blanks), line.size()));
  std::string text(line.substr(0, line.find_last_not_of(k_blanks) + 1));
  std::ranges::replace(text, '\r', ' ');
  return text;
}

/// --at: the first line belongs at an offset, and lines that are there already are skipped.
class lines_at_offset {
public:
  lines_at_offset(const append_settings& settings, std::uint64_t offset)
      : settings_(&settings), next_(offset) {}

  status operator()(net::log_client& client, line_batch& batch, append_outcome& outcome) {
    std::string_view rest = batch.body;
    std::size_t equal_count = 0;
    bool differs = false;
    const auto skip_if_equal = [&](const net::stored_record& record) {
      if (rest.empty()) return false;
      const std::string_view line = rest.substr(0, rest.find('\n'));
      const line_record& place = batch.records.at(equal_count);
      differs = record.offset != next_ || record.is_json == place.is_bytes ||
                record.value != (place.is_bytes ? std::string(line) : as_stored(line));
      if (differs) return false;
      rest.remove_prefix(line.size() + 1);
      ++next_;
      ++equal_count;
      ++outcome.found_count;
      outcome.found_bytes += place.input_bytes;
      outcome.next_line = place.next_line;
      return true;
    };
    // One read even without lines: it fails if the offset is outside the stream.
    for (bool first = !outcome.next_offset; !at_end_ && (first || !rest.empty()); first = false) {
      const net::read_call call{
          .stream = settings_->stream,
          .from = {next_},
          .limit = std::clamp<std::uint64_t>(batch.count() - equal_count, 1, 10'000),
          .linearizable = true};
      const auto page = client.read(call, skip_if_equal);
      if (!page) return error{page.code(), fmt::format("--at: {}", page.error().detail)};
      outcome.next_offset = next_;
      if (differs) {
        return error{errc::expected_offset_missed,
                     fmt::format("--at: offset {} of {} holds something other than line {}", next_,
                                 settings_->stream, batch.records.at(equal_count).first_line)};
      }
      at_end_ = page->count == 0 && !rest.empty();
    }
    std::ignore = batch.take_front(equal_count);
    return {};
  }

private:
  const append_settings* settings_;
  std::uint64_t next_;
  bool at_end_ = false;  // all further lines are new
};

void add_log_option(CLI::App& command, std::function<void()> on_given) {
  // While parsing, so that it counts as --stream, and overrides CAIRN_STREAM.
  const auto as_stream = [stream = command.get_option("--stream"),
                          on_given = std::move(on_given)](const std::string& log) {
    stream->add_result(log);
    on_given();
  };
  command.add_option_function<std::string>("--log,-l", as_stream)->trigger_on_parse()->group("");
}

}  // namespace

void add_first_release_commands(CLI::App& app, const global_options& global, int& code) {
  add_logs_command(app, global, code);
  for (const char* name : {"read", "tail", "bench"})
    add_log_option(*app.get_subcommand(name), [] {});
  app.get_subcommand("cluster")
      ->get_subcommand("transfer-leader")
      ->add_option_function<std::string>("--log", [](const std::string&) {})
      ->check(CLI::IsMember({"default"}))
      ->group("");
}

void add_first_release_append_options(CLI::App& append, append_settings& settings) {
  add_log_option(append, [&settings] { settings.creates_stream = false; });
  const auto place = [&settings](const std::uint64_t& offset) {
    settings.skip_stored = lines_at_offset(settings, offset);
  };
  // Not excludes(), which would show the hidden options in the help of the others.
  const auto alone = [&append](const std::string&) -> std::string {
    for (const char* other :
         {"--producer", "--idempotency-key", "--atomic", "--unconditional", "--topic"}) {
      if (append.count(other) > 0) return fmt::format("cannot be used with {}", other);
    }
    return {};
  };
  append.add_option_function<std::uint64_t>("--at", place)
      ->transform(whole_number(0))
      ->check(alone)
      ->group("");
  append.add_flag("--unconditional")->group("");  // other writers do not delay an append
}

}  // namespace cairn::cli
