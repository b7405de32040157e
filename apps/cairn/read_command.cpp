// cairn read and cairn tail.
#include "apps/cairn/choice.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/cairn/consumers/flags.hpp"
#include "apps/cairn/numbers.hpp"
#include "apps/cairn/progress_bar.hpp"
#include "apps/cairn/read_start.hpp"
#include "apps/cairn/record_printer.hpp"
#include "net/client/answers.hpp"
#include "proto/record_filter.hpp"
#include "storage/base/read.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

constexpr std::uint64_t k_page_records = 10'000;
constexpr std::uint64_t k_tail_records = 10;
constexpr std::chrono::seconds k_long_poll{10};
/// With a filter, a cursor moves past other records only when a wait ends.
constexpr std::chrono::seconds k_filtered_poll{1};
constexpr std::string_view k_from_last = "last";
constexpr std::uint64_t k_no_limit = ~std::uint64_t{0};

struct read_options {
  std::string stream = "default";
  std::string from = "earliest";
  std::string from_time;
  std::vector<std::string> where;
  bool all = false;
  std::optional<std::string> prefix;
  std::string cursor;
  bool follow = false;
  std::uint64_t limit = k_no_limit;
  print_format format = print_format::ndjson;
};

struct tail_options {
  std::string stream = "default";
  std::string from;
  std::string from_time;
  std::optional<std::uint64_t> count;
  std::vector<std::string> where;
  std::string cursor;
  bool follow = false;
  print_format format = print_format::ndjson;
};

// Reads page by page up to the current end of the stream. The first page is a linearizable read, to
// include every acknowledged record. Without a leader it reads what the node has, with a warning.
class reading {
public:
  reading(net::log_client& client, const global_options& global, print_format format)
      : client_(client),
        global_(global),
        printer_(format, out_),
        bar_(!global.quiet && ::isatty(STDOUT_FILENO) != 1) {}

  int run(const std::string& stream, net::read_from start, std::uint64_t limit,
          const std::vector<std::string>& where) {
    std::optional<std::uint64_t> end;
    while (count_ < limit && !(end && start.offset && *start.offset >= *end && count_ > 0)) {
      net::read_call call;
      call.stream = stream;
      call.from = start;
      call.where = where;
      call.limit = std::min(limit - count_, k_page_records);
      call.linearizable = !end && !without_leader_;
      const auto page = client_.read(call, [&](const net::stored_record& record) {
        printer_.print(record);
        bar_.update({++count_, bytes_ += record.json.size(), std::nullopt});
        return true;
      });
      if (!page && !goes_on(page.error())) return failed(page.error());
      if (!page) continue;
      if (page->count == 0) break;
      if (!end) end = page->end_offset;
      start = page->next;
    }
    bar_.clear();
    printer_.finish();
    return exit_ok;
  }

private:
  bool goes_on(const error& why) {
    const auto& refused = client_.failure().refused;
    const bool no_leader = refused && (refused->status == 503 || refused->status == 504) &&
                           why.detail.find(k_bucket_read_failed) == std::string::npos;
    if (!no_leader || without_leader_ || count_ > 0) return false;
    without_leader_ = true;
    bar_.clear();
    print_error(why.detail + "; printing the records of one node, which may not be the latest");
    return true;
  }

  int failed(const error& why) {
    bar_.clear();
    out_.flush();
    return report_failure(client_, why, global_);
  }

  net::log_client& client_;
  const global_options& global_;
  output out_;
  record_printer printer_;
  progress_bar bar_;
  std::uint64_t count_ = 0;
  std::uint64_t bytes_ = 0;
  bool without_leader_ = false;
};

// This client ignores signals, so that a cursor is saved after Ctrl-C.
std::unique_ptr<net::log_client> open_saver(const net::log_client& reader,
                                            const global_options& global) {
  auto patient = client_options_of(global);
  patient.cluster_id = reader.cluster_id();
  patient.retry_for = std::max(patient.retry_for, patient.resume_for);
  patient.interrupted = nullptr;
  patient.on_retry = [](const error&) { return !interrupted().load(); };
  return open_client(std::move(patient));
}

struct log_place {
  net::read_from from;
  std::string prefix;
};

// A cursor brings its prefix, unless --prefix is given.
result<log_place> place_in_log(net::log_client& client, const read_options& options,
                               const start_option& start) {
  if (!start.cursor.empty()) {
    const auto cursor = client.log_cursor(start.cursor);
    if (!cursor) return cursor.error();
    return log_place{{cursor->position}, options.prefix.value_or(cursor->prefix)};
  }
  const auto from = start_in_log(client, start);
  if (!from) return from.error();
  return log_place{*from, options.prefix.value_or("")};
}

