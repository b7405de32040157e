// cairn read and cairn tail. They take the same options, but start at different ends.
#include "apps/cairn/commands.hpp"
#include "apps/cairn/read/reading.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/stream_choice.hpp"
#include "proto/field_survey.hpp"
#include "proto/record_filter.hpp"
#include "storage/base/amount.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <fmt/format.h>

namespace cairn::cli {

namespace {

constexpr std::uint64_t k_tail_records = 10;
constexpr std::string_view k_from_last = "last";

struct read_options : reading_plan {
  std::string from;
  std::string from_time;
  std::string since_text;
  std::optional<std::uint64_t> count;  // of tail
  bool all = false;

  [[nodiscard]] bool reads_log() const { return all || prefix.has_value(); }
};

/// Empty: the options fit together.
std::string read_conflict(const read_options& options) {
  if (options.since && options.until && *options.since > *options.until)
    return "--since is later than --until; an age such as 1h counts back from now";
  if (!options.from_last) return {};
  if (!options.reads_log())
    return "--from last needs --all, --prefix or --topic. For the last record of one stream: "
           "--from -1";
  const char* const other = !options.where.empty()    ? "--where"
                            : !options.cursor.empty() ? "--cursor"
                            : options.until           ? "--until"
                                                      : nullptr;
  return other == nullptr
             ? ""
             : fmt::format("--from last and {} exclude each other; leave one of them out", other);
}

// Habits from other query languages give conditions that are valid, but match nothing.
std::string_view slip_in(std::string_view condition) {
  const std::string_view field = condition.substr(0, condition.find('='));
  const std::string_view text = condition.substr(field.size() + 1);
  if (proto::has_second_condition(text) || text.find(" AND ") != std::string_view::npos)
    return "this is one condition; repeat --where for each";
  if (text.starts_with('=')) return "the second '=' is part of the text";
  if (field.ends_with(' ') || text.starts_with(' ')) return "spaces around '=' are compared too";
  if (text.starts_with('"') || text.starts_with('\'')) return "the quotes are part of the text";
  if (text.ends_with('*')) return "'*' is not a wildcard; use ^= (starts with) or *= (contains)";
  for (std::size_t at = field.find('['); at != field.npos; at = field.find('[', at + 1)) {
    if (field.substr(at, 2) != "[]") return "a path has no index; [] means any element";
  }
  for (const std::string_view unknown : {"!^", "^!", "!*", "*!", "$"}) {
    if (field.ends_with(unknown)) return "the only operators are =, !=, ^= and *=";
  }
  return {};
}

// Before any request, so that a mistake creates no cursor.
status check_where(const std::vector<std::string>& where) {
  const auto filter = proto::record_filter::parse(where);
  if (!filter) return invalid("--{}", filter.error().detail);
  for (const std::string& condition : where) {
    if (const std::string_view slip = slip_in(condition); !slip.empty())
      print_warning("--where {}: {}", clean_text(condition, 100), slip);
  }
  return {};
}

/// Completes the plan. An error is wrong usage.
status settle_plan(read_options& options, bool needs_from) {
  if (auto valid = check_where(options.where); !valid) return valid;
  options.from_last = options.from == k_from_last;
  const auto start = parse_start_option(
      options.from_last || (options.from.empty() && !needs_from) ? "earliest" : options.from,
      options.from_time);
  const std::string wrong = start ? read_conflict(options) : start.error().detail;
  if (!wrong.empty()) return invalid("{}", wrong);
  options.start = *start;
  if (options.since) options.start.from.time = std::to_string(std::max<unix_ms>(*options.since, 0));
  return {};
}

// Numbers count positions, of which a few streams have only a part. --all says as much.
void mention_positions(const read_options& options) {
  const std::string prefix = options.prefix.value_or("");
  const std::string_view topic = topic_of_prefix(prefix);
  if (prefix.empty()) return;
  if (const auto count = options.start.before_end; count && *count > 0) {
    print_warning(
        "--from -{0} counts positions in the log of all streams. For the last "
        "{0} records: cairn tail {1} {2} -n {0}",
        *count, topic.empty() ? "--prefix" : "--topic",
        topic.empty() ? prefix : std::string(topic));
  } else if (options.start.from.offset > 0U && !options.all) {
    print_warning(
        "--from {} is a position in the log of all streams, not an offset. "
        "For offsets, read one stream with --stream",
        options.from);
  }
}

void mention_empty_choice(net::log_client& client, const read_options& options) {
  const std::string prefix = options.prefix.value_or("");
  if (const std::string_view topic = topic_of_prefix(prefix); !topic.empty()) {
    if (client.describe(topic).code() == errc::not_found)
      print_warning("there is no topic {} yet", topic);
  } else if (!prefix.empty() && !options.all) {
    if (const auto found = client.list({.prefix = prefix, .limit = 1});
        found && found->streams.empty() && found->next.empty())
      print_warning("no stream starts with {} yet", prefix);
  }
}

/// A new cursor would stay at a misread time. One that exists ignores the time.
void check_start_time(net::log_client& client, const read_options& options) {
  if (!options.start.from.time) return;
  // At most one of these three options is given.
  const std::string wrong =
      check_typed_time(options.from + options.from_time + options.since_text,
                       options.cursor.empty() ? time_use::read_from : time_use::change);
  if (wrong.empty()) return;
  const bool exists = options.reads_log()
                          ? client.log_cursor(options.cursor).ok()
                          : client.cursor(options.stream.value_or("default"), options.cursor).ok();
  if (!exists) throw CLI::ValidationError(wrong);
}

status print_chosen(const read_options& options, command_session& session) {
  if (auto connected = session.connect(); !connected) return connected;
  check_start_time(session.client(), options);
  // A reader that leaves after its N records must not end this before the cursor is saved.
  if (options.follow && (options.cursor.empty() || options.limit == k_no_limit))
    end_without_reader();
  if (!options.reads_log()) return print_stream_records(options, session);
  if (!session.options.quiet) {
    mention_positions(options);
    mention_empty_choice(session.client(), options);
  }
  return print_log_records(options, session);
}

status run_read(const CLI::App& command, read_options& options, command_session& session) {
  if (auto settled = settle_plan(options, command.count("--from") > 0); !settled)
    return session.usage(settled.error().detail);
  // Only --stream was ever accepted beside --all.
  if (options.all && options.stream && command.count("STREAM") > 0)
    return session.usage(fmt::format("'{}' and --all exclude each other", *options.stream));
  if (!options.cursor.empty() && !options.reads_log() && !options.stream)
    return session.usage("--cursor requires --all, --prefix, --topic or a stream");
  if (options.reads_log() && names_stream(command) && command.count("STREAM") == 0)
    print_warning(
        "--stream is ignored beside --all or --topic; for one stream, give only --stream");
  return print_chosen(options, session);
}

status run_tail(read_options& options, command_session& session) {
  if (auto settled = settle_plan(options, false); !settled)
    return session.usage(settled.error().detail);
  if (options.follow && options.format == print_format::json)
    return session.usage("--format json cannot be used with -f: use ndjson");
  const char* const start = options.since                ? "--since"
                            : !options.from_time.empty() ? "--from-time"
                            : !options.from.empty()      ? "--from"
                                                         : nullptr;
  const std::uint64_t count = options.count.value_or(k_tail_records);
  if (!options.cursor.empty()) {
    options.limit = options.count.value_or(k_no_limit);
  } else if (start != nullptr && options.count) {
    return session.usage(
        fmt::format("--lines and {} exclude each other, unless you give --cursor", start));
  } else if (start == nullptr && options.reads_log()) {
    options.start.from.last = count;
  } else if (start == nullptr) {
    options.start.before_end = count;
    if (!options.where.empty() && !options.follow && !session.options.quiet)
      print_error(fmt::format("searching only the last {}; 'cairn read --where' searches all",
                              count_of(count, "offset")));
  }
  return print_chosen(options, session);
}

/// True for a number that was hardly meant as epoch milliseconds.
bool is_in_1970(const std::string& time) {
  constexpr std::uint64_t k_year_ms = 365ULL * 86'400'000;
  const std::uint64_t ms = count_from_text(time).value_or(0);
  return ms > 0 && ms < k_year_ms;
}

void warn_if_in_1970(const std::string& time) {
  if (is_in_1970(time))
    print_warning("--from-time {} is in 1970: a number means milliseconds", time);
}

CLI::Option* add_moment(CLI::App& command, const std::string& flag, std::optional<unix_ms>& into,
                        const std::string& help) {
  const auto take = [flag, &into](const std::string& word) {
    into = moment_of(word);
    if (!into || is_in_1970(word))
      throw CLI::ValidationError(flag, fmt::format("'{}': expected {}", word, k_moments_expected));
  };
  return command.add_option_function<std::string>(flag, take, help)->option_text("TIME");
}

void add_start(CLI::App& command, read_options& options) {
  command.add_option(
      "--from", options.from,
      "First record: an offset, earliest, latest, -N (N offsets before the "
      "end), cursor:NAME (the cursor does not move), or a date or time. For several streams, "
      "numbers count positions in the log, and 'last' is the last record of each");
  command
      .add_option("--from-time", options.from_time,
                  "First record at or after this time: 2026-11-22, '2026-11-22 21:00', RFC 3339 or "
                  "epoch milliseconds. Without a zone it is UTC")
      ->each(warn_if_in_1970)
      ->excludes("--from");
  add_moment(command, "--since", options.since,
             "Only records from this time on, or of at most this age: 90s, 30m, 1h, 7d")
      ->each([&options](const std::string& word) { options.since_text = word; })
      ->excludes("--from", "--from-time");
}

void add_where(CLI::App& command, std::vector<std::string>& where) {
  command
      .add_option("--where", where,
                  "Only records with key=TEXT, header.NAME=TEXT or value.PATH=TEXT; also != (is "
                  "not), ^= (starts with) and *= (contains). [] in a path is any element, as in "
                  "value.tags[]=paid, and "
                  "value*=TEXT searches the whole value. Repeated conditions are ANDed, but = and "
                  "^= on the "
                  "same field are ORed. Only values that were stored as JSON have paths. A cursor "
                  "moves past the other records too")
      ->allow_extra_args(false)
      ->option_text("CONDITION");
}

void add_format(CLI::App& command, print_format& format) {
  command
      .add_option("--format", format,
                  "ndjson: one record object per line. json: an array. raw: only the values, as "
                  "stored. text: as raw, but JSON strings are decoded. On a terminal, "
                  "control characters are shown as escapes")
      ->transform(choice_of(print_formats()))
      ->option_text("ndjson|json|raw|text [ndjson]");
  // An array would never end.
  const auto take = [&command, &format](const std::string& word) {
    const bool is_endless = word == "json" && command.count("--follow") > 0;
    format = is_endless ? print_format::ndjson : print_formats().at(word);
  };
  command
      .add_option_function<std::string>("--output,-o", take,
                                        "As --format; with -f, json means ndjson")
      ->check(CLI::IsMember({"ndjson", "json", "raw", "text"}))
      ->excludes("--format")
      ->option_text("FORMAT");
  command.add_flag_callback(
      "--json,-j", [take] { take("json"); }, "The same as -o json");
}

void add_read_choice(CLI::App& command, read_options& options,
                     std::function<bool()> stream_yields) {
  add_stream_choice(command, options.stream, options.prefix,
                    {.verb = "Read",
                     .takes_word = true,
                     .takes_variable = true,
                     .stream_yields = std::move(stream_yields)});
  command.add_flag("--follow,-f", options.follow, "Wait for new records and print them");
}

}  // namespace

void add_read_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<read_options>();
  auto* command = app.add_subcommand("read", "Print the records of a stream, a prefix or a topic");
  add_read_choice(*command, *options,
                  [command] { return command->count("--all") + command->count("--topic") > 0; });
  command->add_flag(
      "--all", options->all,
      "Read all streams. As with --prefix and --topic, records come in commit order, with "
      "deletions and trims");
  add_start(*command, *options);
  command->get_option("--from")->default_str("earliest");
  command->add_option("--limit,-n", options->limit, "Maximum number of records")
      ->transform(whole_number(1, std::uint64_t{1} << 62U))
      ->option_text("COUNT [all]");
  command
      ->add_option("--cursor", options->cursor,
                   "Start at this cursor, and move it past the printed records, as 'cairn tail "
                   "--cursor' does. With --all, it reads the prefix that is saved with the cursor")
      ->option_text("NAME");
  add_moment(*command, "--until", options->until,
             "Only records before this time or age. For several streams it still reads to the end "
             "of the log, where an undo may have put old records")
      ->each([](const std::string& word) { check_typed_time(word, time_use::read_until); })
      ->excludes("--follow", "--cursor");
  add_where(*command, options->where);
  add_format(*command, options->format);
  command->footer(
      "Examples:\n"
      "  cairn read --from 41 --limit 1\n"
      "  cairn read orders --since 2h --until 1h\n"
      "  cairn read orders --where value.customer.country=DE\n"
      "  cairn read --since 2026-11-22T21:00:00Z --format raw > values.ndjson\n"
      "  cairn read --prefix orders/ -f\n"
      "  cairn read --prefix orders/ --cursor totals\n"
      "  cairn read --prefix devices/ --from last -f\n"
      "  cairn read --topic orders\n"
      "  cairn read | jq .value.MESSAGE\n");
  command->callback(session.callback(
      [options, command, &session] { return run_read(*command, *options, session); }));
}

