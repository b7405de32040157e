#include "apps/cairn/append/line_source.hpp"

#include "storage/base/text.hpp"
#include "tests/support/mentions.hpp"

#include <array>
#include <csignal>
#include <doctest/doctest.h>
#include <string>
#include <thread>
#include <unistd.h>
#include <vector>

using namespace cairn;
using namespace cairn::cli;

namespace {

// A pipe that a thread fills, so that any amount of input fits.
class input {
public:
  explicit input(std::string text, bool keeps_open = false) {
    // The reader may go before everything is written.
    std::signal(SIGPIPE, SIG_IGN);
    REQUIRE(::pipe(ends_.data()) == 0);
    writer_ = std::thread([this, text = std::move(text), keeps_open] {
      std::string_view rest = text;
      while (!rest.empty()) {
        const auto written = ::write(ends_[1], rest.data(), rest.size());
        if (written <= 0) break;
        rest.remove_prefix(static_cast<std::size_t>(written));
      }
      if (!keeps_open) close_writer();
    });
  }
  ~input() {
    ::close(ends_[0]);
    writer_.join();
    if (ends_[1] >= 0) close_writer();
  }
  input(const input&) = delete;
  input& operator=(const input&) = delete;

  void write_all() {
    writer_.join(), writer_ = std::thread([] {});
  }
  [[nodiscard]] int descriptor() const { return ends_[0]; }

private:
  void close_writer() {
    ::close(ends_[1]);
    ends_[1] = -1;
  }
  std::array<int, 2> ends_{-1, -1};
  std::thread writer_;
};

std::vector<line_batch> all(line_source& source) {
  std::vector<line_batch> batches;
  while (true) {
    auto batch = source.next();
    REQUIRE_MESSAGE(batch.ok(), (batch.ok() ? "" : batch.error().detail));
    if (!*batch) return batches;
    batches.push_back(**batch);
  }
}

}  // namespace

TEST_CASE("line source: lines become batches, the last end may be missing") {
  const input pipe("1\n{\"a\":2}\r\n3");
  line_source source(pipe.descriptor(), {});
  std::string body;
  std::uint64_t bytes = 0;
  for (const auto& batch : all(source)) {
    body += batch.body;
    bytes += batch.input_bytes();
  }
  CHECK(body == "1\n{\"a\":2}\n3\n");
  CHECK(bytes == 12);
  CHECK(source.next_line() == 4);
}

TEST_CASE("line source: batches keep their bounds") {
  std::string text;
  for (int i = 0; i < 1000; ++i)
    text += std::to_string(i) + "\n";
  const input pipe(text);
  line_source_options options;
  options.batch_lines_max = 64;
  options.batch_bytes_max = 100;
  line_source source(pipe.descriptor(), options);
  std::uint64_t expected_line = 1;
  std::string body;
  for (const auto& batch : all(source)) {
    CHECK(batch.count() <= 64);
    CHECK(batch.body.size() <= 101);
    CHECK(batch.first_line() == expected_line);
    expected_line += batch.count();
    body += batch.body;
  }
  CHECK(body == text);
}

TEST_CASE("line source: a line over the batch size is a batch of its own") {
  const std::string long_line = "\"" + std::string(600'000, 'x') + "\"";
  const input pipe("1\n" + long_line + "\n2\n");
  line_source_options options;
  options.batch_bytes_max = 1000;
  line_source source(pipe.descriptor(), options);
  const auto batches = all(source);
  REQUIRE(batches.size() == 3);
  CHECK(batches[1].body == long_line + "\n");
}

TEST_CASE("line source: a bad line is named after the good ones were handed out") {
  const input pipe("1\n2\n{bad}\n4\n");
  line_source_options options;
  options.name = "x.ndjson";
  line_source source(pipe.descriptor(), options);
  std::uint64_t lines = 0;
  auto batch = source.next();
  for (; batch.ok(); batch = source.next())
    lines += (**batch).count();
  CHECK(lines == 2);
  CHECK(batch.code() == errc::invalid_argument);
  CHECK(testing::mentions(batch.error().detail, {"x.ndjson", "line 3", "byte 1"}));
  CHECK(source.next_line() == 3);
  CHECK_FALSE(source.next().ok());
}

TEST_CASE("line source: overlong and unreadable input is refused") {
  const input endless(std::string(2'000'000, 'x'));
  line_source_options options;
  options.line_bytes_max = 1'000'000;
  line_source with_endless(endless.descriptor(), options);
  CHECK(testing::mentions(with_endless.next().error().detail, {"line 1", "1000000"}));
  CHECK_FALSE(line_source(9999, {}).next().ok());
}

TEST_CASE("line source: text lines become JSON strings, or bytes if they are not UTF-8") {
  const input pipe("say \"hi\"\n\ngr\xc3\xbc\xc3\x9f\n\xff\n");
  line_source_options options;
  options.format = line_format::text;
  line_source source(pipe.descriptor(), options);
  const auto batches = all(source);
  REQUIRE(batches.size() == 1);
  CHECK(batches[0].records_body() == R"({"records":[{"value":"say \"hi\""},{"value":""},)"
                                     R"({"value":"grüß"},{"value_base64":"/w=="}]})");
}

TEST_CASE("line source: a batch counts an indented value once, and ends between values") {
  const input pipe("\n{\n  \"a\": 1\n}\n \n[\n]\n3\n\n");
  line_source source(pipe.descriptor(), {.batch_lines_max = 2, .full_batches = true});
  const auto batches = all(source);
  REQUIRE(batches.size() == 2);
  CHECK(batches[0].body == "{\"a\":1}\n[]\n");
  CHECK(lines_text(batches[0].first_line(), batches[0].next_line()) == "lines 2 to 7");
  CHECK(lines_text(batches[1].first_line(), batches[1].next_line()) == "line 8");
}

TEST_CASE("line source: a cut line is refused without waiting for the end of the pipe") {
  input pipe("{\"a\":[1,\n{\"b\":2}\n{\"c\":3}\n", true);
  pipe.write_all();
  line_source source(pipe.descriptor(), {});
  CHECK(testing::mentions(source.next().error().detail, {"line 1", "line 3"}));
  CHECK(source.line_after_invalid() == 2);
}

TEST_CASE("line source: an endless indented value is refused at the limit") {
  std::string text = "[\n";
  for (int i = 0; i < 1000; ++i)
    text += "  1,\n";
  const input pipe(text, true);
  line_source source(pipe.descriptor(), {.line_bytes_max = 100});
  CHECK(testing::mentions(source.next().error().detail, {"line 1", "100 bytes"}));
}

TEST_CASE("line source: available lines form a batch while more input is awaited") {
  input pipe("1\n2\npart", true);
  pipe.write_all();
  line_source source(pipe.descriptor(), {});
  const auto batch = source.next();
  REQUIRE(batch.ok());
  CHECK((**batch).body == "1\n2\n");
}

TEST_CASE("line source: lines can be skipped") {
  const input pipe("bad\n2\n3\n");
  line_source source(pipe.descriptor(), {});
  CHECK(source.skip_lines(1).ok());
  const auto batch = source.next();
  REQUIRE(batch.ok());
  CHECK((**batch).first_line() == 2);
  CHECK((**batch).input_bytes() == 4);
  CHECK(testing::mentions(source.skip_lines(5).error().detail, {"3 lines"}));
}
