// cairn subscriptions.
#include "apps/cairn/commands.hpp"
#include "apps/cairn/consumers/flags.hpp"
#include "apps/cairn/consumers/offset_position.hpp"
#include "apps/cairn/consumers/requeue.hpp"
#include "apps/cairn/consumers/subscription_text.hpp"
#include "apps/cairn/read/read_start.hpp"
#include "apps/session/name_advice.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/stream_choice.hpp"
#include "apps/session/visible_text.hpp"
#include "net/text/header_lines.hpp"
#include "net/text/scan.hpp"
#include "proto/subscriptions.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <cerrno>
#include <fmt/format.h>
#include <fstream>
#include <system_error>
#include <utility>

namespace cairn::cli {

namespace {

struct subscriptions_options {
  std::string name;
  net::subscription_settings settings;
  std::optional<std::uint64_t> from_offset;  ///< becomes `settings.from_position`
  bool is_from_bare_number = false;
  std::string state;
  std::uint64_t limit = UINT64_MAX;
  net::resume_call resume;
};

/// One run of a subcommand. @pre the session is connected
class subscriptions_run {
public:
  subscriptions_run(const subscriptions_options& options, command_session& session)
      : named_(session.client(), options.name), options_(options), session_(session) {}

  status list() {
    const auto all = net::subscription::list(session_.client());
    if (!all) return all.error();
    std::string rows;
    std::string text = subscription_heading();
    for (const auto& one : *all) {
      rows += (rows.empty() ? "" : ",") + one.json;
      text += subscription_line(one);
    }
    session_.print(R"({"subscriptions":[)" + rows + "]}\n", text);
    return {};
  }

  status describe() {
    const auto about = named_.describe();
    if (!about) return about.error();
    session_.print(about->json + "\n", subscription_page(*about));
    return {};
  }

  status create() {
    if (options_.settings.stream.has_value() == options_.settings.prefix.has_value()) {
      return session_.usage(
          "give either --stream or --prefix, or else --topic; --prefix '' selects all streams");
    }
    net::subscription_settings to = options_.settings;
    if (auto resolved = resolve_start(to, to); !resolved) return resolved;
    const auto about = named_.create(to);
    if (about && about->created && to.prefix) warn_of_wide_prefix(session_, *to.prefix);
    if (about && !about->warning.empty() && !session_.options.quiet)
      print_warning("{}", about->warning);
    return changed(about,
                   about && about->created ? "was created." : "already exists with these settings.",
                   true);
  }

  status set() {
    const net::subscription_settings& to = options_.settings;
    if (!to.lease_ms && !to.max_attempts && !to.retry_ms && !to.retry_max_ms && !to.dead_letter &&
        !to.paused && !to.webhook.url && !to.webhook.concurrency && !to.webhook.timeout_ms &&
        !to.webhook.headers && !to.span_gaps) {
      return session_.usage("missing setting: see cairn subscriptions set --help");
    }
    const std::vector<std::string> before =
        to.webhook.headers || to.webhook.url ? header_names() : std::vector<std::string>();
    const auto about = named_.configure(to);
    for (const std::string& name : before) {
      if (about && std::ranges::count(about->settings.webhook.header_names, name) == 0)
        print_error(fmt::format("note: the webhook's header {} was dropped", name));
    }
    return changed(about, "has the new settings.", to.webhook.url.has_value());
  }

  status pause() { return changed(named_.configure({.paused = true}), "is paused.", false); }
  status unpause() { return changed(named_.configure({.paused = false}), "was unpaused.", false); }

  status remove() {
    const auto about = named_.describe();
    if (!about) return about.error();
    const std::string left = about->lag_records ? count_of(*about->lag_records, "unfinished record")
                                                : "its unfinished records";
    const auto question =
        fmt::format("This deletes {}, and forgets its position and {}.", about->name, left);
    if (auto agreed = announce(question); !agreed) return agreed;
    if (const status removed = named_.remove(); !removed) return removed.error();
    session_.tell(options_.name + " was deleted.\n");
    return {};
  }

  // Prints row by row, because there may be 100,000.
  status pending() {
    const auto print_heading = [this] { session_.print(R"({"rows":[)", pending_heading()); };
    std::uint64_t count = 0;
    const status listed = named_.pending(options_.state, [&](const net::pending_row& row) {
      if (count == 0) print_heading();
      session_.print((count == 0 ? "" : ",") + row.json, pending_line(row));
      return ++count < options_.limit;
    });
    if (!listed) return listed.error();
    if (count == 0) print_heading();
    session_.print("]}\n", "");
    return {};
  }