result<log_place> open_log_cursor(net::log_client& client, const read_options& options,
                                  const start_option& start) {
  const auto cursor = client.log_cursor(options.cursor);
  if (cursor) {
    if (options.prefix.value_or(cursor->prefix) == cursor->prefix)
      return log_place{{cursor->position}, cursor->prefix};
    // It would move past records that were not printed.
    return error{errc::invalid_argument,
                 fmt::format("the cursor {} is for the prefix '{}': leave out --prefix",
                             cursor->name, cursor->prefix)};
  }
  if (cursor.code() != errc::not_found) return cursor.error();
  const auto place = place_in_log(client, options, start);
  if (!place) return place.error();
  const auto position = position_in_log(client, place->prefix, {place->from});
  if (!position) return position.error();
  if (auto good = client.set_log_cursor(options.cursor, {*position, place->prefix}); !good)
    return good.error();
  return log_place{{*position}, place->prefix};
}

// Prints no more than `left` records, and lowers it. Returns where the log continues after them.
result<log_place> print_last(net::log_client& client, const std::string& prefix,
                             record_printer& printer, std::uint64_t& left) {
  const auto position = client.read_last(prefix, [&](const net::stored_record& record) {
    printer.print(record);
    return --left > 0;
  });
  if (!position) return position.error();
  return log_place{{*position}, prefix};
}

// True if a filtered page that ends at `to` may have passed records, and not only empty positions.
bool has_passed_records(net::log_client& client, const std::string& prefix,
                        const net::read_call& call, std::uint64_t to) {
  if (call.where.empty() || call.from.offset >= to) return false;
  const auto first = client.read_log(prefix, {.from = call.from, .limit = 1},
                                     [](const net::stored_record&) { return true; });
  return !first || first->count > 0;
}

// With --cursor it prints a page and then moves the cursor, so a crash repeats at most one page.
int read_whole_log(net::log_client& client, const read_options& options, const start_option& given,
                   const global_options& global) {
  output out;
  record_printer printer(options.format, out);
  auto left = options.limit;
  const bool from_last = options.from == k_from_last;
  const auto place =
      from_last ? print_last(client, options.prefix.value_or(""), printer, left)
                : (options.cursor.empty() ? place_in_log : open_log_cursor)(client, options, given);
  out.flush();
  if (from_last && !options.follow) left = 0;
  if (!place) return report_failure(client, place.error(), global);
  const net::read_from& start = place->from;
  const auto saver = options.cursor.empty() ? nullptr : open_saver(client, global);
  if (!options.cursor.empty() && !saver) return exit_usage;
  auto saved = start.offset;
  // A reader that leaves after its N records must not end this before the cursor is saved.
  if (options.follow && (!saver || options.limit == k_no_limit)) end_without_reader();
  net::read_call call{.from = start, .linearizable = true, .where = options.where};
  std::optional<std::uint64_t> end;
  while (left > 0) {
    call.limit = std::min(left, k_page_records);
    const auto page = client.read_log(place->prefix, call, [&](const net::stored_record& record) {
      printer.print(record);
      // Deletions and trims pass every filter, but are not what it looks for.
      if (left > 0 && (options.where.empty() || record.event.empty())) --left;
      return true;
    });
    out.flush();
    if (!page) return report_failure(client, page.error(), global);
    // A move takes a position itself, so an idle follower must not move after every wait.
    if (saver && (page->count > 0 || page->expired_before != 0 || !options.follow ||
                  has_passed_records(client, place->prefix, call, page->next_position))) {
      const net::log_cursor_change move{.position = page->next_position, .expected = saved};
      if (auto moved = saver->set_log_cursor(options.cursor, move); !moved)
        return report_failure(*saver, moved.error(), global);
      saved = page->next_position;
    }
    if (!end) end = page->end_position;
    if (!options.follow && page->next_position >= end) break;
    // A start time holds until a record has reached it.
    const bool too_early =
        call.from.time && page->count == 0 && page->next_position >= page->end_position;
    call.from = too_early ? start : net::read_from{page->next_position};
    call.linearizable = false;
    if (options.follow || call.where.empty())
      call.wait = saver && !call.where.empty() ? k_filtered_poll : k_long_poll;
  }
  printer.finish();
  return exit_ok;
}

// Whoever takes the stream for the whole topic would miss records without noticing.
void mention_partitions(const std::string& stream, std::uint64_t count) {
  if (count < 2 || stream.find('~') != std::string::npos) return;
  print_error(fmt::format(
      "warning: this is only partition 0 of a Kafka topic with {0} partitions. The {1}. To read "
      "all: cairn read --topic {2}",
      count,
      count == 2 ? fmt::format("other is the stream {}~1", stream)
                 : fmt::format("others are the streams {0}~1 to {0}~{1}", stream, count - 1),
      stream));
}

