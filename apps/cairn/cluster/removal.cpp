#include "apps/cairn/cluster/removal.hpp"

#include "apps/cairn/read/read_start.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/visible_text.hpp"
#include "net/client/server_address.hpp"
#include "net/text/rfc3339.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <tuple>

namespace cairn::cli {

namespace {

struct stream_extent {
  std::uint64_t lowest_offset = 0;
  std::uint64_t next_offset = 0;
  std::uint64_t bytes = 0;
  std::uint64_t idle_ms = 0;
  std::uint32_t partitions = 1;  // of the Kafka topic that starts with this stream
  bool has_gaps = false;         // by compaction, so a count of offsets is too high

  [[nodiscard]] std::uint64_t count() const { return next_offset - lowest_offset; }
};

struct removal_forecast {
  stream_extent before;  // with several partitions, the offsets are sums
  std::uint64_t count = 0;
  std::uint64_t count_by_size = 0;  // an estimate, because records differ in size
  bool deletes = false;
  std::uint32_t topic_partitions = 1;  // also those that a trim leaves alone
  std::string cause{};                 // for a setting, whose unit may have been mistaken
};

std::uint64_t wall_clock_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
}

// Linearizable, so that it counts the records that were appended a moment ago.
result<stream_extent> extent_of(net::log_client& client, const std::string& stream) {
  const auto body = client.get(net::stream_path(stream) + "?consistency=linearizable");
  if (!body) return body.error();
  const auto told = net::answer_object(*body);
  const auto lowest = net::number_of(told, "lowest_offset");
  const auto next = net::number_of(told, "next_offset");
  if (!lowest || next < lowest) return error{errc::corruption, "invalid response from the node"};
  unix_ms active_ms = 0;
  for (const char* name : {"created", "last_append"})
    active_ms = std::max(active_ms, net::parse_time(net::text_of(told, name)).value_or(0));
  const std::uint64_t now_ms = wall_clock_ms();
  const std::uint64_t partitions = std::clamp<std::uint64_t>(
      net::number_of(told, "partitions").value_or(1), 1, k_partitions_max);
  return stream_extent{
      *lowest,
      next.value_or(0),
      net::number_of(told, "bytes").value_or(0),
      now_ms - std::min(now_ms, static_cast<std::uint64_t>(active_ms)),
      static_cast<std::uint32_t>(partitions),
      told.contains("live_bytes") || net::number_of(told, "compacted_offset") > 0U};
}

/// 0: the change sets no such limit.
std::uint64_t new_limit(const removal& change, const std::string& name) {
  const auto found = change.settings.find(name);
  return found == change.settings.end() ? 0 : found->second.value_or(0);
}

bool may_remove(const removal& change) {
  const auto names = {"retention_ms", "retention_bytes", "retention_records", "expire_ms"};
  return change.deletes || change.before_offset ||
         std::ranges::any_of(names, [&](const char* name) { return new_limit(change, name) > 0; });
}

result<removal_forecast> forecast_of_stream(net::log_client& client, const removal& change) {
  const auto now = extent_of(client, change.stream);
  if (!now) return now.error();
  removal_forecast made{.before = *now, .deletes = change.deletes};
  const auto keep_from = [&](std::uint64_t offset, std::string cause) {
    // The node refuses a trim beyond the end.
    if (offset <= now->lowest_offset + made.count || offset > now->next_offset) return;
    made.count = offset - now->lowest_offset;
    made.cause = std::move(cause);
  };
  keep_from(change.deletes ? now->next_offset : change.before_offset.value_or(0), "");
  if (const auto kept = new_limit(change, "retention_records"); kept > 0 && kept < now->count())
    keep_from(now->next_offset - kept, "only the newest " + count_text(kept) + " are kept");
  if (const auto age_ms = new_limit(change, "retention_ms"); age_ms > 0) {
    const std::uint64_t now_ms = wall_clock_ms();
    const auto first = offset_in_stream(
        client, change.stream, {{.time = std::to_string(now_ms - std::min(now_ms, age_ms))}});
    if (!first) return first.error();
    keep_from(std::min(first->offset.value_or(0), now->next_offset),
              "records are kept for " + duration_text(age_ms));
  }
  if (const auto kept = new_limit(change, "retention_bytes"); kept > 0 && kept < now->bytes) {
    const double share = 1 - static_cast<double>(kept) / static_cast<double>(now->bytes);
    made.count_by_size = std::max<std::uint64_t>(
        1, static_cast<std::uint64_t>(share * static_cast<double>(now->count())));
    if (made.count_by_size > made.count) made.cause = "the size limit is " + bytes_text(kept);
  }
  // The node refuses to let `default` expire.
  if (const auto idle_ms = new_limit(change, "expire_ms");
      idle_ms > 0 && idle_ms <= now->idle_ms && change.stream != "default") {
    made.deletes = true;
    made.count = now->count();
    made.cause = "the stream is deleted after " + duration_text(idle_ms) + " without an append";
  }
  return made;
}

// A trim concerns one stream; settings and deletions concern all partitions of a topic.
result<removal_forecast> forecast_of(net::log_client& client, const removal& change) {
  auto all = forecast_of_stream(client, change);
  if (!all) return all;
  all->topic_partitions = all->before.partitions;
  if (change.before_offset) all->before.partitions = 1;
  removal part = change;
  for (std::uint32_t i = 1; i < all->before.partitions; ++i) {
    part.stream = partition_stream(change.stream, i);
    const auto one = forecast_of_stream(client, part);
    if (!one) return one.error();
    all->before.lowest_offset += one->before.lowest_offset;
    all->before.next_offset += one->before.next_offset;
    all->count += one->count;
    all->count_by_size += one->count_by_size;
    if (all->cause.empty()) all->cause = one->cause;
  }
  return all;
}

result<std::uint64_t> sum_of_lowest_offsets(net::log_client& client, const std::string& stream,
                                            std::uint32_t partitions) {
  std::uint64_t sum = 0;
  for (std::uint32_t i = 0; i < partitions; ++i) {
    const auto now = extent_of(client, partition_stream(stream, i));
    if (!now) return now.error();
    sum += now->lowest_offset;
  }
  return sum;
}

std::string removal_text(const removal& change, const removal_forecast& forecast,
                         std::uint64_t count) {
  const std::uint64_t total = std::max(count, forecast.before.count());
  const std::uint32_t partitions = forecast.before.partitions;
  return fmt::format("{} of {} from {}{}{}", count_of(count, "record"), count_text(total),
                     partitions > 1 ? fmt::format("the {} partitions of ", partitions) : "",
                     change.stream, forecast.cause.empty() ? "" : ": " + forecast.cause);
}

void warn_of_partitions(const removal& change, std::uint32_t partitions) {
  if (partitions == 1) return;
  if (change.before_offset) {
    print_warning(
        "{0} is a topic with {1} partitions, and this trims only "
        "partition 0. Each has its own offsets: trim {0}~1 and the others "
        "too, or use 'cairn streams set {0} --retention-ms TIME'",
        change.stream, partitions);
  } else if (new_limit(change, "retention_records") + new_limit(change, "retention_bytes") > 0) {
    print_error(fmt::format("note: the limit applies to each of the {} partitions of {}",
                            partitions, change.stream));
  }
}

// Empty: nothing would be removed.
std::string removal_question(const removal& change, const result<removal_forecast>& forecast) {
  if (!forecast) {
    return fmt::format("This may remove records from {}. They cannot be counted: {}.",
                       change.stream, forecast.error().detail);
  }
  const std::uint64_t count = std::max(forecast->count, forecast->count_by_size);
  if (count == 0) return {};
  const char* const doubt = count > forecast->count ? "about " : "";
  return fmt::format("This removes {}{}.", forecast->before.has_gaps ? "up to " : doubt,
                     removal_text(change, *forecast, count));
}

void say_removed(net::log_client& client, const removal& change,
                 const result<removal_forecast>& counted) {
  if (!counted) return print_error("cannot count the removed records: " + counted.error().detail);
  const removal_forecast& forecast = *counted;
  // Expiry by age can be late, so the forecast counts too.
  std::uint64_t count = forecast.count;
  const bool has_count = count > 0 && new_limit(change, "retention_records") > 0 &&
                         new_limit(change, "retention_ms") == 0;
  if ((forecast.count_by_size > 0 || has_count) && !forecast.deletes) {
    const auto after = sum_of_lowest_offsets(client, change.stream, forecast.before.partitions);
    const std::uint64_t lowest = forecast.before.lowest_offset;
    // With compaction or transactions, the leader must first count what is live.
    if (after && *after == lowest && (has_count || forecast.before.has_gaps))
      return print_visibly(stderr,
                           "Any records over the limit are removed shortly. Replaced and aborted "
                           "ones do not count.\n");
    if (after && has_count) count = 0;
    count = std::max(count, after ? *after - std::min(*after, lowest) : forecast.count_by_size);
  }
  print_visibly(
      stderr, fmt::format("Removed {}{}.\n", forecast.before.has_gaps && count > 0 ? "up to " : "",
                          removal_text(change, forecast, count)));
}

}  // namespace

