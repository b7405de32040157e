// Prints the records of one stream.
#include "apps/backup/take/backup.hpp"
#include "apps/cairn/read/reading.hpp"
#include "apps/session/progress_bar.hpp"
#include "net/client/answers.hpp"
#include "net/client/server_address.hpp"
#include "net/text/rfc3339.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <thread>
#include <unistd.h>

namespace cairn::cli {

namespace {

// Reads page by page up to the current end of the stream. The first page is a linearizable read, to
// include every acknowledged record. Without a leader it reads what the node has, with a warning.
class reading {
public:
  reading(command_session& session, print_format format)
      : client_(session.client()),
        printer_(format, out_),
        bar_(!session.options.quiet && ::isatty(STDOUT_FILENO) != 1) {}

  status run(const std::string& stream, net::read_from start, const reading_plan& plan) {
    std::optional<std::uint64_t> end;
    filter_warning warning;
    bool is_late = false;
    while (!is_late && count_ < plan.limit &&
           !(end && start.offset && *start.offset >= *end && count_ > 0)) {
      net::read_call call;
      call.stream = stream;
      call.from = start;
      call.where = plan.where;
      call.limit = std::min(plan.limit - count_, k_page_records);
      call.linearizable = !end && !without_leader_;
      const auto page = client_.read(call, [&](const net::stored_record& record) {
        is_late = plan.until && net::parse_time(record.timestamp) >= plan.until;
        if (is_late) return false;
        printer_.print(record);
        bar_.update({++count_, bytes_ += record.json.size(), std::nullopt});
        return true;
      });
      if (!page && !goes_on(page.error())) {
        bar_.clear();
        out_.flush();
        return page.error();
      }
      if (!page) continue;
      warning.add_page(page->warning, page->fields_found);
      if (page->count == 0) break;
      if (!end) end = page->end_offset;
      start = page->next;
    }
    bar_.clear();
    printer_.finish();
    warning.show();
    return {};
  }

private:
  bool goes_on(const error& why) {
    const auto& refused = client_.failure().refused;
    const bool no_leader =
        refused && (refused->status == 503 || refused->status == 504) && !backup::is_of_bucket(why);
    if (!no_leader || without_leader_ || count_ > 0) return false;
    without_leader_ = true;
    bar_.clear();
    print_error(why.detail + "; printing the records of one node, which may not be the latest");
    return true;
  }