void mention_unseen_records(net::log_client& client, const std::string& stream) {
  const auto described = client.get(net::stream_path(stream));
  if (!described) return;
  const auto about = net::answer_object(*described);
  std::fflush(stdout);
  mention_partitions(stream, net::number_of(about, "partitions").value_or(1));
  if (const auto stable = net::number_of(about, "stable_offset")) {
    print_error(
        fmt::format("warning: the records from offset {} on wait for an open transaction. To see "
                    "it: cairn transactions",
                    *stable));
  }
}

/// Empty: the options fit together.
std::string read_conflict(const read_options& options) {
  const bool from_last = options.from == k_from_last;
  if (from_last && !options.where.empty())
    return "--from last and --where exclude each other; leave one of them out";
  if (options.all) {
    return from_last && !options.cursor.empty() ? "--from last and --cursor exclude each other; "
                                                  "leave one of them out"
                                                : "";
  }
  if (options.prefix) return "--prefix requires --all";
  if (!options.cursor.empty()) return "--cursor requires --all or --topic";
  if (from_last) return "--from last needs --all. For the last record of one stream: --from -1";
  return options.follow
             ? "-f needs --all. To follow one stream: cairn tail -f --stream " + options.stream
             : "";
}

// Habits from other query languages give conditions that are valid, but match nothing.
std::string_view slip_in(std::string_view condition) {
  const std::string_view field = condition.substr(0, condition.find('='));
  const std::string_view text = condition.substr(field.size() + 1);
  if (text.starts_with('=')) return "the second '=' is part of the text";
  if (field.ends_with(' ') || text.starts_with(' ')) return "spaces around '=' are compared too";
  if (text.starts_with('"') || text.starts_with('\'')) return "the quotes are part of the text";
  if (text.ends_with('*')) return "'*' is no wildcard; use ^= for a prefix";
  if (field.find('[') != std::string_view::npos) return "a path cannot look into arrays";
  if (field.ends_with("!^") || field.ends_with("^!") || field.ends_with('*') ||
      field.ends_with('$'))
    return "the only operators are =, != and ^=";
  if (text.find(" AND ") != std::string_view::npos ||
      text.find("&value.") != std::string_view::npos)
    return "this is one condition; repeat --where for each";
  return {};
}

// Before any request, so that a mistake creates no cursor.
bool check_where(const std::vector<std::string>& where) {
  const auto filter = proto::record_filter::parse(where);
  if (!filter) {
    print_error("--" + filter.error().detail);
    return false;
  }
  for (const std::string& condition : where) {
    if (const std::string_view slip = slip_in(condition); !slip.empty())
      print_error(fmt::format("warning: --where {}: {}", clean_text(condition, 100), slip));
  }
  return true;
}

int run_read(const read_options& options, const global_options& global) {
  if (!check_where(options.where)) return exit_usage;
  if (const std::string conflict = read_conflict(options); !conflict.empty()) {
    print_error(conflict);
    return exit_usage;
  }
  const auto given = parse_start_option(options.from == k_from_last ? "earliest" : options.from,
                                        options.from_time);
  if (!given) {
    print_error(given.error().detail);
    return exit_usage;
  }
  auto client = open_client(global);
  if (!client) return exit_usage;
  if (const std::string topic(topic_of_prefix(options.prefix.value_or("")));
      !topic.empty() && !global.quiet && client->describe(topic).code() == errc::not_found)
    print_error(fmt::format("warning: there is no topic {} yet", topic));
  if (options.all) return read_whole_log(*client, options, *given, global);
  const auto start = start_in_stream(*client, options.stream, *given);
  if (!start) return report_failure(*client, start.error(), global);
  const int code = reading(*client, global, options.format)
                       .run(options.stream, *start, options.limit, options.where);
  if (code == exit_ok && !global.quiet) mention_unseen_records(*client, options.stream);
  return code;
}

int report_tail_failure(const net::log_client& client, const error& why,
                        const tail_options& options, const global_options& global) {
  const int code = report_failure(client, why, global);
  if (options.follow && why.code == errc::not_found && !options.from.starts_with("cursor:")) {
    fmt::print(stderr, "  To follow it before its first append, run: cairn streams create {}\n",
               options.stream);
  }
  return code;
}