undo_hint::undo_hint(command_session& session, std::string stream)
    : session_(session), stream_(std::move(stream)), new_from_(0) {
  const status listed = session_.api().removals("", [this](const auto& newest) {
    new_from_ = net::number_of(newest, "position").value_or(0) + 1;
    return false;
  });
  if (!listed) new_from_.reset();
}

void undo_hint::say(bool has_removed) const {
  std::string text;
  const auto look = [&](const boost::json::object& one) {
    const std::uint64_t position = net::number_of(one, "position").value_or(0);
    if (position < new_from_) return false;
    const std::string stream = net::text_of(one, "stream");
    if (stream != stream_ && first_partition_of(stream) != stream_) return true;
    text = fmt::format("To undo it, until {}: ", text_in(one, "until"));
    if (stream_.empty()) {
      text +=
          fmt::format("correct the setting, and run: cairn undo --position {} --as old/", position);
    } else if (text_in(one, "kind") == "delete") {
      text += "cairn undo " + stream_;
    } else {
      text += fmt::format("cairn undo {} --as old/{}", stream_, first_partition_of(stream_));
    }
    for (const std::string& word : connection_words(session_.options))
      text += ' ' + quoted_for_shell(word);
    // A merge cannot undo the cluster's retention, or replace the stream 'default'.
    if (!stream_.empty() && first_partition_of(stream_) != k_default_stream) {
      text +=
          text_in(one, "kind") == "delete"
              ? "\nIf a writer has created the stream again, add --merge."
              : "\nTo put the records back into the stream itself, use --merge instead of --as.";
    }
    text += "\nThe time for an undo ends sooner if disk space or memory is short.";
    return false;
  };
  const std::string topic(first_partition_of(stream_));
  const bool is_known = new_from_ && session_.api().removals(topic, std::cref(look)).ok();
  if (text.empty() && has_removed) {
    const auto kept_ms = is_known ? 0 : session_.api(read_mode::linearizable).setting("undo_ms");
    text = kept_ms == 0U
               ? "This cannot be undone, except from a backup."
               : fmt::format("An admin may be able to undo it within {}: see 'cairn undo'.",
                             kept_ms ? duration_text(*kept_ms) : "the cluster's undo_ms");
  }
  if (!text.empty()) print_visibly(stderr, text + '\n');
}

