#include "apps/cairn/append/append_session.hpp"

#include "apps/session/error_causes.hpp"
#include "net/client/answers.hpp"
#include "net/client/cluster_link.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

// A larger batch is sent alone, to limit the memory.
constexpr std::size_t k_pipelined_bytes_max = 4 * k_mib_bytes;
constexpr std::chrono::seconds k_topic_look_interval{5};
/// An earlier run is recognised if the topic had at most this many partitions then.
constexpr std::uint32_t k_earlier_partitions_max = 128;

std::string lines_of(const line_batch& batch) {
  return fmt::format("lines {} to {}", batch.first_line(), batch.next_line() - 1);
}

std::string waiting_for(const line_batch& batch) {
  return lines_of(batch) + " are not on a majority of nodes yet";
}

}  // namespace

std::string check_identity(const std::string& name) {
  constexpr std::size_t k_characters_max = 255;
  const bool visible =
      std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c < '\x7f'; });
  if (!name.empty() && name.size() <= k_characters_max && visible) return {};
  return fmt::format("'{}': expected 1 to {} printable ASCII characters without spaces", name,
                     k_characters_max);
}

append_session::append_session(net::log_client& client, line_source& source,
                               append_settings settings)
    : client_(client), source_(source), settings_(std::move(settings)), pipeline_(client) {
  outcome_.next_line = source_.next_line();
}

bool append_session::fail(const error& why, int code) {
  outcome_.failure = why;
  outcome_.code = code;
  return false;
}

bool append_session::fail_call(const error& why) {
  return fail(why, exit_code_of(client_.failure()));
}

append_outcome append_session::run(const observer& progressed) {
  // Report a wrong address now, not when the first line arrives.
  progressed(outcome_, "no node has answered yet");
  if (const auto known = client_.learn_servers(); !known) {
    fail_call(known.error());
    return outcome_;
  }
  const std::uint64_t first_line = outcome_.next_line;
  if (line_batch none; !check_stream() || !skip_stored(none)) return outcome_;
  for (;; ++seq_) {
    progressed(outcome_,
               in_flight_.empty() ? "waiting for input" : waiting_for(in_flight_[0].lines));
    auto batch = source_.next();
    if ((!batch || !*batch) && !settle(0, progressed)) break;
    if (!batch) {
      fail_input(batch.error());
      break;
    }
    if (!*batch || !skip_stored(**batch)) break;
    if ((*batch)->count() == 0) continue;
    // Skip stored batches, but send the last one to check that the input has not changed.
    if (seq_ + 1 < known_below_) {
      count_found(**batch);
      continue;
    }
    if (!settings_.idempotency_key.empty() && !check_end()) break;
    if (!follow_topic(progressed) || !send(std::move(**batch), progressed)) break;
  }
  CAIRN_CHECK(in_flight_.empty(), "{} batches have no outcome", in_flight_.size());
  // Skipped lines count as stored only after a receipt has shown that the input is the same.
  if (outcome_.found_count == 0 || outcome_.first_offset || settings_.skip_stored) return outcome_;
  outcome_.found_count = outcome_.found_bytes = outcome_.unknown_count = 0;
  outcome_.next_line = first_line;
  outcome_.line_after_invalid.reset();
  if (!outcome_.failure) {
    fail({errc::key_reused,
          fmt::format(
              "producer {} has already stored {} batches, but this input has only {}; nothing was "
              "stored. Repeat the same input and options, or use a higher --epoch for new input",
              settings_.producer, known_below_, seq_)},
         exit_failed);
  }
  return outcome_;
}

void append_session::fail_input(const error& why) {
  fail(why, interrupted().load() ? exit_interrupted : exit_failed);
  if (why.code != errc::invalid_argument || !settings_.idempotency_key.empty()) return;
  outcome_.next_line = source_.next_line();
  outcome_.line_after_invalid = source_.line_after_invalid();
  outcome_.lines_may_be_wrong = source_.may_be_wrong();
  outcome_.input_is_damaged = source_.is_damaged() && !outcome_.line_after_invalid;
}

// Other errors are left to the append: a writer need not have the permission to read.
bool append_session::check_stream() {
  if (settings_.creates_stream) return true;
  const auto stream = client_.describe(settings_.stream);
  return stream.code() != errc::not_found || fail_call(stream.error());
}

