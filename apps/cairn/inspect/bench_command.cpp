#include "apps/cairn/commands.hpp"
#include "apps/cairn/inspect/bench_load.hpp"
#include "apps/cairn/inspect/request_schedule.hpp"
#include "apps/session/error_causes.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/visible_text.hpp"
#include "net/records/record_format.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

// With a rate, requests overlap as far as the latency needs it.
constexpr std::uint32_t k_rate_connections = 256;

struct bench_options {
  std::string mode = "append";
  std::string stream = "default";
  std::uint64_t stream_count = 0;  // 0: `stream` itself
  std::uint32_t connections = 16;
  std::uint32_t rate_per_s = 0;  // 0: a closed loop
  std::uint32_t size_bytes = 100;
  std::uint32_t batch = 1;
  double duration_s = 10;
  double warm_up_s = 1;
};

// A JSON value of exactly that many bytes (at least 8).
std::string sample_record(std::uint32_t size_bytes) {
  constexpr std::string_view k_frame = R"({"p":""})";
  return fmt::format(R"({{"p":"{}"}})", std::string(size_bytes - k_frame.size(), 'x'));
}

// Appends go to the streams in turn. Reads go through one stream page by page.
class bench_requests {
public:
  bench_requests(const bench_options& options, const load_options& load,
                 const net::stream_summary& stream)
      : options_(options),
        appends_(options.mode == "append"),
        path_(net::stream_path(options.stream)),
        lowest_(stream.lowest_offset),
        next_(stream.next_offset),
        at_(stream.lowest_offset),
        requests_(options.connections) {
    std::string rest = "Accept: application/x-ndjson\r\n\r\n";
    if (appends_) {
      const auto record = sample_record(options.size_bytes) + (options.batch > 1 ? "\n" : "");
      rest = fmt::format("Content-Type: application/{}\r\nContent-Length: {}\r\n\r\n",
                         options.batch == 1 ? "json" : "x-ndjson", record.size() * options.batch);
      for (std::uint32_t i = 0; i < options.batch; ++i)
        rest += record;
    }
    for (const auto& server : load.servers) {
      ends_.emplace_back(" HTTP/1.1\r\n");
      for (const auto& [name, value] : load.access.fields_for(server))
        ends_.back() += fmt::format("{}: {}\r\n", name, value);
      ends_.back() += rest;
      if (is_constant()) ends_.back().insert(0, fmt::format("POST {}/records", path_));
    }
  }

  const std::string& next(std::uint32_t connection, std::size_t server) {
    if (is_constant()) return ends_[server];
    auto& request = requests_[connection];
    request.clear();
    const auto out = std::back_inserter(request);
    if (appends_) {
      fmt::format_to(out, "POST {}%2F{}/records", path_, at_++ % options_.stream_count);
    } else {
      fmt::format_to(out, "GET {}/records?from={}&limit={}&max_bytes=16777216", path_, at_,
                     options_.batch);
      at_ += options_.batch;
      if (at_ + options_.batch > next_) at_ = lowest_;
    }
    return request += ends_[server];
  }

private:
  [[nodiscard]] bool is_constant() const { return appends_ && options_.stream_count == 0; }

  const bench_options& options_;
  bool appends_;
  std::string path_;
  std::uint64_t lowest_;
  std::uint64_t next_;
  std::uint64_t at_;
  std::vector<std::string> ends_;      // by server: the part of a request that never changes
  std::vector<std::string> requests_;  // by connection
};

struct bench_summary {
  double requests_per_s = 0;
  double records_per_s = 0;
  double megabytes_per_s = 0;
};

bench_summary rates_of(const bench_options& options, const load_report& report) {
  if (report.elapsed_s <= 0) return {};
  const auto requests = static_cast<double>(report.good_count) / report.elapsed_s;
  const auto bytes = options.mode == "append" ? report.sent_bytes : report.received_bytes;
  return {requests, requests * options.batch, static_cast<double>(bytes) / report.elapsed_s / 1e6};
}

std::uint64_t gap_ms(const load_report& report) {
  return static_cast<std::uint64_t>(
      std::chrono::round<std::chrono::milliseconds>(report.longest_gap).count());
}