int follow(net::log_client& client, const tail_options& options, const net::read_from& start,
           const global_options& global) {
  output out;
  record_printer printer(options.format, out);
  const auto print = [&](const net::stored_record& record) {
    printer.print(record);
    out.flush();
    return true;
  };
  const auto ended = client.follow(options.stream, start, print, options.where);
  return interrupted().load() ? exit_interrupted
                              : report_tail_failure(client, ended.error(), options, global);
}

result<net::read_from> open_cursor(net::log_client& client, const tail_options& options,
                                   const start_option& start) {
  auto place = client.cursor_place(options.stream, options.cursor);
  if (place.code() != errc::not_found) return place;
  place = offset_in_stream(client, options.stream, start);
  if (!place) return place;
  if (auto good = client.set_cursor(options.stream, options.cursor, *place->offset); !good)
    return good.error();
  return place;
}

// The move is conditional on the cursor's previous offset, which detects a second reader. Printing
// may have taken long, so it also looks whether the stream is still the same.
status move_cursor(net::log_client& client, const tail_options& options, const net::read_from& from,
                   std::uint64_t to) {
  const auto now = client.cursor_place(options.stream, options.cursor);
  if (!now) return now.error();
  if (from.stream_id != 0 && now->stream_id != 0 && now->stream_id != from.stream_id) {
    return error{errc::stream_deleted,
                 fmt::format("stream '{}' was deleted and created again", options.stream)};
  }
  return client.set_cursor(options.stream, options.cursor, to, from.offset);
}

// Prints a page, then moves the cursor, so a crash repeats at most one page.
int tail_cursor(net::log_client& client, const tail_options& options, const start_option& start,
                const global_options& global) {
  const auto opened = open_cursor(client, options, start);
  if (!opened) return report_tail_failure(client, opened.error(), options, global);
  const auto saver = open_saver(client, global);
  if (!saver) return exit_usage;
  output out;
  record_printer printer(options.format, out);
  net::read_call call{.stream = options.stream,
                      .from = *opened,
                      .linearizable = true,
                      .where = options.where,
                      .reports_progress = true};
  std::optional<std::uint64_t> end;
  for (auto left = options.count.value_or(k_no_limit); left > 0;) {
    std::optional<std::uint64_t> next;
    call.limit = std::min(left, k_page_records);
    const auto page = client.read(call, [&](const net::stored_record& record) {
      printer.print(record);
      next = record.offset + 1;
      return true;
    });
    out.flush();
    if (page && page->next.offset > call.from.offset) next = page->next.offset;  // passes a gap
    if (auto moved = next ? move_cursor(*saver, options, call.from, *next) : status(); !moved)
      return report_failure(*saver, moved.error(), global);
    if (interrupted().load()) return exit_interrupted;
    if (!page) return report_failure(client, page.error(), global);
    left -= page->count;
    if (!end) end = page->end_offset;
    if (!options.follow && (!next || (end && next >= end))) break;
    call.from = page->next;
    call.linearizable = false;
    if (options.follow) call.wait = call.where.empty() ? k_long_poll : k_filtered_poll;
  }
  printer.finish();
  return exit_ok;
}

int run_tail(const tail_options& options, const global_options& global) {
  if (!check_where(options.where)) return exit_usage;
  const bool has_start = !options.from.empty() || !options.from_time.empty();
  auto given =
      parse_start_option(options.from.empty() ? "earliest" : options.from, options.from_time);
  if (!given || (options.follow && options.format == print_format::json)) {
    print_error(given ? "--format json cannot be used with -f: use ndjson" : given.error().detail);
    return exit_usage;
  }
  if (options.count && has_start && options.cursor.empty()) {
    print_error(fmt::format("--lines and {} exclude each other, unless you give --cursor",
                            options.from.empty() ? "--from-time" : "--from"));
    return exit_usage;
  }
  auto client = open_client(global);
  if (!client) return exit_usage;
  // A reader that leaves after its N records must not end this before the cursor is saved.
  if (options.follow && (options.cursor.empty() || !options.count)) end_without_reader();
  if (!options.cursor.empty()) return tail_cursor(*client, options, *given, global);
  if (!has_start) given->before_end = options.count.value_or(k_tail_records);
  const auto start = start_in_stream(*client, options.stream, *given);
  if (!start) return report_tail_failure(*client, start.error(), options, global);
  if (!global.quiet) mention_unseen_records(*client, options.stream);
  if (options.follow) return follow(*client, options, *start, global);
  if (!options.where.empty() && !has_start && !global.quiet)
    print_error(fmt::format("searching only the last {}; 'cairn read --where' searches all",
                            count_of(options.count.value_or(k_tail_records), "offset")));
  return reading(*client, global, options.format)
      .run(options.stream, *start, k_no_limit, options.where);
}