// Other producers send a key to another partition once the topic has grown.
bool append_session::follow_topic(const observer& progressed) {
  const auto now = std::chrono::steady_clock::now();
  if (!settings_.follows_topic || now - looked_at_topic_ < k_topic_look_interval) return true;
  looked_at_topic_ = now;
  // A batch that is sent again must have the same body.
  if (!settle(0, progressed)) return false;
  const auto first = client_.describe(settings_.stream);
  if (!first) return true;  // the append tells what is wrong
  const auto count = net::number_of(net::answer_object(first->json), "partitions").value_or(1);
  topic_layout& topic = settings_.topic;
  if (count <= topic.partitions || count > k_partitions_max) return true;
  topic = {static_cast<std::uint32_t>(count),
           topic.stream_id != 0 ? topic.stream_id : first->stream_id};
  return true;
}

// An idempotency key identifies one append, so there must be no second batch.
bool append_session::check_end() {
  const auto more = source_.next();
  if (!more) return fail(more.error(), interrupted().load() ? exit_interrupted : exit_failed);
  if (!*more) return true;
  return fail({errc::too_large,
               "the input is too large for --idempotency-key, which stores it as one append; "
               "nothing was stored (use --producer ID for larger input)"},
              exit_failed);
}

bool append_session::skip_stored(line_batch& batch) {
  const status done =
      settings_.skip_stored ? settings_.skip_stored(client_, batch, outcome_) : status{};
  if (done) return true;
  const bool differs = done.code() == errc::expected_offset_missed;
  return differs ? fail(done.error(), exit_failed) : fail_call(done.error());
}

bool append_session::send(line_batch lines, const observer& progressed) {
  numbered_batch batch{std::move(lines), seq_};
  // A repeated run goes step by step, until it is past what the earlier one stored.
  if (has_new_receipt_ && source_.is_regular_file() && !settings_.skip_stored &&
      batch.lines.body.size() + batch.lines.labels.size() <= k_pipelined_bytes_max) {
    pipeline_.push(call_for(in_flight_.emplace_back(std::move(batch))));
    return settle(net::k_unanswered_max - 1, progressed);
  }
  if (!settle(0, progressed)) return false;
  progressed(outcome_, waiting_for(batch.lines));
  return store(batch);
}

// Waits for the oldest batches, until at most `kept_count` are in flight. None is after a failure.
bool append_session::settle(std::size_t kept_count, const observer& progressed) {
  while (in_flight_.size() > kept_count) {
    progressed(outcome_, waiting_for(in_flight_.front().lines));
    const auto stored = pipeline_.pop();
    if (stored && stored->count == in_flight_.front().lines.count()) {
      count(in_flight_.front().lines, *stored);
      in_flight_.pop_front();
      continue;
    }
    const std::size_t sent_count = pipeline_.clear();
    auto rest = std::exchange(in_flight_, {});
    const auto count_unknown_after = [&](std::size_t i) {
      while (++i <= sent_count) {
        outcome_.unknown_count += rest[i].lines.count();
        outcome_.line_after_unknown = rest[i].lines.next_line();
      }
    };
    // The client's own producer has begun a new epoch, in which the later ones would be stored
    // again.
    if (stored.code() == errc::sequence_too_old && settings_.producer.empty() && sent_count > 0) {
      count_found(rest[0].lines);
      count_unknown_after(0);
      return fail({errc::outcome_unknown, "the cluster no longer has the receipts of this run"},
                  exit_unknown);
    }
    const std::uint64_t unsplit_count = rest[0].lines.count();
    for (std::size_t i = 0; i < rest.size(); ++i) {
      if (i == 0 ? take_result(rest[0], stored) : store(rest[i])) continue;
      // If this one may be stored, so may the later ones. But a split has begun a new epoch.
      if (outcome_.unknown_count > 0 && rest[0].lines.count() == unsplit_count)
        count_unknown_after(i);
      return false;
    }
  }
  return true;
}

net::append_call append_session::call_for(numbered_batch& batch) const {
  net::append_call call;
  call.stream = settings_.stream;
  call.has_parts = settings_.topic.partitions > 1;
  if (call.has_parts) {
    const std::string identity = settings_.has_identity()
                                     ? settings_.producer + settings_.idempotency_key
                                     : client_.producer_id();
    batch.with_bytes = topic_body(batch.lines, settings_.stream, settings_.topic, identity);
  } else {
    batch.with_bytes = batch.lines.is_ndjson() ? "" : batch.lines.records_body();
    call.content_type =
        batch.with_bytes.empty() ? "application/x-ndjson" : "application/vnd.cairn.records+json";
  }
  call.body = batch.with_bytes.empty() ? batch.lines.body : batch.with_bytes;
  call.idempotency_key = settings_.idempotency_key;
  if (!settings_.producer.empty()) {
    call.producer = net::producer_place{settings_.producer, settings_.epoch, batch.seq};
  }
  return call;
}