// Why the rate was not reached: "cluster", "generator" or "failures". Empty: it was reached.
std::string_view limit_of(const load_report& report) {
  // The last answer comes after the end, by a latency and some chance.
  const double allowed_s = std::max(0.1, report.elapsed_s / 100) +
                           static_cast<double>(report.latencies.quantile_ns(0)) / 1e9;
  const rate_report& rate = report.rate;
  if (report.failed_count() > rate.due_count / 100) return "failures";
  if (rate.unanswered_count == 0 && rate.overrun_s <= allowed_s) return {};
  const bool was_held_up =
      static_cast<double>(rate.send_delays.max_ns()) / 1e9 > rate.overrun_s / 2;
  return rate.busy_share > 0.8 || was_held_up ? "generator" : "cluster";
}

void print_rate(const bench_options& options, const load_report& report) {
  const rate_report& rate = report.rate;
  fmt::print("  send delay us  p99 {}  max {}; this program was busy {:.0f} % of the time\n",
             rate.send_delays.quantile_ns(0.99) / 1000, rate.send_delays.max_ns() / 1000,
             rate.busy_share * 100);
  if (rate.queued_count > 0) {
    fmt::print("  {} of {} requests waited for a free connection\n", count_text(rate.queued_count),
               count_text(rate.due_count));
  }
  const std::string_view limit = limit_of(report);
  if (limit == "cluster" && rate.queued_count == 0) {
    fmt::print("  RATE NOT REACHED: the cluster was {:.1f} s behind at the end\n", rate.overrun_s);
  } else if (limit == "cluster") {
    fmt::print(
        "  RATE NOT REACHED: all {} connections were busy; lower --rate, or raise --connections\n",
        options.connections);
  } else if (limit == "generator") {
    fmt::print("  RATE NOT REACHED: this program could not keep up; give it a core of its own\n");
  } else if (limit == "failures") {
    fmt::print("  RATE NOT REACHED: more than 1 % of the requests failed\n");
  }
  if (rate.unanswered_count > 0) {
    fmt::print("  UNANSWERED requests: {}; the latencies above count only their wait so far\n",
               count_text(rate.unanswered_count));
  }
}

// The member `rate` of the JSON output.
std::string rate_json(const bench_options& options, const load_report& report) {
  if (options.rate_per_s == 0) return "null";
  const rate_report& rate = report.rate;
  const std::string_view limit = limit_of(report);
  return fmt::format(
      R"({{"asked_per_s":{},"kept_up":{},"limited_by":{},"due_requests":{},"queued_requests":{},)"
      R"("unanswered_requests":{},"send_delay_ns":{{"p99":{},"max":{}}},"generator_busy":{:.3f}}})",
      options.rate_per_s, limit.empty(), limit.empty() ? "null" : fmt::format("\"{}\"", limit),
      rate.due_count, rate.queued_count, rate.unanswered_count, rate.send_delays.quantile_ns(0.99),
      rate.send_delays.max_ns(), rate.busy_share);
}

void print_table(const bench_options& options, const load_report& report) {
  const auto rates = rates_of(options, report);
  const auto& latency = report.latencies;
  const auto us = [](std::uint64_t ns) { return static_cast<double>(ns) / 1000; };
  const auto size =
      options.mode == "append" ? fmt::format(" of {} B", options.size_bytes) : std::string();
  fmt::print("{} of {} records{} per request, {} connections, {:.1f} s\n", options.mode,
             options.batch, size, options.connections, report.elapsed_s);
  if (options.stream_count > 0) fmt::print("  streams     {:>12}\n", options.stream_count);
  if (options.rate_per_s > 0) fmt::print("  asked for/s {:>12}\n", options.rate_per_s);
  fmt::print("  requests/s  {:>12.0f}\n  records/s   {:>12.0f}\n  MB/s        {:>12.1f}\n",
             rates.requests_per_s, rates.records_per_s, rates.megabytes_per_s);
  fmt::print("  latency us  p50 {:.0f}  p90 {:.0f}  p99 {:.0f}  p99.9 {:.0f}  max {:.0f}\n",
             us(latency.quantile_ns(0.5)), us(latency.quantile_ns(0.9)),
             us(latency.quantile_ns(0.99)), us(latency.quantile_ns(0.999)), us(latency.max_ns()));
  if (options.rate_per_s > 0) print_rate(options, report);
  if (report.failed_count() > 0) {
    fmt::print("  FAILED requests: {}; longest time without a successful answer: {} ms\n",
               count_text(report.failed_count()), count_text(gap_ms(report)));
  }
  for (const auto& [status, count] : report.failed_by_status) {
    fmt::print("  FAILED with {}: {} requests\n", status, count);
  }
  if (report.broken_count > 0) {
    fmt::print("  BROKEN connections: {}{}\n", report.broken_count,
               options.mode == "append" ? " (their appends may be stored)" : "");
  }
  if (!report.sample.empty())
    print_visibly(stdout, "  first failure: " + report.sample.substr(0, 300) + "\n");
}

