// What users give to the command line: files in any encoding, indented JSON, times, and text for a
// terminal.
#include "apps/cairn/append/line_source.hpp"
#include "apps/cairn/append/topic_batch.hpp"
#include "apps/cairn/read/read_start.hpp"
#include "apps/session/visible_text.hpp"
#include "net/records/append_body.hpp"
#include "net/text/rfc3339.hpp"
#include "net/text/scan.hpp"

#include <cstdint>
#include <sys/mman.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

void check_pieces_do_not_matter(std::string_view bytes) {
  net::saved_text_decoder at_once;
  net::saved_text_decoder bytewise;
  std::string whole;
  std::string pieces;
  at_once.add(bytes, whole);
  for (std::size_t i = 0; i < bytes.size(); ++i)
    bytewise.add(bytes.substr(i, 1), pieces);
  const bool same_end = at_once.finish(whole).ok() == bytewise.finish(pieces).ok();
  CAIRN_CHECK(same_end && whole == pieces, "the text depends on its pieces");
  const auto saved = net::decode_saved_text(bytes);
  CAIRN_CHECK(!saved || *saved == net::without_byte_order_mark(whole),
              "a file differs from a pipe");
}

// Joining neither spoils nor mends a value.
void check_joining(std::string_view text) {
  json_joiner joiner;
  auto state = json_joiner::state::open;
  std::string_view rest = net::trim_json_end(text);
  while (state == json_joiner::state::open && !rest.empty())
    state = joiner.add(net::take_until(rest, "\n"));
  auto& checker = net::thread_json_checker();
  const bool joined =
      state == json_joiner::state::complete && rest.empty() && checker.check(joiner.text()).ok();
  CAIRN_CHECK(joined == checker.check(text).ok(), "joining changed the verdict");
}

// Whatever the node accepts for a stream, it accepts for a topic, with the same number of records.
void check_topic_body(const line_batch& batch) {
  net::append_body_options options;
  options.content_type = "application/vnd.cairn.records+json";
  const auto whole = net::parse_append_body(batch.records_body(), options);
  const auto parts = net::parse_appends(topic_body(batch, "t", {3, 1}, "p"));
  CAIRN_CHECK(whole.ok() == parts.ok(), "the partitions changed the verdict");
  if (!parts) return;
  std::uint64_t count = 0;
  for (const net::stream_append& part : *parts)
    count += part.batch.record_count;
  CAIRN_CHECK(count == batch.count(), "{} of {} records", count, batch.count());
}

void check_batches(std::string_view bytes, line_source_options options) {
  const int file = ::memfd_create("input", MFD_CLOEXEC);
  const auto written = ::pwrite(file, bytes.data(), bytes.size(), 0);
  CAIRN_CHECK(written == static_cast<ssize_t>(bytes.size()), "cannot write the input");
  options.batch_lines_max = 3;
  options.line_bytes_max = 1000;
  line_source source(file, std::move(options));
  std::uint64_t next_line = 1;
  for (auto batch = source.next(); batch; batch = source.next()) {
    const std::optional<line_batch>& got = *batch;
    if (!got) break;
    std::string_view rest = got->body;
    for (const line_record& record : got->records) {
      const std::string_view line = net::take_until(rest, "\n");
      CAIRN_CHECK(
          record.is_bytes ? !net::is_utf8(line) : net::thread_json_checker().check(line).ok(),
          "invalid record at line {}", record.first_line);
      CAIRN_CHECK(next_line <= record.first_line && record.first_line < record.next_line,
                  "line {} is out of order", record.first_line);
      next_line = record.next_line;
    }
    CAIRN_CHECK(rest.empty(), "more lines than records");
    check_topic_body(*got);
    for (rest = got->labels; !rest.empty();) {
      const std::string object = '{' + std::string(net::take_until(rest, "\n")) + R"("value":0})";
      CAIRN_CHECK(net::thread_json_checker().check(object).ok(), "invalid key or headers");
    }
  }
  ::close(file);
}

}  // namespace

}  // namespace cairn::cli

extern "C" int command_input_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  cli::check_pieces_do_not_matter(bytes);
  cli::check_joining(bytes);
  // A few compressed bytes can be millions of lines.
  if (!net::compression_of(bytes)) {
    cli::check_batches(bytes, {.format = cli::line_format::json});
    cli::check_batches(bytes, {.format = cli::line_format::text});
    cli::check_batches(bytes, {.format = cli::line_format::csv});
    cli::check_batches(bytes, {.format = cli::line_format::csv, .csv = {.has_no_header = true}});
    cli::check_batches(bytes, {.format = cli::line_format::records});
    cli::check_batches(bytes, {.labels = {.key = cli::record_label{"a", true}}});
    cli::check_batches(bytes, {.labels = {.key = cli::record_label{"a.b", true}}});
  }
  const auto time = cli::http_time_of(bytes);
  CAIRN_CHECK(!time || net::parse_time(*time), "a node would refuse the time");
  CAIRN_CHECK(!time || cli::moment_of(bytes), "a time is no moment");
  CAIRN_CHECK(time || cli::moment_of(bytes).value_or(0) >= 0, "an age goes past 1970");
  const std::string shown = cli::visible_text(bytes);
  CAIRN_CHECK(net::is_utf8(shown) && shown.find('\033') == std::string::npos &&
                  cli::visible_text(shown) == shown,
              "a control character gets through");
  return 0;
}
