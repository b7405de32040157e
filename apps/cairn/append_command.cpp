#include "apps/cairn/append_advice.hpp"
#include "apps/cairn/append_session.hpp"
#include "apps/cairn/choice.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/cairn/first_release_commands.hpp"
#include "apps/cairn/numbers.hpp"
#include "apps/cairn/progress_bar.hpp"
#include "apps/cairn/visible_text.hpp"
#include "net/records/record_format.hpp"

#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

constexpr std::uint64_t k_batch_records = 10'000;

struct append_options : append_settings {
  std::string file = "-";
  line_format format = line_format::json;
  csv_options csv;
  std::optional<std::uint64_t> batch_records;
  std::uint64_t batch_bytes = k_mib_bytes;
  std::uint64_t from_line = 1;
  bool json_output = false;
  bool atomic = false;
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

append_invocation invocation_of(const append_options& options, const global_options& global) {
  append_invocation made{{"cairn", "append"}, options.file, options.batch_records, {}};
  const auto add = [&](const char* flag, const std::string& value, const std::string& usual = {}) {
    if (value != usual) made.words.insert(made.words.end(), {flag, value});
  };
  add("--server", global.servers, global_options().servers);
  add("--ca", global.credentials.ca_file);
  add("--cert", global.credentials.cert_file);
  add("--key", global.credentials.key_file);
  add("--token-file", global.credentials.token_file);
  add("--stream", options.stream);
  add("--format", options.format == line_format::text ? "text" : "");
  add("--format", options.format == line_format::csv ? "csv" : "");
  const char delimiter = options.csv.delimiter;
  if (delimiter != 0) add("--delimiter", delimiter == '\t' ? "tab" : std::string{delimiter});
  add("--header-line", std::to_string(options.csv.header_line), "0");
  add("--encoding", options.csv.is_windows_1252 ? "windows-1252" : "");
  add("--batch-bytes", std::to_string(options.batch_bytes), std::to_string(k_mib_bytes));
  return made;
}

void print_json(const append_options& options, const append_outcome& outcome, double elapsed_s) {
  std::string log;
  net::append_json_string(log, options.stream);
  fmt::print(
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
  made.csv = options.csv;
  made.batch_lines_max = options.batch_records.value_or(k_batch_records);
  made.batch_bytes_max = options.batch_bytes;
  made.full_batches = options.has_identity() || options.atomic;
  // A repeated run must produce the same batches, and input from a pipe may pause at any time. So
  // each line becomes a batch, to be sent when it arrives.
  if (!options.producer.empty() && !is_file && !options.batch_records) made.batch_lines_max = 1;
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

int append_atomically(line_source& source, const append_options& options,
                      const global_options& global) {
  const auto body = atomic_body(source);
  if (!body) {
    print_error(body.error().detail);
    return exit_code_of({});
  }
  const auto client = open_client(global);
  if (!client) return exit_usage;
  const auto receipts = client->append_many_json(*body, options.idempotency_key);
  if (!receipts) return report_failure(*client, receipts.error(), global);
  if (global.quiet && !options.json_output) return exit_ok;
  for (const net::receipt& one : *receipts)
    fmt::print("{{\"offset\":{},\"count\":{},\"replayed\":{}}}\n", one.offset, one.count,
               one.replayed);
  return exit_ok;
}

int run_append(const append_options& options, const global_options& global) {
  const input_file input(options.file);
  if (input.descriptor() < 0 || input.is_directory()) {
    print_error(fmt::format("{}: {}", options.file,
                            input.descriptor() < 0 ? std::strerror(errno) : "is a directory"));
    return exit_failed;
  }
  const auto total_bytes = input.size_bytes();
  // No progress bar while the user types the input.
  progress_bar bar(!global.quiet && ::isatty(input.descriptor()) != 1);
  auto source_options = source_options_of(options, total_bytes.has_value());
  source_options.warn = [&](const std::string& warning) {
    bar.clear();
    print_error("warning: " + warning);
  };
  line_source source(input.descriptor(), std::move(source_options));
  if (auto good = source.skip_lines(options.from_line - 1); !good) {
    print_error(good.error().detail);
    return exit_failed;
  }
  if (options.atomic) return append_atomically(source, options, global);
  progress shown;
  auto patient = client_options_of(global);
  // After a signal we still wait for the answer to the current batch.
  patient.interrupted = nullptr;
  patient.on_retry = [&](const error& why) {
    shown.waits_for = why.detail;
    bar.update(shown);
    return !interrupted().load();
  };
  const auto client = open_client(std::move(patient));
  if (!client) return exit_usage;
  const auto outcome =
      append_session(*client, source, options)
          .run([&](const append_outcome& now, std::string waits_for) {
            shown = {now.stored_count + now.found_count, now.stored_bytes + now.found_bytes,
                     source.is_converted() ? std::nullopt : total_bytes, std::move(waits_for)};
            bar.update(shown);
          });
  const auto elapsed_s = bar.elapsed_s();
  bar.clear();
  if (outcome.failure) {
    if (outcome.code != exit_unknown && outcome.code == exit_code_of(client->failure())) {
      report_failure(*client, *outcome.failure, global);
    } else {
      print_error(outcome.failure->detail);
    }
  }
  const bool anything = outcome.stored_count + outcome.found_count + outcome.unknown_count > 0;
  if (outcome.failure ? anything : !global.quiet) print_summary(options, outcome, elapsed_s);
  if (outcome.failure) {
    auto command = invocation_of(options, global);
    if (total_bytes) command.own_producer = client->producer_id();
    print_visibly(stderr, append_advice(command, options, outcome));
  }
  if (!outcome.failure && !global.quiet && source.is_one_array())
    print_error(fmt::format("note: the array is stored as one record{}", k_split_array_advice));
  if (options.json_output) print_json(options, outcome, elapsed_s);
  return outcome.code;
}

void add_csv_options(CLI::App& command, append_options& options) {
  // --format is declared first, and so is already set.
  const auto needs_csv = [&options](const std::string&) -> std::string {
    return options.format == line_format::csv ? "" : "needs --format csv";
  };
  const auto set_delimiter = [&options](const std::string& word) {
    const bool is_tab = word == "tab" || word == "\\t";
    if (!is_tab && (word.size() != 1 || word.find_first_of("\"\r\n") == 0))
      throw CLI::ValidationError("--delimiter", "expected one character such as ';', or tab");
    options.csv.delimiter = is_tab ? '\t' : word.front();
  };
  command
      .add_option_function<std::string>(
          "--delimiter", set_delimiter,
          "CSV: the character between fields, or tab. By default the header shows it")
      ->check(needs_csv)
      ->option_text("CHAR");
  command
      .add_option("--header-line", options.csv.header_line,
                  "CSV: the line with the names. The lines above it are skipped")
      ->transform(whole_number(1, 100'000))
      ->check(needs_csv)
      ->option_text("N");
  command
      .add_option_function<std::string>(
          "--encoding",
          [&options](const std::string& name) { options.csv.is_windows_1252 = name != "utf-8"; },
          "CSV: the encoding of a file without a byte order mark")
      ->transform(CLI::IsMember({"utf-8", "windows-1252", "cp1252"}, CLI::ignore_case))
      ->check(needs_csv)
      ->option_text("utf-8|windows-1252 [utf-8]");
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

}  // namespace

void add_append_command(CLI::App& app, const global_options& global, int& code) {
  auto options = std::make_shared<append_options>();
  auto* command = app.add_subcommand("append", "Append the lines of a file, one record each");
  command->add_option("FILE", options->file, "File to append; - for standard input")
      ->capture_default_str();
  command
      ->add_option("--stream", options->stream,
                   "The stream to append to; created if it does not exist")
      ->envname("CAIRN_STREAM")
      ->capture_default_str();
  const std::map<std::string, line_format> formats{
      {"json", line_format::json}, {"text", line_format::text}, {"csv", line_format::csv}};
  command
      ->add_option(
          "--format", options->format,
          "json: each line is a JSON value, stored byte for byte; an indented value is stored on "
          "one line; blank lines are skipped. text: each line is stored as a JSON string, or as "
          "bytes if it is not UTF-8. csv: each row below the header is stored as an object of "
          "strings")
      ->transform(choice_of(formats))
      ->option_text("json|text|csv [json]");
  add_csv_options(*command, *options);
  command->add_option("--batch-records", options->batch_records, "Maximum lines per request")
      ->transform(whole_number(1, 100'000))
      ->option_text(fmt::format("COUNT [{}]", k_batch_records));
  command->add_option("--batch-bytes", options->batch_bytes, "Maximum bytes per request")
      ->transform(whole_number(1, 16'000'000))
      ->capture_default_str();
  command->add_option("--from-line", options->from_line, "Skip the lines before this one")
      ->transform(whole_number(1, std::uint64_t{1} << 62U))
      ->capture_default_str();
  add_identity_options(*command, *options);
  command
      ->add_flag("--atomic", options->atomic,
                 "Append to several streams instead of --stream, all or nothing. Each line is "
                 R"({"stream":"a","records":[{"value":1}]}, optionally with "expected_offset". )"
                 "Prints a receipt for each line")
      ->excludes("--producer", "--format", "--batch-records", "--batch-bytes");
  command->add_flag("--json,-j", options->json_output, "Print the result as JSON");
  add_first_release_append_options(*command, *options);
  command->footer(
      "The input may be UTF-8, UTF-16 or UTF-32, and compressed with gzip or zstd.\n"
      "Lines are sent in batches, and each batch is stored completely or not at all. An invalid\n"
      "line stops the command; the lines before it are stored. Nothing is stored twice, even\n"
      "after a lost answer. If a node fails, the command continues with another one, or waits\n"
      "with --retry.\n\n"
      "Examples:\n"
      "  cairn append events.ndjson.gz\n"
      "  journalctl -f -o json | cairn append -\n"
      "  cairn append --format text notes.txt\n"
      "  cairn append --format csv orders.csv\n"
      "  jq -sc '{stream:\"prices\",records:map({key:.sku,value:.})}' prices.ndjson |\n"
      "    cairn append --atomic                         # with keys, for a compacted stream\n"
      "  cairn append --producer host-1 events.ndjson    # safe to repeat\n"
      "  echo '{\"order\":17}' | cairn append --idempotency-key order-17 -\n");
  command->callback([options, &global, &code] { code = run_append(*options, global); });
}

}  // namespace cairn::cli