void print_json(const bench_options& options, const load_report& report) {
  const auto rates = rates_of(options, report);
  const auto& latency = report.latencies;
  std::string failed;
  for (const auto& [status, count] : report.failed_by_status) {
    failed += fmt::format("{}\"{}\":{}", failed.empty() ? "" : ",", status, count);
  }
  std::string sample;
  net::append_json_string(sample, report.sample.substr(0, 300));
  fmt::print(
      "{{\"mode\":\"{}\",\"streams\":{},\"connections\":{},\"record_bytes\":{},\"batch_records\":{}"
      ","
      "\"elapsed_s\":{:.3f},\"requests\":{},\"requests_per_s\":{:.1f},\"records_per_s\":{:.1f},"
      "\"mb_per_s\":{:.2f},\"latency_ns\":{{\"mean\":{:.0f},\"p50\":{},\"p90\":{},\"p99\":{},"
      "\"p999\":{},\"max\":{}}},\"failed\":{{{}}},\"broken_connections\":{},\"failed_requests\":{},"
      "\"longest_gap_ms\":{},\"first_failure\":{},\"rate\":{}}}\n",
      options.mode, std::max<std::uint64_t>(options.stream_count, 1), options.connections,
      options.size_bytes, options.batch, report.elapsed_s, report.good_count, rates.requests_per_s,
      rates.records_per_s, rates.megabytes_per_s, latency.mean_ns(), latency.quantile_ns(0.5),
      latency.quantile_ns(0.9), latency.quantile_ns(0.99), latency.quantile_ns(0.999),
      latency.max_ns(), failed, report.broken_count, report.failed_count(), gap_ms(report),
      report.sample.empty() ? "null" : sample, rate_json(options, report));
}

std::chrono::milliseconds whole_ms(double seconds) {
  return std::chrono::milliseconds(static_cast<std::int64_t>(seconds * 1000));
}

result<load_options> load_options_of(const bench_options& options,
                                     const net::client_options& client,
                                     const std::string& answered) {
  load_options load;
  load.servers = *net::parse_servers(client.servers, client.credentials.imply_tls());
  auto access = net::client_access::load(client.credentials, load.servers);
  if (!access) return access.error();
  load.access = *std::move(access);
  // Start with the node that answered.
  const auto first = std::find_if(load.servers.begin(), load.servers.end(),
                                  [&](const auto& one) { return one.authority() == answered; });
  if (first != load.servers.end()) std::rotate(load.servers.begin(), first, load.servers.end());
  load.connection_count = options.connections;
  load.rate_per_s = options.rate_per_s;
  load.warm_up = whole_ms(options.warm_up_s);
  load.duration = whole_ms(options.duration_s);
  load.connect_timeout = client.connect_timeout;
  load.request_timeout = client.request_timeout;
  load.failover_limit =
      load.servers.size() > 1 ? std::max(client.retry_for, client.failover_for) : client.retry_for;
  load.interrupted = &interrupted();
  return load;
}

status run_bench(const bench_options& options, command_session& session) {
  if (options.mode == "read" && options.stream_count > 0)
    return session.usage("--streams is for appends: choose the stream to read with --stream");
  if (auto connected = session.connect(); !connected) return connected;
  auto stream = result(net::stream_summary{});
  if (options.mode == "read") {
    stream = session.client().describe(options.stream);
  } else if (const auto known = session.client().learn_servers(); !known) {
    stream = known.error();
  }
  if (!stream) return stream.error();
  if (options.mode == "read" && stream->next_offset < stream->lowest_offset + options.batch) {
    return session.fail(fmt::format("stream {} has fewer than {} records: append some first",
                                    options.stream, options.batch));
  }
  auto prepared = load_options_of(options, client_options_of(session.options),
                                  session.client().latest_server());
  if (!prepared) return prepared.error();
  session.disconnect();
  auto& load = *prepared;
  bench_requests requests(options, load, *stream);
  load.next_request = std::bind_front(&bench_requests::next, &requests);
  const bool shows_progress = !session.options.quiet && ::isatty(STDERR_FILENO) == 1;
  int shown = -1;
  if (shows_progress) {
    load.progressed = [&](double part, std::uint64_t answers) {
      const auto percent = static_cast<int>(part * 100);
      if (percent == shown) return;
      shown = percent;
      fmt::print(stderr, "\r\x1b[K{:3}%  {} answers", percent, count_text(answers));
    };
  }
  const auto report = run_load(load);
  if (shows_progress) fmt::print(stderr, "\r\x1b[K");
  if (!report) {
    const bool lacks_files = is_out_of_descriptors(report.error());
    return session.fail(
        report.error().detail + (lacks_files ? "; raise 'ulimit -n', or lower --connections" : ""),
        exit_unreachable);
  }
  session.options.json ? print_json(options, *report) : print_table(options, *report);
  if (interrupted().load()) return session.end_with(exit_interrupted);
  if (!report->gave_up.empty()) {
    std::fflush(stdout);
    return session.fail(report->gave_up, exit_unreachable);
  }
  if (options.rate_per_s > 0 && !limit_of(*report).empty()) return session.end_with(exit_failed);
  return session.end_with(report->failed_count() > 0 || report->good_count == 0 ? exit_failed
                                                                                : exit_ok);
}

