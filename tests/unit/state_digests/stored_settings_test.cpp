// Every stream setting survives in commands, rows and pages, and a new one changes no stored byte.
#include "proto/backup_page.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing {
namespace {

using namespace std::string_literals;

proto::backup_page page_with(const stream_settings& settings) {
  return {.defaults = {{"p", settings}}};
}

std::string command_with(const stream_settings& settings) {
  return std::string(
      write_of({.stream = "s", .what = proto::op::create{naming(settings)}}).payload.text());
}

TEST_CASE("stream settings: each one survives in commands, checkpoints and pages") {
  for (const stream_setting& setting : k_stream_settings) {
    INFO(std::string(setting.name));
    stream_settings wanted;
    wanted.*setting.value = setting.value == &stream_settings::compact ? 1 : 5000;
    checked_state s;
    s.apply({log_index(1),
             s.term,
             raft::entry_kind::control,
             0,
             0,
             {},
             s.now_ms,
             actors::encode_control({{}, 0, proto::k_cluster_version_max})});
    REQUIRE(s({.stream = "s", .what = proto::op::create{naming(wanted)}}).code == errc::none);
    REQUIRE(s({.stream = "p", .what = proto::op::set_defaults{naming(wanted)}}).code == errc::none);
    CHECK(s.loaded->find("s")->settings() == wanted);
    CHECK(s.loaded->defaults_for("p") == wanted);

    settings_change back;
    back.at(number_of_setting(setting.value)) = k_usual_settings.*setting.value;
    REQUIRE(s({.stream = "s", .what = proto::op::configure{back}}).code == errc::none);
    CHECK(s.loaded->find("s")->settings() == k_usual_settings);

    proto::backup_page page = page_with(wanted);
    page.streams.resize(2);
    page.streams[1].settings = wanted;
    const auto bytes = shared_bytes::from(proto::encode_page(page));
    const auto read = proto::decode_page(bytes);
    REQUIRE(read.ok());
    CHECK(read->defaults.at(0).second == wanted);
    CHECK(read->streams.at(0).settings == k_usual_settings);
    CHECK(read->streams.at(1).settings == wanted);
    const bool is_further = number_of_setting(setting.value) >= k_frozen_settings;
    CHECK(proto::newest_further_setting(bytes.span()) == (is_further ? &setting : nullptr));
  }
}

TEST_CASE("stream settings: the first nine keep their bytes") {
  const stream_settings nine{1, 2, 3, 4, 5, 1, 2, 3, 4};
  CHECK(command_with(nine) == "\x1a\x0f\1\2\1s\0\0\2\3\4\5\6\2\3\4\5"s);
  CHECK(proto::encode_page(page_with(nine)) ==
        "\2\0\0\0\0\0\0\0\0\1\0\0\1p\1\2\3\4\5\1\2\3\4\0\0\0\0"s);
}

TEST_CASE("stream settings: a further one that is unknown, frozen or malformed is refused") {
  for (const std::string& further : {"\x0a\4\x08\x63\x10\1"s, "\x0a\4\x08\1\x10\1"s, "\x0a"s}) {
    std::string command = "\x1a";
    put_text(command, command_with({.compact = 1}).substr(2) + further);
    byte_span rest = as_byte_span(command);
    std::vector<proto::command> parts;
    CHECK_FALSE(proto::next_write(rest, parts));

    std::string page = proto::encode_page(page_with({.compact = 1}));
    page[0] = 3;
    put_text(page, further);
    CHECK(proto::decode_page(shared_bytes::from(std::move(page))).code() == errc::unsupported);
  }
}

}  // namespace
}  // namespace cairn::testing
