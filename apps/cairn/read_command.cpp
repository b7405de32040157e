// cairn read and cairn tail.
#include "apps/cairn/choice.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/cairn/numbers.hpp"
#include "apps/cairn/progress_bar.hpp"
#include "apps/cairn/record_printer.hpp"
#include "net/text/scan.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

constexpr std::uint64_t k_page_records = 10'000;
constexpr std::uint64_t k_tail_records = 10;
constexpr std::chrono::seconds k_long_poll{10};
constexpr std::uint64_t k_no_limit = ~std::uint64_t{0};

struct read_options {
  std::string stream = "default";
  std::string from = "earliest";
  std::string from_time;
  bool all = false;
  std::string prefix;
  bool follow = false;
  std::uint64_t limit = k_no_limit;
  print_format format = print_format::ndjson;
};

struct tail_options {
  std::string stream = "default";
  std::string from;
  std::optional<std::uint64_t> count;
  std::string cursor;
  bool follow = false;
  print_format format = print_format::ndjson;
};

std::optional<net::read_from> parse_from(std::string_view from, std::string_view time) {
  net::read_from start;
  if (!time.empty()) {
    start.time = std::string(time);
  } else if (from == "latest") {
    start.latest = true;
  } else if (from != "earliest") {
    start.offset = net::parse_exact_u64(from);
    if (!start.offset) return std::nullopt;
  }
  return start;
}

// Reads page by page up to the current end of the stream. The first page is a linearizable read, to
// include every acknowledged record. Without a leader it reads what the node has, with a warning.
class reading {
public:
  reading(net::log_client& client, const global_options& global, print_format format)
      : client_(client),
        global_(global),
        printer_(format, out_),
        bar_(!global.quiet && ::isatty(STDOUT_FILENO) != 1) {}