  status resume() {
    const net::resume_call& call = options_.resume;
    const auto about = named_.describe();
    if (!about) return about.error();
    if (call.skip && about->parked > 0) {
      const auto which = call.stream ? "the parked records of " + *call.stream
                                     : count_of(about->parked, "parked record");
      const auto question = fmt::format("{} will never deliver {}.", about->name, which);
      if (auto agreed = announce(question); !agreed) return agreed;
    }
    // A call takes 1,000 rows. Workers may park more meanwhile, so `parked` ends the loop.
    constexpr std::uint64_t k_rows_of_a_call = 1000;
    std::uint64_t total = 0;
    for (bool more = true; more && total < about->parked;) {
      const auto rows = named_.resume(call);
      if (!rows) return rows.error();
      total += *rows;
      more = *rows >= k_rows_of_a_call;
    }
    if (call.stream && about->parked > 0 && total == 0) {
      print_warning(
          "--stream means exactly one stream or partition, and {} has "
          "nothing parked; see 'cairn subscriptions pending {}'",
          *call.stream, about->name);
    }
    if (about->settings.paused == true)
      print_error(fmt::format("{0} is paused: run 'cairn subscriptions unpause {0}'", about->name));
    session_.tell(fmt::format("{{\"resumed\":{}}}\n", total),
                  fmt::format("{} {}.\n", call.skip ? "Skipped" : "Resumed",
                              count_of(total, "parked record")));
    return {};
  }

  status seek() {
    net::subscription_settings to = options_.settings;
    const auto about = named_.describe();
    if (!about) return about.error();
    if (auto resolved = resolve_start(about->settings, to); !resolved) return resolved;
    const auto question = fmt::format(
        "{} will lose its leases, and deliver every record from {} on, also "
        "finished ones. {}",
        about->name, start_text(to),
        to.from_latest == true
            ? "It will skip all earlier ones, also jobs that wait for their time."
            : "A seek back keeps earlier unfinished ones; a seek forward will skip them.");
    if (auto agreed = announce(question); !agreed) return agreed;
    const auto now = named_.seek({to.from_latest, to.from_position, to.from_time});
    if (!now) return now.error();
    if (!now->warning.empty()) print_warning("{}", now->warning);
    std::string how = fmt::format("now delivers from {}.", start_text(to));
    if (now->skipped > about->skipped) {
      how += fmt::format(" It has skipped {}.", count_of(now->skipped - about->skipped, "record"));
      if (session_.options.json || session_.options.quiet)
        print_error(fmt::format("{} {}", now->name, how));
    }
    if (now->delayed > 0)
      how += fmt::format(" It keeps {}.", count_of(now->delayed, "waiting job"));
    return changed(now, how, false);
  }

  // Records may die again meanwhile, so the first `end_offset` ends the loop.
  status redrive() {
    net::redrive_summary all;
    std::uint64_t left = options_.limit;
    bool is_stuck = false;
    for (bool is_first = true; left > 0 && !is_stuck; is_first = false) {
      const std::uint64_t asked = std::min(left, proto::k_redriven_max);
      const auto some = named_.redrive(asked);
      if (!some) return some.error();
      const std::uint64_t read =
          is_first ? asked : some->next_offset - std::min(some->next_offset, all.next_offset);
      all = {all.redriven + some->redriven, all.missing + some->missing, some->next_offset,
             is_first ? some->end_offset : std::min(all.end_offset, some->end_offset)};
      left = std::min(left - std::min(read, asked),
                      all.end_offset - std::min(all.end_offset, all.next_offset));
      is_stuck = read == 0 && left > 0;
    }
    if (is_stuck) {
      print_error(
          fmt::format("{} has reached the limit of rows, with {} left; run this again when "
                      "its workers have caught up",
                      options_.name, count_of(left, "dead letter")));
    }
    session_.tell(
        fmt::format("{{\"redriven\":{},\"missing\":{},\"next_offset\":{},\"end_offset\":{}}}\n",
                    all.redriven, all.missing, all.next_offset, all.end_offset),
        fmt::format("{} redriven, {} missing{}.\n", count_of(all.redriven, "record"), all.missing,
                    all.missing > 0 ? " (removed from their streams)" : ""));
    return session_.end_with(is_stuck ? exit_failed : exit_ok);
  }

private:
  /// Turns offset:N into a position, and warns if a position looks like an offset.
  status resolve_start(const net::subscription_settings& selects, net::subscription_settings& to) {
    const std::string stream = selects.stream.value_or("");
    if (options_.is_from_bare_number && to.from_position > 0U) {
      print_warning(
          "--from {0} is a position in the log of all streams, not an offset; write "
          "{1}--from position:{0}{2}",
          to.from_position.value_or(0),
          stream.empty() ? ""
                         : fmt::format("--from offset:{} for that offset of {}, or ",
                                       to.from_position.value_or(0), stream),
          stream.empty() ? " if you mean that"
                         : ". To move a subscription that exists: cairn subscriptions seek");
    }
    if (!options_.from_offset) return {};
    if (stream.empty()) {
      return session_.usage(
          "--from offset:N needs a subscription to one stream; use a time, or position:N");
    }
    if (*options_.from_offset == 0) {
      to.from_latest = false;
      return {};
    }
    const auto position = position_of_offset(session_.client(), stream, *options_.from_offset);
    if (!position) return position.error();
    to.from_position = *position;
    return {};
  }