bool append_session::store(numbered_batch& batch) {
  auto stored = client_.append(call_for(batch));
  // An earlier run may have spread these lines over fewer partitions. Their identity is used, so
  // these attempts store nothing: the right one gets the first receipt.
  const std::uint32_t partitions = settings_.topic.partitions;
  for (std::uint32_t fewer = 1;
       stored.code() == errc::key_reused && fewer < partitions && fewer <= k_earlier_partitions_max;
       ++fewer) {
    settings_.topic.partitions = fewer;
    stored = client_.append(call_for(batch));
  }
  settings_.topic.partitions = partitions;
  return take_result(batch, stored);
}

bool append_session::take_result(numbered_batch& numbered, const result<net::receipt>& stored) {
  line_batch& batch = numbered.lines;
  has_new_receipt_ = false;
  if (stored.code() == errc::sequence_too_old) {
    count_found(batch);
    known_below_ = client_.failure().refused->expected_seq.value_or(0);
    return true;
  }
  // Find the record that is too large, and store those before it. An identity fixes the batches.
  if (stored.code() == errc::too_large && batch.count() > 1 && !settings_.has_identity() &&
      !client_.failure().outcome_unknown) {
    outcome_.was_split = true;
    numbered_batch front{batch.take_front(batch.count() / 2)};
    return store(front) && store(numbered);
  }
  if (!stored) return on_refused(batch, stored.error());
  if (stored->count != batch.count()) {
    return fail({errc::corruption, fmt::format("the node acknowledged {} records, expected {}",
                                               stored->count, batch.count())},
                exit_failed);
  }
  count(batch, *stored);
  return true;
}

bool append_session::on_refused(const line_batch& batch, const error& why) {
  const auto lines = lines_of(batch);
  switch (why.code) {
    case errc::key_reused:
      return fail(
          {why.code,
           fmt::format(
               "{} differ from what was first stored with this {}{}: {}", lines,
               settings_.producer.empty() ? "key" : "producer",
               settings_.topic.partitions > k_earlier_partitions_max + 1
                   ? " (or the topic has grown; then skip the stored lines with --from-line)"
                   : "",
               settings_.producer.empty() ? "use a new key"
                                          : "use a higher --epoch for new input")},
          exit_failed);
    case errc::invalid_argument:
    case errc::too_large:  // the node numbers lines within the batch
      if (batch.count() > 1) {
        fail_call({why.code, fmt::format("batch of {}: {}", lines, why.detail)});
      } else {
        on_refused_record(batch, why);
      }
      break;
    default:
      fail_call(why);
  }
  if (outcome_.code != exit_unknown) return false;
  outcome_.unknown_count = batch.count();
  outcome_.line_after_unknown = batch.next_line();
  return false;
}

void append_session::on_refused_record(const line_batch& batch, const error& why) {
  const bool too_large = why.code == errc::too_large;
  const bool is_array = batch.body.starts_with('[') && !batch.has_bytes();
  fail_call({why.code, fmt::format("{}: {}{}", lines_text(batch.first_line(), batch.next_line()),
                                   without_line_number(why),
                                   too_large && is_array ? k_split_array_advice : "")});
  if (!too_large || outcome_.code == exit_unknown || !settings_.idempotency_key.empty()) return;
  outcome_.next_line = batch.first_line();
  outcome_.line_after_invalid = batch.next_line();
}

void append_session::count(const line_batch& batch, const net::receipt& receipt) {
  if (!outcome_.first_offset) outcome_.first_offset = receipt.offset;
  outcome_.next_offset = receipt.offset + receipt.count;
  outcome_.has_partitions = settings_.topic.partitions > 1;
  has_new_receipt_ = !receipt.replayed;
  if (receipt.replayed) return count_found(batch);
  outcome_.stored_count += batch.count();
  outcome_.stored_bytes += batch.input_bytes();
  outcome_.next_line = batch.next_line();
}

void append_session::count_found(const line_batch& batch) {
  outcome_.found_count += batch.count();
  outcome_.found_bytes += batch.input_bytes();
  outcome_.next_line = batch.next_line();
}

}  // namespace cairn::cli