  int run(const std::string& stream, net::read_from start, std::uint64_t limit) {
    std::optional<std::uint64_t> end;
    while (count_ < limit && !(end && start.offset && *start.offset >= *end && count_ > 0)) {
      net::read_call call;
      call.stream = stream;
      call.from = start;
      call.limit = std::min(limit - count_, k_page_records);
      call.linearizable = !end && !without_leader_;
      const auto page = client_.read(call, [&](const net::stored_record& record) {
        start = {record.offset + 1};
        printer_.print(record);
        bar_.update({++count_, bytes_ += record.json.size(), std::nullopt});
        return true;
      });
      if (!page && !goes_on(page.error())) return failed(page.error());
      if (page && !end) end = page->end_offset;
      if (page && page->count == 0) break;
    }
    bar_.clear();
    printer_.finish();
    return exit_ok;
  }

private:
  bool goes_on(const error& why) {
    const auto& refused = client_.failure().refused;
    const bool no_leader = refused && (refused->status == 503 || refused->status == 504);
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

int read_whole_log(net::log_client& client, const read_options& options,
                   const net::read_from& start, const global_options& global) {
  output out;
  record_printer printer(options.format, out);
  if (options.follow) end_without_reader();
  net::read_call call{.from = start, .linearizable = true};
  std::optional<std::uint64_t> end;
  for (auto left = options.limit; left > 0 && (options.follow || !end || call.from.offset < end);) {
    call.limit = std::min(left, k_page_records);
    const auto page = client.read_log(options.prefix, call, [&](const net::stored_record& record) {
      printer.print(record);
      return true;
    });
    out.flush();
    if (!page) return report_failure(client, page.error(), global);
    left -= std::min(left, page->count);
    if (!end) end = page->end_position;
    call = {.from = {page->next_position}, .wait = k_long_poll};
  }
  printer.finish();
  return exit_ok;
}

int run_read(const read_options& options, const global_options& global) {
  if (options.follow && !options.all) {
    print_error(fmt::format("-f needs --all. To follow one stream: cairn tail -f --stream {}",
                            options.stream));
    return exit_usage;
  }
  if (options.from.starts_with("cursor:")) {
    print_error(
        fmt::format("--from {}: to read from a cursor and advance it, use cairn tail --cursor NAME",
                    options.from));
    return exit_usage;
  }
  const auto start = parse_from(options.from, options.from_time);
  if (!start) {
    print_error(fmt::format("--from {}: expected {}, 'earliest' or 'latest'", options.from,
                            options.all ? "a position" : "an offset"));
    return exit_usage;
  }
  auto client = open_client(global);
  if (!client) return exit_usage;
  if (options.all) return read_whole_log(*client, options, *start, global);
  return reading(*client, global, options.format).run(options.stream, *start, options.limit);
}

int report_tail_failure(const net::log_client& client, const error& why,
                        const tail_options& options, const global_options& global) {
  const int code = report_failure(client, why, global);
  if (options.follow && why.code == errc::not_found) {
    fmt::print(stderr, "  To follow it before its first append, run: cairn streams create {}\n",
               options.stream);
  }
  return code;
}

int follow(net::log_client& client, const tail_options& options, const net::read_from& start,
           const global_options& global) {
  output out;
  record_printer printer(options.format, out);
  const auto ended = client.follow(options.stream, start, [&](const net::stored_record& record) {
    printer.print(record);
    out.flush();
    return true;
  });
  return interrupted().load() ? exit_interrupted
                              : report_tail_failure(client, ended.error(), options, global);
}

// The offset of the first record, by --from or --lines.
result<std::uint64_t> first_offset(net::log_client& client, const tail_options& options,
                                   const net::read_from& start) {
  if (start.offset) return *start.offset;
  const auto stream = client.describe(options.stream);
  if (!stream) return stream.error();
  const auto count =
      start.latest ? 0
                   : options.count.value_or(options.cursor.empty() ? k_tail_records : k_no_limit);
  return stream->next_offset - std::min(count, stream->next_offset - stream->lowest_offset);
}

result<std::uint64_t> open_cursor(net::log_client& client, const tail_options& options,
                                  const net::read_from& start) {
  auto offset = client.cursor(options.stream, options.cursor);
  if (offset.code() != errc::not_found) return offset;
  offset = first_offset(client, options, start);
  if (!offset) return offset;
  if (auto good = client.set_cursor(options.stream, options.cursor, *offset); !good)
    return good.error();
  return offset;
}

// Prints a page, then moves the cursor, so a crash repeats at most one page and skips nothing. Each
// move is conditional on the cursor's previous offset. This detects a second reader of the cursor,
// and a stream that was deleted and created again.
int tail_cursor(net::log_client& client, const tail_options& options, const net::read_from& start,
                const global_options& global) {
  const auto opened = open_cursor(client, options, start);
  if (!opened) return report_tail_failure(client, opened.error(), options, global);
  // This client ignores signals, so that the cursor is saved after Ctrl-C.
  auto patient = client_options_of(global);
  patient.cluster_id = client.cluster_id();
  patient.interrupted = nullptr;
  patient.on_retry = [](const error&) { return !interrupted().load(); };
  const auto saver = open_client(std::move(patient));
  if (!saver) return exit_usage;
  output out;
  record_printer printer(options.format, out);
  std::optional<std::uint64_t> end;
  for (auto next = *opened; options.follow || !end || next < *end;) {
    const auto saved = next;
    net::read_call call{.stream = options.stream, .from = {next}, .linearizable = !end};
    if (options.follow) call.wait = k_long_poll;
    const auto page = client.read(call, [&](const net::stored_record& record) {
      printer.print(record);
      next = record.offset + 1;
      return true;
    });
    out.flush();
    if (next != saved) {
      const auto moved = saver->set_cursor(options.stream, options.cursor, next, saved);
      if (!moved) return report_failure(*saver, moved.error(), global);
    }
    if (interrupted().load()) return exit_interrupted;
    if (!page) return report_failure(client, page.error(), global);
    if (!end) end = page->end_offset;
    if (page->count == 0 && !options.follow) break;
  }
  printer.finish();
  return exit_ok;
}

int run_tail(const tail_options& options, const global_options& global) {
  auto start = parse_from(options.from.empty() ? "earliest" : options.from, "");
  if (!start || (options.follow && options.format == print_format::json)) {
    print_error(
        start ? "--format json cannot be used with -f: use ndjson"
              : fmt::format("--from {}: expected an offset, 'earliest' or 'latest'", options.from));
    return exit_usage;
  }
  auto client = open_client(global);
  if (!client) return exit_usage;
  if (options.follow) end_without_reader();
  if (!options.cursor.empty()) return tail_cursor(*client, options, *start, global);
  if (options.from.empty()) {
    const auto first = first_offset(*client, options, *start);
    if (!first) return report_tail_failure(*client, first.error(), options, global);
    start->offset = *first;
  }
  if (options.follow) return follow(*client, options, *start, global);
  return reading(*client, global, options.format).run(options.stream, *start, k_no_limit);
}

void add_format(CLI::App& command, print_format& format) {
  command
      .add_option("--format", format,
                  "ndjson: one record object per line. json: an array. raw: only the values, as "
                  "stored. text: as raw, but JSON strings are decoded")
      ->transform(choice_of(print_formats()))
      ->option_text("ndjson|json|raw|text [ndjson]");
}

}  // namespace

void add_read_command(CLI::App& app, const global_options& global, int& code) {
  auto options = std::make_shared<read_options>();
  auto* command = app.add_subcommand("read", "Print the records of a stream");
  command->add_option("--stream", options->stream, "The stream to read")
      ->envname("CAIRN_STREAM")
      ->capture_default_str();
  auto* from = command->add_option("--from", options->from,
                                   "First record: an offset, 'earliest' or 'latest'");
  from->capture_default_str();
  command
      ->add_option("--from-time", options->from_time,
                   "First record at or after this time: RFC 3339 or epoch milliseconds")
      ->excludes(from);
  command->add_option("--limit,-n", options->limit, "Maximum number of records")
      ->transform(whole_number(1, std::uint64_t{1} << 62U))
      ->option_text("COUNT [all]");
  auto* all = command->add_flag("--all", options->all,
                                "Read all streams instead of --stream, in commit order, with "
                                "deletions and trims. --from is then a position");
  command->add_option("--prefix", options->prefix, "Only streams that start with this")->needs(all);
  command->add_flag("--follow,-f", options->follow, "Wait for new records; needs --all");
  add_format(*command, options->format);
  command->footer(
      "Examples:\n"
      "  cairn read --from 41 --limit 1\n"
      "  cairn read --from-time 2026-11-22T21:00:00Z --format raw > values.ndjson\n"
      "  cairn read --all --prefix orders/ -f\n"
      "  cairn read | jq .value.MESSAGE\n");
  command->callback([options, &global, &code] { code = run_read(*options, global); });
}

void add_tail_command(CLI::App& app, const global_options& global, int& code) {
  auto options = std::make_shared<tail_options>();
  auto* command =
      app.add_subcommand("tail", "Print the latest records of a stream, and follow it with -f");
  command->add_option("--stream", options->stream, "The stream to read")
      ->envname("CAIRN_STREAM")
      ->capture_default_str();
  command->add_flag("--follow,-f", options->follow, "Wait for new records and print them");
  auto* count =
      command->add_option("--lines,-n", options->count, "Number of records to start with");
  count->transform(whole_number(0, std::uint64_t{1} << 62U))
      ->option_text(fmt::format("COUNT [{}]", k_tail_records));
  command->add_option("--from", options->from, "First record: an offset, 'earliest' or 'latest'")
      ->excludes(count);
  command
      ->add_option("--cursor", options->cursor,
                   "Start at this cursor and advance it while printing. The cluster stores "
                   "the cursor. After a crash records may repeat, but none is skipped. A new "
                   "cursor starts at the earliest record, unless you give --from or --lines")
      ->option_text("NAME");
  add_format(*command, options->format);
  command->footer(
      "With -f and --retry SECONDS the command reconnects after a failure and continues where it\n"
      "was.\n\n"
      "Examples:\n"
      "  cairn tail -f\n"
      "  cairn tail -f --stream orders --cursor billing >> orders.ndjson\n"
      "  cairn tail -f --retry 60 --from latest --format raw\n");
  command->callback([options, &global, &code] { code = run_tail(*options, global); });
}

}  // namespace cairn::cli
