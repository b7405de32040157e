#include "apps/cairn/append/append_advice.hpp"
#include "apps/cairn/append/append_session.hpp"
#include "apps/cairn/append/append_target.hpp"
#include "apps/cairn/append/first_release_options.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/session/error_causes.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/progress_bar.hpp"
#include "apps/session/stream_choice.hpp"
#include "apps/session/visible_text.hpp"
#include "net/records/record_format.hpp"
#include "net/text/scan.hpp"
#include "proto/command.hpp"
#include "storage/base/amount.hpp"
#include "storage/base/topic.hpp"

#include <cctype>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <sys/stat.h>
#include <tuple>
#include <unistd.h>

namespace cairn::cli {

namespace {

constexpr std::uint64_t k_batch_records = 10'000;
constexpr std::string_view k_key_advice = "Add --key-field FIELD or --record-key KEY";
constexpr const char* k_csv_group = "CSV";

struct append_options : append_settings {
  std::optional<std::string> named_stream;
  std::optional<std::string> topic_prefix;
  std::string file_advice;  // for when `file` cannot be read
  std::string file = "-";
  line_format format = line_format::json;
  string_kind strings = string_kind::unknown;
  csv_options csv;
  record_labels labels;
  std::optional<std::uint64_t> batch_records;
  std::uint64_t batch_bytes = k_mib_bytes;
  std::uint64_t from_line = 1;
  bool atomic = false;
  bool keeps_partitions = false;
};

class input_file {
public:
  explicit input_file(const std::string& name)
      : descriptor_(name == "-" ? STDIN_FILENO : ::open(name.c_str(), O_RDONLY | O_CLOEXEC)) {}
  ~input_file() {
    if (descriptor_ > STDIN_FILENO) ::close(descriptor_);
  }
  input_file(const input_file&) = delete;
  input_file& operator=(const input_file&) = delete;

