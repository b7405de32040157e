#include "apps/cairn/identity_session.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::cli {

std::string check_identity(const std::string& name) {
  constexpr std::size_t k_characters_max = 255;
  const bool visible =
      std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c < '\x7f'; });
  if (!name.empty() && name.size() <= k_characters_max && visible) return {};
  return fmt::format("'{}': expected 1 to {} printable ASCII characters without spaces", name,
                     k_characters_max);
}

identity_session::identity_session(net::log_client& client, line_source& source,
                                   identity_settings settings)
    : client_(client),
      source_(source),
      settings_(std::move(settings)),
      retries_(settings_.retry_s, settings_.first_pause) {
  outcome_.next_line = source_.next_line();
}

void identity_session::say_waiting(std::string why) {
  outcome_.waits_for = std::move(why);
  if (progressed_ != nullptr) (*progressed_)(outcome_);
}

bool identity_session::wait_to_retry(const error& why) {
  say_waiting(why.detail);
  return retries_.wait(client_.failure());
}

bool identity_session::fail(const error& why, int code) {
  outcome_.failure = why;
  outcome_.code = code;
  return false;
}

bool identity_session::fail_call(const error& why) {
  return fail(why, exit_code_of(client_.failure()));
}

bool identity_session::start() {
  while (true) {
    const auto log = client_.describe(settings_.log);
    if (log) {
      retries_.succeeded();
      outcome_.next_offset = log->next_offset;
      if (const auto known = client_.learn_servers(); known && *known > 1) {
        retries_.allow_at_least(retry_budget::k_failover_s);
      }
      return true;
    }
    if (!wait_to_retry(log.error())) return fail_call(log.error());
  }
}

append_outcome identity_session::run(const append_session::observer& progressed) {
  progressed_ = &progressed;
  say_waiting(outcome_.waits_for);
  if (!start()) return outcome_;
  const std::uint64_t first_line = outcome_.next_line;
  for (;; ++seq_) {
    say_waiting("waiting for input");
    auto batch = source_.next(true);
    if (!batch) {
      fail(batch.error(), interrupted().load() ? exit_interrupted : exit_failed);
      break;
    }
    if (!*batch) break;
    // Of the known appends only the last one is sent, to check that the input has not changed.
    if (seq_ + 1 < known_below_) {
      count_found(**batch);
      continue;
    }
    if (settings_.producer.empty() && !check_end()) break;
    if (!store(**batch)) break;
  }
  // Skipped lines count as stored only after a receipt has shown that the input is the same.
  if (outcome_.found_count == 0 || outcome_.first_offset) return outcome_;
  outcome_.found_count = outcome_.found_bytes = outcome_.unknown_count = 0;
  outcome_.next_line = first_line;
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

// An idempotency key identifies one append, so there must be no second batch.
bool identity_session::check_end() {
  const auto more = source_.next(true);
  if (!more) return fail(more.error(), interrupted().load() ? exit_interrupted : exit_failed);
  if (!*more) return true;
  return fail({errc::too_large,
               "the input is too large for --idempotency-key, which stores it as one append; "
               "nothing was stored (use --producer ID for larger input)"},
              exit_failed);
}

bool identity_session::store(const line_batch& batch) {
  net::append_call call;
  call.log = settings_.log;
  call.content_type = "application/x-ndjson";
  call.body = batch.body;
  call.idempotency_key = settings_.idempotency_key;
  if (!settings_.producer.empty()) {
    call.producer = net::producer_place{settings_.producer, settings_.epoch, seq_};
  }
  may_be_stored_ = false;
  while (true) {
    say_waiting(answer_to(batch));
    const auto stored = client_.append(call);
    if (stored) {
      retries_.succeeded();
      if (stored->count == batch.line_count) {
        count(batch, *stored);
        return true;
      }
      return fail({errc::corruption, fmt::format("the node acknowledged {} records, expected {}",
                                                 stored->count, batch.line_count)},
                  exit_failed);
    }
    const auto& failure = client_.failure();
    if (stored.code() == errc::sequence_too_old) {
      count_found(batch);
      if (failure.refused) known_below_ = failure.refused->expected_seq.value_or(0);
      return true;
    }
    may_be_stored_ = may_be_stored_ || failure.outcome_unknown();
    if (!interrupted().load() && wait_to_retry(stored.error())) continue;
    return on_refused(batch, stored.error());
  }
}

bool identity_session::on_refused(const line_batch& batch, const error& why) {
  const auto lines =
      fmt::format("lines {} to {}", batch.first_line, batch.first_line + batch.line_count - 1);
  switch (why.code) {
    case errc::key_reused:
      return fail({why.code,
                   fmt::format("{} differ from what was first stored with this {}: {}", lines,
                               settings_.producer.empty() ? "key" : "producer",
                               settings_.producer.empty() ? "use a new key"
                                                          : "use a higher --epoch for new input")},
                  exit_failed);
    case errc::sequence_gap:
      return fail(
          {why.code, fmt::format("{} cannot be append number {} of producer {} in epoch {}: {}",
                                 lines, seq_, settings_.producer, settings_.epoch, why.detail)},
          exit_failed);
    case errc::invalid_argument:
    case errc::too_large:  // the node numbers lines within the batch
      fail_call({why.code, fmt::format("batch of {}: {}", lines, why.detail)});
      break;
    default:
      fail_call(why);
  }
  if (may_be_stored_) {
    outcome_.unknown_count = batch.line_count;
    outcome_.code = exit_unknown;
  }
  return false;
}

void identity_session::count(const line_batch& batch, const net::receipt& receipt) {
  if (!outcome_.first_offset) outcome_.first_offset = receipt.offset;
  outcome_.next_offset = receipt.offset + receipt.count;
  if (receipt.replayed) return count_found(batch);
  outcome_.stored_count += batch.line_count;
  outcome_.stored_bytes += batch.input_bytes;
  outcome_.next_line = batch.first_line + batch.line_count;
}

void identity_session::count_found(const line_batch& batch) {
  outcome_.found_count += batch.line_count;
  outcome_.found_bytes += batch.input_bytes;
  outcome_.next_line = batch.first_line + batch.line_count;
}

}  // namespace cairn::cli
