// Commands keep the bytes and the effects that released programs gave them.
#include "tests/support/paths.hpp"
#include "tests/unit/streams/checked_state.hpp"

#include <fmt/format.h>
#include <fstream>
#include <sstream>

namespace cairn::testing {
namespace {

struct golden_write {
  std::string name;
  std::string bytes;
  std::uint32_t positions = 0;
  std::string effect;
};

std::vector<golden_write> golden_writes() {
  std::vector<golden_write> writes;
  std::ifstream file(source_path("tests/data/golden/commands_v2.txt"));
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    golden_write& write = writes.emplace_back();
    std::string hex;
    std::istringstream(line) >> write.name >> hex >> write.positions >> write.effect;
    for (std::size_t i = 0; i < hex.size(); i += 2)
      write.bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
  }
  REQUIRE(writes.size() == 31);
  return writes;
}

std::string golden_bytes(std::string_view name) {
  const std::vector<golden_write> writes = golden_writes();
  const auto found = std::ranges::find(writes, name, &golden_write::name);
  REQUIRE(found != writes.end());
  return found->bytes;
}

bool is_write(std::string_view bytes) {
  std::vector<proto::command> parts;
  byte_span rest = as_byte_span(bytes);
  return proto::next_write(rest, parts);
}

void check_encoding(std::string_view name, const std::vector<proto::command>& write) {
  CAPTURE(name);
  const std::string golden = golden_bytes(name);
  CHECK(proto::encode_write(write).payload.text() == golden);
  std::vector<proto::command> decoded;
  byte_span rest = as_byte_span(golden);
  REQUIRE(proto::next_write(rest, decoded));
  CHECK(proto::encode_write(decoded).payload.text() == golden);
}

TEST_CASE("command: an append has its released bytes") {
  const std::string_view records = "\x0a\x03\x0a\x01\x37";
  check_encoding("append", {append_of(records, "s")});

  proto::command with_key = append_of(records, "s");
  with_key.expected = record_offset(1);
  with_key.identity = proto::identity_of_key("k");
  check_encoding("append_keyed", {with_key});
  with_key.what = proto::op::append{.count = 1};
  with_key.body_hash = checksum64(as_byte_span(records), checksum64(as_byte_span(with_key.stream)));
  check_encoding("append_stripped", {with_key});

  proto::command first = append_of(records, "s");
  first.identity = proto::identity_of_producer("p", 2, 0);
  check_encoding("append_many",
                 {first, append_of(records, "t"), {.stream = "u", .expected = record_offset(0)}});

  proto::command put = append_of(records, "d");
  put.durable = {
      .creates = true, .content_type = "application/json", .seq = "a", .expiry = {.ttl_s = 60}};
  check_encoding("append_durable", {put});
}

TEST_CASE("command: every other kind has its released bytes") {
  namespace op = proto::op;
  const settings_change all{100'000, 200'000, 300, 4000, 500};
  check_encoding("create", {{"s", op::create{all, 1'048'576}}});
  check_encoding(
      "configure",
      {{.stream = "s", .what = op::configure{{0, std::nullopt, 7}}, .may_create = false}});
  check_encoding("remove", {{"t", op::remove{}}});
  check_encoding("remove_durable",
                 {{.stream = "d", .what = op::remove{}, .durable = proto::durable_write{}}});
  check_encoding("expire", {{"s", op::expire{900'000}}});
  check_encoding("trim", {{"s", op::trim{2}}});
  check_encoding("set_cursor", {{"s", op::set_cursor{"c", 1}}});
  check_encoding("move_cursor", {{"s", op::set_cursor{"c", 2}, record_offset(1)}});
  check_encoding("remove_cursor", {{"s", op::remove_cursor{"c"}}});
  check_encoding("set_defaults", {{"a/", op::set_defaults{all}}});
  check_encoding("set_streams_max", {{"", op::set_streams_max{300}}});
  check_encoding("renew", {{"d", op::renew{}}});
  proto::backup_page page;
  page.step = proto::restore_step::cluster;
  page.streams_max = 400;
  const std::string bytes = proto::encode_page(page);
  check_encoding("restore", {{"", op::restore{as_byte_span(bytes), 1}}});
}

/// All rows by kind, and those of streams by name, as they were when the effects were recorded.
/// The order of different keys means nothing to a reader.
std::string rows_in_recorded_order(actors::stream_state& state) {
  const std::string block = state.take_changes(true).blocks.at(0);
  std::vector<std::pair<std::uint64_t, std::string_view>> rows;
  for (varint_reader from(block); !from.empty();)
    rows.push_back({from.number(), from.text()});
  std::ranges::stable_sort(rows, {}, [](const auto& row) {
    using kind = actors::row_kind;
    constexpr std::array k_order{kind::log,   kind::identities, kind::keys,   kind::producer,
                                 kind::other, kind::held,       kind::stream, kind::cursor};
    return std::ranges::find(k_order, static_cast<kind>(row.first % 8)) - k_order.begin();
  });
  const auto is_stream = [](const auto& row) {
    return static_cast<actors::row_kind>(row.first % 8) == actors::row_kind::stream;
  };
  const auto first = std::ranges::find_if(rows, is_stream);
  std::ranges::sort(first, std::find_if_not(first, rows.end(), is_stream), {},
                    [](const auto& row) { return varint_reader(row.second).text(); });
  actors::state_rows sorted;
  for (const auto& [key, value] : rows)
    sorted.add(key, value);
  return sorted.blocks.at(0);
}

TEST_CASE("state rows: two streams with the same name are damage") {
  const auto load = [](std::initializer_list<std::string_view> names) {
    actors::stream_state state;
    std::uint64_t id = 100;
    for (const std::string_view name : names) {
      std::string row;
      put_text(row, name);
      put_numbers(row, 0, 0, 0, 0, 0);
      const auto kind = static_cast<unsigned>(actors::row_kind::stream);
      REQUIRE(state.restore(--id << actors::k_row_kind_bits | kind, row).ok());
    }
    return state.finish_restore().code();
  };
  CHECK(load({"a", "z"}) == errc::none);
  CHECK(load({"a", "z", "a"}) == errc::corruption);
  CHECK(load({"a", k_default_stream}) == errc::corruption);
}

// The writes named filled_* have values in the fields that their kind ignores.
TEST_CASE("command: released bytes have their released effect") {
  actors::stream_state state;
  actors::applied_entry out;
  for (const golden_write& write : golden_writes()) {
    CAPTURE(write.name);
    const actors::applied_point at = state.applied();
    const raft::entry e{at.entry.index.next(),  term_id(1),
                        raft::entry_kind::data, 0,
                        write.positions,        at.next_position,
                        at.timestamp_ms + 1000, shared_bytes::copy_of(as_byte_span(write.bytes))};
    REQUIRE(state.apply(e, out).ok());
    const append_outcome& got = out.outcomes.at(0);
    const std::string rows = rows_in_recorded_order(state);
    CHECK(fmt::format("{}/{}/{}/{:d}/{}/{:016x}", to_string(got.code), got.offset.value(),
                      got.count, got.replayed, out.void_bytes,
                      checksum64(as_byte_span(rows))) == write.effect);
  }
}

TEST_CASE("command: a cut write, an unknown kind or flag, and a bad ignored field are malformed") {
  for (const golden_write& write : golden_writes()) {
    for (std::size_t size = 0; size < write.bytes.size(); ++size)
      CHECK_FALSE(is_write(write.bytes.substr(0, size)));
  }
  const std::string removal = golden_bytes("remove");  // tag, length, kind, flags, ...
  const auto with_byte = [&removal](std::size_t at, char value) {
    return std::string(removal).replace(at, 1, 1, value);
  };
  CHECK_FALSE(is_write(with_byte(2, std::variant_size_v<proto::operation>)));
  CHECK_FALSE(is_write(with_byte(3, 64)));
  CHECK_FALSE(is_write(with_byte(3, 1) + removal));  // only appends can be parts of a write
  for (const std::uint64_t setting : {k_setting_max, k_setting_max + 1}) {
    std::string header = removal.substr(2, removal.size() - 3);
    put_numbers(header, setting + 1);
    std::string bytes = removal.substr(0, 1);
    put_text(bytes, header);
    CHECK(is_write(bytes) == (setting == k_setting_max));
  }
}

}  // namespace
}  // namespace cairn::testing