  std::vector<std::string> header_names() {
    const auto about = named_.describe();
    return about ? about->settings.webhook.header_names : std::vector<std::string>();
  }

  /// Asks, or else says what is about to happen.
  status announce(const std::string& question) const {
    if (session_.would_ask()) return session_.confirm(question);
    if (!session_.options.quiet) print_visibly(stderr, question + '\n');
    return {};
  }

  status changed(const result<net::subscription_summary>& about, std::string_view how,
                 bool shows_secret) const {
    if (!about) return about.error();
    session_.tell(about->json + "\n", fmt::format("{} {}\n", about->name, how));
    // Even with --quiet, because `describe` does not show it.
    if (shows_secret && !about->secret.empty())
      session_.print("", fmt::format("Webhook secret: {}\n", about->secret));
    return {};
  }

  net::subscription named_;
  const subscriptions_options& options_;
  command_session& session_;
};

void add_either(CLI::App& command, const std::string& flag, std::optional<bool>& into,
                const std::string& yes, const std::string& no, const std::string& help) {
  const auto take = [&into, yes](const std::string& word) { into = word == yes; };
  command.add_option_function<std::string>(flag, take, help)
      ->check(CLI::IsMember(std::vector<std::string>{yes, no}));
}

CLI::Option* add_subscription_start(CLI::App& command, subscriptions_options& options,
                                    const std::string& help) {
  const auto take = [&options](const std::string& word) {
    const auto number_after = [&word](std::string_view label) {
      return word.starts_with(label) ? net::parse_exact_u64(word.substr(label.size()))
                                     : std::nullopt;
    };
    net::subscription_settings& to = options.settings;
    options.from_offset = number_after("offset:");
    options.is_from_bare_number = number_after("").has_value();
    to.from_position = number_after(options.is_from_bare_number ? "" : "position:");
    if (word == "earliest" || word == "latest") to.from_latest = word == "latest";
    if (options.from_offset || to.from_position || to.from_latest) return std::string();
    to.from_time = http_time_of(word);
    if (const auto time_ms = moment_of(word); time_ms && !to.from_time)
      to.from_time = utc_text(*time_ms);
    if (to.from_time) return check_typed_time(word, time_use::change);
    return fmt::format("'{}': expected earliest, latest, offset:N, position:N, {}", word,
                       k_moments_expected);
  };
  return command.add_option("--from", help)
      ->check(take)
      ->option_text("earliest|latest|offset:N|position:N|TIME");
}

void add_fixed_settings(CLI::App& command, subscriptions_options& options) {
  net::subscription_settings& to = options.settings;
  add_stream_choice(command, to.stream, to.prefix, {.verb = "Deliver the records of"});
  add_subscription_start(
      command, options, "Where to start; latest: with the next record that is appended [earliest]");
  add_text_option(command, "--due-header", to.due_header,
                  "A record waits until the RFC 3339 time in this header");
  add_either(command, "--order", to.ordered, "stream", "none",
             "none: workers may have several records of one stream at a time [stream]");
}

// A file, because others can see a command line. It may be a pipe, so it is read only once.
status read_webhook_headers(const std::string& path, net::webhook_settings& to) {
  constexpr std::streamsize k_file_bytes_max = 1 << 18;
  to.headers.emplace();
  if (path == "none") return {};
  std::string text(k_file_bytes_max, '\0');
  std::ifstream file(path == "-" ? "/dev/stdin" : path, std::ios::binary);
  if (file.read(text.data(), k_file_bytes_max)) return invalid("{}: is too large", path);
  if (!file.eof()) {
    // With a colon, it may be a header in place of a file.
    return invalid("cannot read {}: {}; expected a file with lines 'Name: value'",
                   path.substr(0, path.find(':')), std::generic_category().message(errno));
  }
  text.resize(static_cast<std::size_t>(file.gcount()));
  auto headers = net::parse_header_lines(text);
  if (!headers) return invalid("{}: {}", path, headers.error().detail);
  if (headers->empty()) return invalid("{}: has no header; to remove all, give 'none'", path);
  to.headers = *std::move(headers);
  return {};
}

void add_changeable_settings(CLI::App& command, net::subscription_settings& to) {
  const auto add_count = [&](const char* flag, std::optional<std::uint64_t>& into,
                             const char* help) {
    command.add_option(flag, into, help)->transform(whole_number(1))->option_text("COUNT");
  };
  const auto add_clearable = [&](const char* flag, std::optional<std::string>& into,
                                 const char* kind, const char* help) {
    const auto take = [&into](const std::string& word) { into = word == "none" ? "" : word; };
    command.add_option_function<std::string>(flag, take, help)->option_text(kind);
  };
  add_time_option(command, "--lease-ms", to.lease_ms,
                  "Deliver a record again if its worker is silent for this long: milliseconds, or "
                  "30s, 5m, 12h (default: 30s)");
  add_count("--max-attempts", to.max_attempts,
            "Give up on a record after this many attempts (default: 10)");
  add_time_option(command, "--retry-ms", to.retry_ms,
                  "The delay before the first retry; it then doubles (default: 1s)");
  add_time_option(command, "--retry-max-ms", to.retry_max_ms, "The longest delay (default: 10m)");
  add_clearable("--dead-letter", to.dead_letter, "STREAM",
                "After the last attempt, copy the record to this stream. 'none' (default): park "
                "it, so that its stream waits");
  command.add_flag_function(
      "--paused", [&to](std::int64_t count) { to.paused = count > 0; },
      "Deliver nothing; --paused=false continues");
  command.add_flag_function(
      "--span-gaps", [&to](std::int64_t count) { to.span_gaps = count > 0; },
      "Let the offsets in a lease jump over removed records");
  add_clearable(
      "--webhook", to.webhook.url, "URL",
      "Post each record to this URL, instead of letting workers pull; 'none' removes the webhook");
  add_count("--webhook-concurrency", to.webhook.concurrency, "Requests at a time (default: 16)");
  add_time_option(command, "--webhook-timeout-ms", to.webhook.timeout_ms,
                  "The time for one request (default: 15s)");
  command
      .add_option("--webhook-headers",
                  "Send the headers in this file: lines 'Name: value'. 'none' removes them")
      ->check([&to](const std::string& path) {
        const status read = read_webhook_headers(path, to.webhook);
        return read ? std::string() : read.error().detail;
      })
      ->option_text("FILE");
}

void add_requeue_command(CLI::App& group, command_session& session) {
  const auto stream = std::make_shared<std::string>();
  const auto spans = std::make_shared<std::vector<letter_span>>();
  auto* command = group.add_subcommand(
      "requeue", "Append dead letters to their original streams, for all readers");
  command->add_option("--dead-letter", *stream, "The dead-letter stream")->required();
  const auto take = [spans](const std::string& word) {
    const std::size_t dash = word.find('-');
    const auto first = net::parse_exact_u64(word.substr(0, dash));
    const auto last =
        dash == std::string::npos ? first : net::parse_exact_u64(word.substr(dash + 1));
    if (!first || !last || *first > *last || *last == UINT64_MAX)
      return fmt::format("'{}': expected offsets such as 3,5-9", word);
    spans->push_back({*first, *last});
    return std::string();
  };
  command
      ->add_option("--offsets",
                   "Their offsets in the dead-letter stream, as 'redrive' reports them")
      ->delimiter(',')
      ->take_all()
      ->check(take)
      ->required()
      ->option_text("N,N-N,... REQUIRED");
  command->footer(
      "Example:\n  cairn subscriptions requeue --dead-letter dead/mailer --offsets 3,5-9\n");
  command->callback(session.callback(
      [stream, spans, &session] { return requeue_letters(*stream, *spans, session); }));
}

/// The warning of a redrive ends with a command, which must reach the same cluster.
status connect_for_redrive(command_session& session) {
  net::client_options options = client_options_of(session.options);
  options.on_warning = [&session](const std::string& sentence) {
    std::string text = "warning: " + sentence;
    for (const std::string& word : connection_words(session.options))
      text += ' ' + quoted_for_shell(word);
    print_error(text);
  };
  return session.connect(std::move(options));
}

}  // namespace

void add_subscriptions_command(CLI::App& app, command_session& session) {
  using run = subscriptions_run;
  auto* group =
      app.add_subcommand("subscriptions", "Share records between workers, and watch them");
  group->require_subcommand(1);
  group->footer(
      "Examples:\n"
      "  cairn subscriptions create mailer --prefix orders/\n"
      "  cairn work mailer -- ./send-mail\n"
      "  cairn subscriptions pending mailer --state parked\n");
  auto options = std::make_shared<subscriptions_options>();
  const auto add = [&](const char* name, status (run::*action)(), const char* help,
                       const char* example) -> CLI::App& {
    auto* command = group->add_subcommand(name, help);
    command->footer(fmt::format("Example:\n  cairn subscriptions {} {}\n", name, example));
    if (action != &run::list) add_subscription_operand(*command, options->name);
    if (action != &run::remove) add_output_option(*command, session, "table");
    command->callback(session.callback([options, action, &session] {
      const status connected =
          action == &run::redrive ? connect_for_redrive(session) : session.connect();
      return connected ? (run(*options, session).*action)() : connected;
    }));
    return *command;
  };
  add("list", &run::list, "List subscriptions with their lag",
      "-o json | jq -r '.subscriptions[].name'");
  add("describe", &run::describe, "Show progress and settings of a subscription",
      "mailer -o json | jq .lag_ms");
  auto& create = add("create", &run::create, "Create a subscription to a stream or a prefix",
                     "mailer --prefix orders/ --dead-letter dead/mailer");
  auto& set = add("set", &run::set, "Change a subscription's settings",
                  "mailer --lease-ms 2m --dead-letter none");
  add("pause", &run::pause, "Deliver no more records; running work can finish", "mailer");
  add("unpause", &run::unpause, "Deliver records again after a pause", "mailer");
  auto& remove = add("delete", &run::remove, "Delete a subscription; its streams stay", "mailer");
  auto& pending =
      add("pending", &run::pending, "List leased, delayed and parked records, with errors",
          "mailer --state parked");
  auto& resume = add("resume", &run::resume, "Try parked records again, or skip them",
                     "mailer --stream orders/7 --skip");
  auto& seek = add("seek", &run::seek, "Deliver all records from an offset, position or time on",
                   "mailer --from '2026-11-22 21:00'");
  add_subscription_start(seek, *options, "Where delivery resumes")->required();
  add("redrive", &run::redrive, "Deliver the records of its dead letters again", "mailer")
      .add_option("--limit,-n", options->limit, "Maximum number of dead letters to read")
      ->transform(whole_number(1))
      ->option_text("COUNT [all]");
  add_requeue_command(*group, session);
  add_fixed_settings(create, *options);
  for (auto* command : {&create, &set})
    add_changeable_settings(*command, options->settings);
  pending.add_option("--state", options->state, "Only records in this state")
      ->check(CLI::IsMember({"leased", "delayed", "parked"}));
  pending
      .add_option("--limit,-n", options->limit,
                  "Maximum number of lines; each is a range of pending records")
      ->transform(whole_number(1))
      ->option_text("COUNT [all]");
  add_text_option(resume, "--stream", options->resume.stream, "Only this stream");
  resume.add_flag("--skip", options->resume.skip,
                  "Drop the parked records, and continue after them");
  for (auto* command : {&remove, &resume, &seek})
    command->add_flag("--yes,-y", session.options.yes, "Do not ask before dropping records");
}

}  // namespace cairn::cli