  [[nodiscard]] int descriptor() const { return descriptor_; }
  [[nodiscard]] std::optional<std::uint64_t> size_bytes() const {
    struct stat facts {};
    if (::fstat(descriptor_, &facts) != 0 || !S_ISREG(facts.st_mode)) return std::nullopt;
    return static_cast<std::uint64_t>(facts.st_size);
  }
  [[nodiscard]] bool is_directory() const {
    struct stat facts {};
    return ::fstat(descriptor_, &facts) == 0 && S_ISDIR(facts.st_mode);
  }

private:
  int descriptor_;
};

/// "csv" for "Orders.CSV.gz".
std::string extension_of(std::string name) {
  for (char& c : name)
    c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  if (name.ends_with(".gz") || name.ends_with(".zst")) name.erase(name.rfind('.'));
  const std::size_t dot = name.rfind('.');
  return dot == std::string::npos ? "" : name.substr(dot + 1);
}

bool is_named_as_table(const std::string& file) {
  return extension_of(file) == "csv" || extension_of(file) == "tsv";
}

/// True if the file is all JSON, or starts with an object or array. @pre a regular file
bool holds_json(const append_options& options) {
  const input_file input(options.file);
  line_source source(input.descriptor(), {});
  if (!source.skip_lines(options.from_line - 1)) return false;
  for (bool is_first = true;; is_first = false) {
    const auto next = source.next();
    if (!next) return false;
    const std::optional<line_batch>& batch = *next;
    if (!batch) return !is_first;
    if (is_first && batch->body.find_first_of("{[") == 0) return true;
  }
}

void print_summary(const append_options& options, const append_outcome& outcome, double elapsed_s) {
  std::string text = fmt::format("{} records", count_text(outcome.stored_count));
  if (outcome.first_offset && outcome.stored_count > 0) {
    // Other writers may have appended between the batches.
    const bool dense = *outcome.next_offset - *outcome.first_offset == outcome.stored_count;
    text += fmt::format(" ({}) {} offsets {} to {}", bytes_text(outcome.stored_bytes),
                        dense ? "at" : "within", *outcome.first_offset, *outcome.next_offset - 1);
  }
  if (elapsed_s > 0) {
    text += fmt::format(" in {:.1f} s: {} records/s", elapsed_s,
                        count_text(static_cast<std::uint64_t>(
                            static_cast<double>(outcome.stored_count) / elapsed_s)));
  }
  fmt::print(stderr, "stored in {}: {}\n", options.stream, text);
  if (outcome.found_count > 0) {
    fmt::print(stderr, "  {} lines were already stored\n", count_text(outcome.found_count));
  }
}

append_invocation invocation_of(const append_options& options, command_session& session) {
  append_invocation made{{"cairn", "append"}, options.file, options.batch_records, {}};
  const auto add = [&](const char* flag, const std::string& value, const std::string& usual = {}) {
    if (value != usual) made.words.insert(made.words.end(), {flag, value});
  };
  std::ranges::move(connection_words(session.options), std::back_inserter(made.words));
  add(options.topic_prefix ? "--topic" : "--stream", options.stream);
  add("--format", options.format == line_format::records ? "records" : "");
  if (options.strings != string_kind::unknown)
    add("--strings", options.strings == string_kind::text ? "text" : "json");
  add("--format", options.format == line_format::text ? "text" : "");
  add("--format", options.format == line_format::csv ? "csv" : "");
  if (options.format == line_format::json && is_named_as_table(options.file))
    add("--format", "json");
  const char delimiter = options.csv.delimiter;
  if (delimiter != 0) add("--delimiter", delimiter == '\t' ? "tab" : std::string{delimiter});
  add("--header-line", std::to_string(options.csv.header_line), "0");
  add("--encoding", options.csv.encoding ? options.csv.encoding->name() : "");
  if (options.keeps_partitions) made.words.emplace_back("--keep-partitions");
  if (options.csv.has_no_header) made.words.emplace_back("--no-header");
  if (options.csv.renames_columns) made.words.emplace_back("--rename-columns");
  add("--columns", fmt::format("{}", fmt::join(options.csv.columns, ",")));
  if (const auto& key = options.labels.key)
    made.words.insert(made.words.end(),
                      {key->is_field ? "--key-field" : "--record-key", key->text});
  for (const auto& [name, label] : options.labels.headers)
    add(label.is_field ? "--header-field" : "--header", name + '=' + label.text);
  add("--batch-bytes", std::to_string(options.batch_bytes), std::to_string(k_mib_bytes));
  return made;
}

std::string outcome_json(const append_options& options, const append_outcome& outcome,
                         double elapsed_s) {
  std::string log;
  net::append_json_string(log, options.stream);
  return fmt::format(
      "{{\"stream\":{},\"stored\":{},\"already_there\":{},\"unknown\":{},\"first_offset\":{},"
      "\"next_offset\":{},\"next_line\":{},\"seconds\":{:.3f},\"log\":{}}}\n",
      log, outcome.stored_count, outcome.found_count, outcome.unknown_count,
      outcome.first_offset ? std::to_string(*outcome.first_offset) : "null",
      outcome.next_offset ? std::to_string(*outcome.next_offset) : "null", outcome.next_line,
      elapsed_s, log);
}

line_source_options source_options_of(const append_options& options, bool is_file) {
  line_source_options made;
  made.name = options.file == "-" ? "standard input" : options.file;
  made.format = options.format;
  made.strings = options.strings;
  made.partitions = options.topic_prefix ? options.topic.partitions : 0;
  made.keeps_partitions = options.keeps_partitions;
  made.csv = options.csv;
  made.csv.is_named_tsv = extension_of(options.file) == "tsv";
  made.labels = options.labels;
  made.batch_lines_max = options.batch_records.value_or(k_batch_records);
  made.batch_bytes_max = options.batch_bytes;
  made.full_batches = options.has_identity() || options.atomic;
  // A repeated run must produce the same batches, and input from a pipe may pause at any time. So
  // each line becomes a batch, to be sent when it arrives.
  if (!options.producer.empty() && !is_file && !options.batch_records) made.batch_lines_max = 1;
  // Partition 0 is a part of every append.
  if (options.topic.partitions > proto::k_parts_max)
    made.batch_lines_max = std::min<std::uint64_t>(made.batch_lines_max, proto::k_parts_max - 1);
  if (!options.idempotency_key.empty() || options.atomic) {
    made.batch_lines_max = k_append_lines_max;
    made.batch_bytes_max = k_append_bytes_max;
  }
  return made;
}

/// The body for POST /v1/append, from all lines.
result<std::string> atomic_body(line_source& source) {
  auto batch = source.next();
  if (!batch) return batch.error();
  if (!*batch) return error{errc::invalid_argument, "the input is empty"};
  const auto more = source.next();
  if (!more) return more.error();
  if (*more) return error{errc::too_large, "the input does not fit in one append (16 MB)"};
  std::string& lines = (*batch)->body;
  if (lines.ends_with('\n')) lines.pop_back();
  std::ranges::replace(lines, '\n', ',');
  return R"({"appends":[)" + lines + "]}";
}

status append_atomically(line_source& source, const append_options& options,
                         command_session& session) {
  const auto body = atomic_body(source);
  if (!body) return session.fail(body.error().detail, exit_code_of({}));
  if (auto connected = session.connect(); !connected) return connected;
  const auto receipts = session.client().append_many_json(*body, options.idempotency_key);
  if (!receipts) return with_key_advice(receipts.error(), R"(Give each a "key")");
  for (const net::receipt& one : *receipts) {
    const auto line =
        fmt::format("{{\"offset\":{},\"count\":{},\"replayed\":{},\"stream_id\":{}}}\n", one.offset,
                    one.count, one.replayed, one.stream_id);
    session.tell(line, line);
  }
  return {};
}

status run_append(const append_options& options, command_session& session) {
  const input_file input(options.file);
  if (input.descriptor() < 0 || input.is_directory()) {
    return session.fail(fmt::format(
        "{}: {}{}", options.file, input.descriptor() < 0 ? std::strerror(errno) : "is a directory",
        options.file_advice));
  }
  const auto total_bytes = input.size_bytes();
  // No progress bar while the user types the input.
  progress_bar bar(!session.options.quiet && ::isatty(input.descriptor()) != 1);
  auto source_options = source_options_of(options, total_bytes.has_value());
  source_options.warn = [&](const std::string& warning) {
    bar.clear();
    print_warning("{}", warning);
  };
  line_source source(input.descriptor(), std::move(source_options));
  if (auto good = source.skip_lines(options.from_line - 1); !good)
    return session.fail(good.error().detail);
  if (options.atomic) return append_atomically(source, options, session);
  progress shown;
  auto patient = client_options_of(session.options);
  // After a signal we still wait for the answer to the current batch.
  patient.interrupted = nullptr;
  patient.on_retry = [&](const error& why) {
    shown.waits_for = why.detail;
    bar.update(shown);
    return !interrupted().load();
  };
  if (auto connected = session.connect(std::move(patient)); !connected) return connected;
  auto outcome =
      append_session(session.client(), source, options)
          .run([&](const append_outcome& now, std::string waits_for) {
            shown = {now.stored_count + now.found_count, now.stored_bytes + now.found_bytes,
                     source.is_converted() ? std::nullopt : total_bytes, std::move(waits_for)};
            bar.update(shown);
          });
  if (outcome.has_partitions) outcome.first_offset = outcome.next_offset = std::nullopt;
  const auto elapsed_s = bar.elapsed_s();
  bar.clear();
  if (outcome.failure) {
    if (outcome.code != exit_unknown && outcome.code == exit_code_of(session.client().failure())) {
      std::ignore = session.report(with_key_advice(*outcome.failure, k_key_advice));
    } else {
      print_error(outcome.failure->detail);
    }
  }
  const bool anything = outcome.stored_count + outcome.found_count + outcome.unknown_count > 0;
  if (outcome.failure ? anything : !session.options.quiet)
    print_summary(options, outcome, elapsed_s);
  if (outcome.failure) {
    auto command = invocation_of(options, session);
    if (total_bytes) command.own_producer = session.client().producer_id();
    print_visibly(stderr, append_advice(command, options, outcome));
  }
  if (!outcome.failure && !session.options.quiet && source.is_one_array())
    print_error(fmt::format("note: the array is stored as one record{}", k_split_array_advice));
  if (!outcome.failure && !session.options.quiet && source.is_printed())
    print_error(
        "note: each line is stored as a value; to load what 'cairn read' printed, with keys and "
        "headers, use --format records");
  session.print(outcome_json(options, outcome, elapsed_s), "");
  return session.end_with(outcome.code);
}

/// Without --format, the file's name decides. But JSON stays JSON under any name.
void settle_format(const CLI::App& command, append_options& options) {
  const auto for_csv = command.get_options(
      [](const CLI::Option* one) { return one->get_group() == k_csv_group && one->count() > 0; });
  std::error_code ignored;
  if (command.count("--format") == 0 && !options.atomic && is_named_as_table(options.file) &&
      std::filesystem::is_regular_file(options.file, ignored)) {
    if (for_csv.empty() && holds_json(options)) {
      print_error(
          fmt::format("note: {} is valid JSON, and is stored as such; for a table use --format csv",
                      options.file));
    } else {
      options.format = line_format::csv;
    }
  }
  if (!for_csv.empty() && options.format != line_format::csv)
    throw CLI::ValidationError(for_csv.front()->get_name(), "needs --format csv");
  if (options.strings != string_kind::unknown && options.format != line_format::records &&
      options.format != line_format::text)
    throw CLI::ValidationError("--strings", "needs --format records or --format text");
  if (options.keeps_partitions && options.format != line_format::records)
    throw CLI::ValidationError("--keep-partitions", "needs --format records");
  if (options.format == line_format::records && (!options.labels.empty() || options.skip_stored))
    throw CLI::ValidationError(
        "--format records",
        "the input has the keys and headers; leave out the options that set them");
}

status settle_target(const CLI::App& command, append_options& options, command_session& session) {
  if (options.atomic && names_stream(command))
    print_warning("--stream is ignored: with --atomic each line names its stream");
  if (options.atomic) return {};
  if (options.topic_prefix) {
    options.stream = topic_of_prefix(*options.topic_prefix);
    if (options.format == line_format::text && options.strings == string_kind::unknown) {
      print_warning(
          "lines are stored as JSON strings, so Kafka consumers get them in quotes. "
          "For plain text, use --strings text");
    }
    return find_topic_layout(options, session);
  }
  options.stream = options.named_stream.value_or(options.stream);
  if (!names_stream(command)) options.file_advice = stream_advice(options.file);
  if (options.labels.key || options.format == line_format::records)
    warn_of_partitions(options.stream, session);
  return {};
}

std::string check_utf8(const std::string& word) {
  return net::is_utf8(word) ? "" : "expected UTF-8";
}

void add_label_options(CLI::App& command, record_labels& labels) {
  const auto add_key = [&](const char* flag, bool is_field, const char* help) {
    const auto take = [&labels, is_field](const std::string& word) {
      labels.key = {word, is_field};
    };
    return command.add_option_function<std::string>(flag, take, help)
        ->check(check_utf8)
        ->excludes("--atomic");
  };
  add_key("--record-key", false, "Give every record this key")->option_text("KEY");
  add_key("--key-field", true,
          "Take each record's key from this field or column, or a path such as after.id")
      ->option_text("FIELD")
      ->excludes("--record-key");
  const auto add_header = [&](const char* flag, bool is_field, const char* help) {
    const auto take = [&labels, flag, is_field](const std::vector<std::string>& words) {
      for (const std::string& word : words) {
        const std::size_t end = word.find_first_of("=:");
        const bool has_value = end != std::string::npos;
        if (word.empty() || end == 0 || !(has_value || is_field))
          throw CLI::ValidationError(flag, fmt::format("'{}': expected NAME=VALUE", word));
        std::string_view value = std::string_view(word).substr(has_value ? end + 1 : 0);
        if (has_value && word[end] == ':') value = without_spaces(value);  // as for curl
        labels.headers.emplace_back(word.substr(0, end),
                                    record_label{std::string(value), is_field});
      }
    };
    return command.add_option_function<std::vector<std::string>>(flag, take, help)
        ->allow_extra_args(false)
        ->check(check_utf8)
        ->excludes("--atomic");
  };
  add_header("--header", false, "Give every record this header, such as a due time. Repeatable")
      ->option_text("NAME=VALUE");
  add_header("--header-field", true,
             "Take a header from this field or column, unless it is null or empty. Repeatable")
      ->option_text("NAME[=FIELD]");
}

void add_csv_options(CLI::App& command, append_options& options) {
  const auto set_delimiter = [&options](const std::string& word) {
    const bool is_tab = word == "tab" || word == "\\t";
    if (!is_tab && (word.size() != 1 || word.find_first_of("\"\r\n") == 0))
      throw CLI::ValidationError("--delimiter", "expected one character such as ';', or tab");
    options.csv.delimiter = is_tab ? '\t' : word.front();
  };
  const auto set_encoding = [&options](const std::string& name) {
    if (name == "utf-8" || name == "UTF-8") return;
    options.csv.encoding = text_encoding::named(name);
    if (!options.csv.encoding)
      throw CLI::ValidationError("--encoding",
                                 "expected an encoding that extends ASCII, such as windows-1250; "
                                 "'iconv -l' lists the names. UTF-16 needs no option");
  };
  command
      .add_option_function<std::string>(
          "--delimiter", set_delimiter,
          "The character between fields, or tab. By default the header shows it")
      ->group(k_csv_group)
      ->option_text("CHAR");
  command
      .add_option("--header-line", options.csv.header_line,
                  "The line with the names. The lines above it are skipped")
      ->transform(whole_number(1, 100'000))
      ->group(k_csv_group)
      ->option_text("N");
  command
      .add_option_function<std::string>(
          "--encoding", set_encoding,
          "The encoding of a file without a byte order mark, such as windows-1250 or cp932")
      ->group(k_csv_group)
      ->option_text("NAME [utf-8]");
  command
      .add_flag("--no-header", options.csv.has_no_header,
                "The first row has values. The names are column_1, column_2 and so on")
      ->group(k_csv_group)
      ->excludes("--header-line");
  command.add_option("--columns", options.csv.columns, "With --no-header: the names")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(check_utf8)
      ->group(k_csv_group)
      ->needs("--no-header")
      ->option_text("NAME,NAME");
  command
      .add_flag("--rename-columns", options.csv.renames_columns,
                "Add the column's number to a repeated or missing name: price_3, column_4")
      ->group(k_csv_group);
}

void add_identity_options(CLI::App& command, append_options& options) {
  const CLI::Validator name(check_identity, "NAME");
  command
      .add_option("--idempotency-key", options.idempotency_key,
                  "Store the whole input as one append with this key. Repeated runs store it only "
                  "once, while the cluster remembers the key")
      ->check(name)
      ->option_text("KEY")
      ->excludes("--batch-records")
      ->excludes("--batch-bytes");
  auto* producer =
      command
          .add_option(
              "--producer", options.producer,
              "Number the batches as appends of this producer. If you repeat the command with the "
              "same input and options, it continues where it stopped and stores nothing twice. Use "
              "a different id for each concurrent writer. Input from a pipe is sent line by line "
              "unless --batch-records is given")
          ->check(name)
          ->option_text("ID")
          ->excludes("--idempotency-key");
  command
      .add_option("--epoch", options.epoch,
                  "Epoch of the producer. A higher one starts a new input and rejects older epochs")
      ->transform(whole_number(0, (std::uint64_t{1} << 63U) - 1))
      ->capture_default_str()
      ->needs(producer);
}

constexpr const char* k_append_footer =
    "A stream is created if it does not exist.\n"
    "The input may be UTF-8, UTF-16 or UTF-32, and compressed with gzip or zstd.\n"
    "Lines are sent in batches, and each batch is stored completely or not at all. An invalid\n"
    "line stops the command; the lines before it are stored. Nothing is stored twice, even\n"
    "after a lost answer. If a node fails, the command continues with another one, or waits\n"
    "with --retry.\n"
    "With --topic the key chooses the partition, as in Java's producer. Records without a key\n"
    "go to one partition after another, 100 lines at a time.\n\n"
    "Examples:\n"
    "  cairn append events.ndjson.gz\n"
    "  journalctl -f -o json | cairn append -\n"
    "  cairn append --format text notes.txt\n"
    "  cairn append orders.csv\n"
    "  cairn append --stream prices --key-field sku prices.ndjson\n"
    "  cairn append --topic orders --key-field customer.id orders.ndjson\n"
    "  cairn read orders | cairn append --stream copy --format records\n"
    "  cairn append --stream jobs --header due=2027-01-01T09:00:00Z jobs.ndjson\n"
    "  cairn append --producer host-1 events.ndjson    # safe to repeat\n"
    "  echo '{\"order\":17}' | cairn append --idempotency-key order-17 -\n";

}  // namespace

void add_append_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<append_options>();
  auto* command = app.add_subcommand("append", "Append the lines of a file, one record each");
  command->add_option("FILE", options->file, "File to append; - for standard input")
      ->capture_default_str();
  add_stream_choice(*command, options->named_stream, options->topic_prefix,
                    {.verb = "Append to", .takes_prefix = false, .takes_variable = true});
  const std::map<std::string, line_format> formats{{"json", line_format::json},
                                                   {"text", line_format::text},
                                                   {"csv", line_format::csv},
                                                   {"tsv", line_format::csv},
                                                   {"records", line_format::records}};
  command
      ->add_option(
          "--format", options->format,
          "json: each line is a JSON value, stored byte for byte; an indented value is stored on "
          "one line; blank lines are skipped. text: each line is stored as a JSON string, or as "
          "bytes if it is not UTF-8. csv: each row below the header is stored as an object of "
          "strings; the default for *.csv and *.tsv. records: what 'cairn read' printed, with keys "
          "and headers")
      ->transform(choice_of(formats))
      ->option_text("json|text|csv|records [json]");
  const std::map<std::string, string_kind> strings{{"json", string_kind::json},
                                                   {"text", string_kind::text}};
  command
      ->add_option("--strings", options->strings,
                   "With --format text or records: store strings as JSON, or as plain text. "
                   "'cairn read' prints both alike, but Kafka consumers get JSON in quotes")
      ->transform(choice_of(strings))
      ->option_text("json|text [json]");
  command
      ->add_flag("--keep-partitions", options->keeps_partitions,
                 "With --format records: put each record into the partition that it came from")
      ->needs("--topic");
  add_csv_options(*command, *options);
  command->add_option("--batch-records", options->batch_records, "Maximum lines per request")
      ->transform(whole_number(1, 100'000))
      ->option_text(fmt::format("COUNT [{}]", k_batch_records));
  command->add_option("--batch-bytes", options->batch_bytes, "Maximum bytes per request")
      ->transform(whole_number(1, 16'000'000))
      ->transform([](const std::string& word) {  // CLI11 runs this one first
        const auto bytes = bytes_from_text(word);
        return bytes ? std::to_string(*bytes) : word;
      })
      ->capture_default_str();
  command->add_option("--from-line", options->from_line, "Skip the lines before this one")
      ->transform(whole_number(1, std::uint64_t{1} << 62U))
      ->capture_default_str();
  add_identity_options(*command, *options);
  command
      ->add_flag("--atomic", options->atomic,
                 "Append to several streams instead of --stream, all or nothing. Each line is "
                 R"({"stream":"a","records":[{"value":1}]}, optionally with "expected_offset" )"
                 R"(and "expected_stream_id". Prints a receipt for each line)")
      ->option_text(" ")  // the list of what it excludes is too wide for the help
      ->excludes("--producer", "--format", "--batch-records", "--batch-bytes", "--topic");
  add_label_options(*command, options->labels);
  add_output_option(*command, session, "text");
  add_first_release_append_options(*command, *options);
  command->footer(k_append_footer);
  command->callback(session.callback([command, options, &session] {
    settle_format(*command, *options);
    const status settled = settle_target(*command, *options, session);
    return settled ? run_append(*options, session) : settled;
  }));
}

}  // namespace cairn::cli