status run_removal(const removal& change, command_session& session,
                   const std::function<status(net::log_client&)>& apply, const std::string& done) {
  net::log_client& client = session.client();
  const bool asks = session.would_ask();
  const bool compacts = new_limit(change, "compact") != 0;
  const std::string of_compaction =
      "This removes all but the latest record of each key from " + change.stream + ".";
  if (auto agreed = asks && compacts ? session.confirm(of_compaction) : status(); !agreed)
    return agreed;
  std::optional<result<removal_forecast>> counted;
  if (may_remove(change) && (asks || !session.options.quiet || change.before_offset)) {
    auto forecast = forecast_of(client, change);
    if (!forecast && exit_code_of(client.failure()) != exit_failed) return forecast.error();
    if (forecast) warn_of_partitions(change, forecast->topic_partitions);
    const bool missing = forecast.code() == errc::not_found;  // `apply` will say so
    const std::string question = asks && !missing ? removal_question(change, forecast) : "";
    if (!question.empty()) {
      if (auto agreed = session.confirm(question); !agreed) return agreed;
      forecast = forecast_of(client, change);  // time has passed
    }
    counted = std::move(forecast);
  }
  std::optional<undo_hint> hint;
  if (counted && !session.options.quiet) hint.emplace(session, change.stream);
  if (const status applied = apply(client); !applied) return applied.error();
  if (session.options.quiet) return {};
  fmt::print("{}\n", done);
  std::ignore = std::fflush(stdout);
  if (compacts && !asks) print_visibly(stderr, of_compaction + '\n');
  if (counted) say_removed(client, change, *counted);
  if (hint && counted) hint->say(!*counted || (*counted)->count + (*counted)->count_by_size > 0);
  return {};
}

}  // namespace cairn::cli