constexpr const char* k_bench_footer =
    "Without --rate, each connection sends its next request after the answer to the previous one\n"
    "(a closed loop). MB/s includes HTTP headers.\n\n"
    "With --rate, requests are due at fixed times (an open loop). Latency counts from that time,\n"
    "so a stall counts for every request that it delays. The output says if the cluster or this\n"
    "program could not keep up.\n\n"
    "If a connection breaks or times out (--timeout), its request counts as failed and the\n"
    "connection moves to the next node of --server. The run ends when no node is reachable for\n"
    "20 s, or for the time of --retry if that is longer or --server names one node.\n\n"
    "Exit codes: 0 all requests succeeded; 1 some failed, or the rate was not reached; 2 wrong\n"
    "usage; 3 no node reachable; 130 interrupted.\n\n"
    "Examples:\n"
    "  cairn bench append -c 256 --size 100\n"
    "  cairn bench append --rate 5,000\n"
    "  cairn bench append -c 4 --batch 1000 -o json\n"
    "  cairn bench append -c 256 --stream bench --streams 10,000\n"
    "  cairn bench read -c 8 --batch 1000\n"
    "  cairn -s n1:8080,n2:8080,n3:8080 bench append -d 60    # survives the loss of a node\n";

}  // namespace

void add_bench_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<bench_options>();
  auto* command = app.add_subcommand("bench", "Measure append or read performance");
  command->add_option("MODE", options->mode, "append or read")
      ->check(CLI::IsMember({"append", "read"}))
      ->capture_default_str();
  command
      ->add_option("--stream", options->stream,
                   "The stream to use; append adds sample records to it")
      ->envname("CAIRN_STREAM")
      ->capture_default_str();
  command
      ->add_option("--streams", options->stream_count,
                   "Append to this many streams in turn: STREAM/0, STREAM/1 and so on")
      ->transform(whole_number(1, 1'000'000'000));
  const auto* connections =
      command
          ->add_option("--connections,-c", options->connections,
                       fmt::format("Connections, each with one request at a time; with --rate the "
                                   "default is {}",
                                   k_rate_connections))
          ->transform(whole_number(1, 4096))
          ->capture_default_str();
  command
      ->add_option("--rate", options->rate_per_s,
                   "Send this many requests per second, over all connections")
      ->transform(whole_number(1, k_rate_max));
  command->add_option("--size", options->size_bytes, "Bytes per record")
      ->transform(whole_number(8, 1'048'576))
      ->capture_default_str();
  command->add_option("--batch,-b", options->batch, "Records per request")
      ->transform(whole_number(1, 10'000))
      ->capture_default_str();
  command->add_option("--duration,-d", options->duration_s, "Seconds to measure")
      ->check(decimal_number(0.1, 86'400.0))
      ->transform(in_seconds("--duration"))
      ->capture_default_str();
  command->add_option("--warm-up", options->warm_up_s, "Seconds of load before measuring")
      ->check(decimal_number(0.0, 3600.0))
      ->transform(in_seconds("--warm-up"))
      ->capture_default_str();
  add_output_option(*command, session, "table");
  command->footer(k_bench_footer);
  command->callback(session.callback([options, connections, &session] {
    if (options->rate_per_s > 0 && connections->count() == 0)
      options->connections = k_rate_connections;
    return run_bench(*options, session);
  }));
}

}  // namespace cairn::cli