  net::log_client& client_;
  output out_;
  record_printer printer_;
  progress_bar bar_;
  std::uint64_t count_ = 0;
  std::uint64_t bytes_ = 0;
  bool without_leader_ = false;
};

// Whoever takes the stream for the whole topic would miss records without noticing.
void mention_partitions(const std::string& stream, std::uint64_t count) {
  if (count < 2 || stream.contains('~')) return;
  print_warning(
      "this is only partition 0 of a Kafka topic with {0} partitions. The {1}. To read "
      "all: cairn read --topic {2}",
      count,
      count == 2 ? fmt::format("other is the stream {}~1", stream)
                 : fmt::format("others are the streams {0}~1 to {0}~{1}", stream, count - 1),
      stream);
}

void mention_unseen_records(net::log_client& client, const std::string& stream) {
  const auto described = client.get(net::stream_path(stream));
  if (!described) return;
  const auto about = net::answer_object(*described);
  std::fflush(stdout);
  mention_partitions(stream, net::number_of(about, "partitions").value_or(1));
  if (const auto stable = net::number_of(about, "stable_offset")) {
    print_warning(
        "the records from offset {} on wait for an open transaction. To see "
        "it: cairn transactions",
        *stable);
  }
}

status report_stream_failure(const error& why, const std::string& stream, const reading_plan& plan,
                             command_session& session) {
  status failed = session.report(why);
  if (why.code != errc::not_found || !plan.start.cursor.empty()) return failed;
  const auto folder = session.client().list({.prefix = stream + '/', .limit = 1});
  if (folder && !folder->streams.empty()) {
    fmt::print(stderr, "  For the streams in the folder of that name, use --prefix {}/\n", stream);
  } else if (plan.follow) {
    fmt::print(stderr, "  To follow it before its first append, run: cairn streams create {}\n",
               stream);
  }
  return failed;
}

status follow_stream(const std::string& stream, const net::read_from& start,
                     const reading_plan& plan, command_session& session) {
  output out;
  record_printer printer(plan.format, out);
  auto left = plan.limit;
  const auto print = [&](const net::stored_record& record) {
    printer.print(record);
    out.flush();
    return --left > 0;
  };
  const auto ended = session.client().follow(stream, start, print, plan.where);
  if (interrupted().load()) return session.end_with(exit_interrupted);
  if (!ended) return report_stream_failure(ended.error(), stream, plan, session);
  printer.finish();
  return {};
}

result<net::read_from> open_cursor(const std::string& stream, const reading_plan& plan,
                                   command_session& session) {
  net::log_client& client = session.client();
  auto place = client.cursor_place(stream, plan.cursor);
  if (place) mention_unused_start(plan, session);
  if (place.code() != errc::not_found) return place;
  place = offset_in_stream(client, stream, plan.start);
  if (!place) return place;
  if (auto good = client.set_cursor(stream, plan.cursor, *place->offset); !good)
    return good.error();
  return place;
}

// The move is conditional on the cursor's previous offset, which detects a second reader. Printing
// may have taken long, so it also looks whether the stream is still the same.
status move_cursor(net::log_client& client, const std::string& stream, const reading_plan& plan,
                   const net::read_from& from, std::uint64_t to) {
  const auto now = client.cursor_place(stream, plan.cursor);
  if (!now) return now.error();
  if (from.stream_id != 0 && now->stream_id != 0 && now->stream_id != from.stream_id) {
    return error{errc::stream_deleted,
                 fmt::format("stream '{}' was deleted and created again", stream)};
  }
  return client.set_cursor(stream, plan.cursor, to, from.offset);
}

bool is_being_copied(const error& why) {
  return why.code == errc::unavailable && why.detail.contains("is being restored");
}

// A merge gives the name to a new stream, which has the cursor once it is finished. That may take
// hours, so --retry does not limit the wait. Nothing: `why` has another cause, or the cursor has
// gone with its stream.
std::optional<net::read_from> place_in_successor(net::log_client& client, const std::string& stream,
                                                 const reading_plan& plan,
                                                 const net::read_from& from, const error& why) {
  const bool may_be_replaced = why.code == errc::stream_deleted ||
                               why.code == errc::expected_offset_missed || is_being_copied(why);
  while (plan.follow && may_be_replaced && !interrupted().load()) {
    const auto place = client.cursor_place(stream, plan.cursor);
    if (place && place->stream_id != from.stream_id) {
      print_warning(
          "stream '{}' was replaced, for example by a merge. Continuing at offset {}, where the "
          "cursor {} now is, so records may repeat",
          stream, place->offset.value_or(0), plan.cursor);
      return *place;
    }
    if (place || !is_being_copied(place.error())) break;
    const std::chrono::milliseconds pause(500);
    std::this_thread::sleep_for(pause);  // tidy-ok: a blocking call on its caller's thread
  }
  return std::nullopt;
}

status print_at_cursor(const std::string& stream, const reading_plan& plan,
                       command_session& session) {
  const auto opened = open_cursor(stream, plan, session);
  if (!opened) return report_stream_failure(opened.error(), stream, plan, session);
  if (!session.options.quiet) mention_unseen_records(session.client(), stream);
  const auto saver = session.open(side_client::ignores_signals);
  if (!saver) return session.usage(saver.error().detail);
  output out;
  record_printer printer(plan.format, out);
  net::read_call call{.stream = stream,
                      .from = *opened,
                      .linearizable = true,
                      .where = plan.where,
                      .reports_progress = true};
  std::optional<std::uint64_t> end;
  filter_warning warning;
  for (auto left = plan.limit; left > 0;) {
    std::optional<std::uint64_t> next;
    std::uint64_t printed = 0;
    call.limit = std::min(left, k_page_records);
    const auto page = session.client().read(call, [&](const net::stored_record& record) {
      printer.print(record);
      next = record.offset + 1;
      ++printed;
      return true;
    });
    out.flush();
    left -= printed;
    if (page && page->next.offset > call.from.offset) next = page->next.offset;  // passes a gap
    const status moved = next ? move_cursor(**saver, stream, plan, call.from, *next) : status();
    if (!moved || !page) {
      const error& why = moved ? page.error() : moved.error();
      if (const auto place = place_in_successor(**saver, stream, plan, call.from, why)) {
        call.from = *place;
        call.linearizable = true;  // a follower may not have the new stream yet
        end.reset();
        continue;
      }
    }
    if (!moved) return session.report(moved.error(), saver->get());
    if (interrupted().load()) return session.end_with(exit_interrupted);
    if (!page) return page.error();
    if (!end) end = page->end_offset;
    warning.add_page(page->warning, page->fields_found);
    const bool is_at_end = !next || (end && next >= end);
    if (is_at_end) warning.show();
    if (is_at_end && !plan.follow) break;
    call.from = page->next;
    call.linearizable = false;
    if (plan.follow) call.wait = call.where.empty() ? k_long_poll : k_filtered_poll;
  }
  printer.finish();
  warning.show();
  return {};
}

}  // namespace

status print_stream_records(const reading_plan& plan, command_session& session) {
  net::log_client& client = session.client();
  const std::string stream = plan.stream.value_or("default");
  if (!plan.cursor.empty()) return print_at_cursor(stream, plan, session);
  const auto start = start_in_stream(client, stream, plan.start);
  if (!start) return report_stream_failure(start.error(), stream, plan, session);
  if (plan.follow) {
    if (!session.options.quiet) mention_unseen_records(client, stream);
    return follow_stream(stream, *start, plan, session);
  }
  if (auto done = reading(session, plan.format).run(stream, *start, plan); !done)
    return report_stream_failure(done.error(), stream, plan, session);
  if (!session.options.quiet) mention_unseen_records(client, stream);
  return {};
}

}  // namespace cairn::cli