void warn_if_in_1970(const std::string& time) {
  constexpr std::uint64_t k_year_ms = 365ULL * 86'400'000;
  if (const std::uint64_t ms = count_from_text(time).value_or(0); ms > 0 && ms < k_year_ms)
    print_error(fmt::format("warning: --from-time {} is in 1970: a number means milliseconds", ms));
}

void add_start(CLI::App& command, std::string& from, std::string& from_time) {
  auto* const place =
      command.add_option("--from", from,
                         "First record: an offset, earliest, latest, -N (N offsets before the "
                         "end), cursor:NAME (the cursor does not move), or a date or time");
  place->capture_default_str();
  command
      .add_option("--from-time", from_time,
                  "First record at or after this time: 2026-11-22, '2026-11-22 21:00', RFC 3339 or "
                  "epoch milliseconds. Without a zone it is UTC")
      ->each(warn_if_in_1970)
      ->excludes(place);
}

void add_where(CLI::App& command, std::vector<std::string>& where) {
  command
      .add_option("--where", where,
                  "Only records with key=TEXT, header.NAME=TEXT or value.PATH=TEXT; also != (is "
                  "not) and ^= (starts with). Repeated conditions are ANDed, but = and ^= on the "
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

}  // namespace

void add_read_command(CLI::App& app, const global_options& global, int& code) {
  auto options = std::make_shared<read_options>();
  auto* command = app.add_subcommand("read", "Print the records of a stream");
  command->add_option("--stream", options->stream, "The stream to read")
      ->envname("CAIRN_STREAM")
      ->capture_default_str();
  add_start(*command, options->from, options->from_time);
  command->add_option("--limit,-n", options->limit, "Maximum number of records")
      ->transform(whole_number(1, std::uint64_t{1} << 62U))
      ->option_text("COUNT [all]");
  command->add_flag("--all", options->all,
                    "Read all streams instead of --stream, in commit order, with "
                    "deletions and trims. --from is then a position, or 'last' for the last record "
                    "of each stream");
  add_text_option(*command, "--prefix", options->prefix,
                  "Only streams that start with this. Default: the prefix of the cursor, if any");
  const auto* const topic = add_topic_option(
      *command, options->prefix, "Read all partitions of this Kafka topic; implies --all");
  command
      ->add_option("--cursor", options->cursor,
                   "Start at this cursor on the whole log, and move it past the printed records, "
                   "as 'cairn tail --cursor' does for one stream")
      ->option_text("NAME");
  command->add_flag("--follow,-f", options->follow, "Wait for new records; needs --all");
  add_where(*command, options->where);
  add_format(*command, options->format);
  command->footer(
      "Examples:\n"
      "  cairn read --from 41 --limit 1\n"
      "  cairn read --from -10\n"
      "  cairn read --stream orders --where value.customer.country=DE\n"
      "  cairn read --from-time 2026-11-22T21:00:00Z --format raw > values.ndjson\n"
      "  cairn read --all --prefix orders/ -f\n"
      "  cairn read --all --prefix orders/ --cursor totals\n"
      "  cairn read --all --prefix devices/ --from last -f\n"
      "  cairn read --topic orders\n"
      "  cairn read | jq .value.MESSAGE\n");
  command->callback([options, topic, &global, &code] {
    options->all = options->all || topic->count() > 0;
    code = run_read(*options, global);
  });
}

void add_tail_command(CLI::App& app, const global_options& global, int& code) {
  auto options = std::make_shared<tail_options>();
  auto* command =
      app.add_subcommand("tail", "Print the latest records of a stream, and follow it with -f");
  command->add_option("--stream", options->stream, "The stream to read")
      ->envname("CAIRN_STREAM")
      ->capture_default_str();
  command->add_flag("--follow,-f", options->follow, "Wait for new records and print them");
  command
      ->add_option(
          "--lines,-n", options->count,
          "Start this many offsets before the end. With --cursor: print this many records at "
          "most, and move the cursor past them; with -f, wait for that many")
      ->transform(whole_number(0, std::uint64_t{1} << 62U))
      ->option_text(fmt::format("COUNT [{}]", k_tail_records));
  add_start(*command, options->from, options->from_time);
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
      "  cairn tail -f --where header.type=paid\n"
      "  cairn tail -f --stream orders --cursor billing >> orders.ndjson\n"
      "  cairn tail --stream jobs --cursor worker -n 1\n"
      "  cairn tail -f --retry 60 --from latest --format raw\n");
  command->callback([options, &global, &code] { code = run_tail(*options, global); });
}

}  // namespace cairn::cli