void add_tail_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<read_options>();
  auto* command =
      app.add_subcommand("tail", "Print the latest records of a stream, a prefix or a topic");
  add_read_choice(*command, *options, {});
  command
      ->add_option("--lines,-n", options->count,
                   "Start this many offsets before the end; with --prefix or --topic, this many of "
                   "their records. With --cursor: print this many records at "
                   "most, and move the cursor past them; with -f, wait for that many")
      ->transform(whole_number(0, std::uint64_t{1} << 62U))
      ->option_text(fmt::format("COUNT [{}]", k_tail_records));
  add_start(*command, *options);
  command
      ->add_option("--cursor", options->cursor,
                   "Start at this cursor, which the cluster stores, and move it past the printed "
                   "records. Records written to a pipe count as read, even if nobody reads them: "
                   "use -n, not head. After a crash records may repeat. A new cursor starts at "
                   "the earliest record, or at --from")
      ->option_text("NAME");
  add_where(*command, options->where);
  add_format(*command, options->format);
  command->footer(
      "After a lost connection the command tries for 20 s, or --retry SECONDS, to continue where\n"
      "it was. It fails if the stream is deleted.\n\n"
      "Examples:\n"
      "  cairn tail -f\n"
      "  cairn tail --prefix orders/ -n 100\n"
      "  cairn tail -f --where header.type=paid\n"
      "  cairn tail -f --stream orders --cursor billing >> orders.ndjson\n"
      "  cairn tail --stream jobs --cursor worker -n 1\n"
      "  cairn tail -f --retry 60 --from latest --format raw\n");
  command->callback(session.callback(run_tail, options));
}

}  // namespace cairn::cli
