#include "actors/wire/repair_codec.hpp"

#include "proto/cairn/v1/peer.pb.h"
#include "tests/unit/wire/shown.hpp"

#include <doctest/doctest.h>
#include <string>

namespace cairn::wire {
namespace {

raft::entry entry(std::uint64_t index, std::uint64_t term, std::string_view payload) {
  raft::entry e;
  e.index = log_index(index);
  e.term = term_id(term);
  e.record_count = 1;
  e.base_offset = record_offset(index * 10);
  e.timestamp_ms = 1000;
  e.payload = bytes(payload);
  return e;
}

std::string refusal(const repair_answer& answer) {
  const auto parts = encode_repair_answer(answer);
  const auto decoded = decode_repair_answer(parts.head, parts.body);
  REQUIRE_FALSE(decoded.ok());
  CHECK(decoded.code() == errc::invalid_argument);
  return decoded.error().detail;
}

}  // namespace

TEST_CASE("repair codec: a request arrives as it was sent") {
  const auto parts = encode_repair({7, log_index(100), log_index(103)});
  CHECK(parts.kind == peer_kind::request);
  CHECK(parts.lane == peer_lane::control);
  const auto decoded = decode_repair(parts.head, parts.body);
  REQUIRE(decoded.ok());
  CHECK(decoded->id == 7);
  CHECK(decoded->first == log_index(100));
  CHECK(decoded->end == log_index(103));
}

TEST_CASE("repair codec: a request for nothing is refused") {
  for (const auto& [first, end] : {std::pair{0, 5}, {5, 5}, {6, 5}}) {
    const auto parts = encode_repair({1, log_index(first), log_index(end)});
    CHECK(decode_repair(parts.head, parts.body).code() == errc::invalid_argument);
  }
  const auto parts = encode_repair({1, log_index(1), log_index(2)});
  CHECK(decode_repair(parts.head, bytes("x")).code() == errc::invalid_argument);
  CHECK(decode_repair(bytes("\xff\xff"), {}).code() == errc::invalid_argument);
}

TEST_CASE("repair codec: an answer arrives with its payloads") {
  repair_answer sent{9, "", {entry(4, 2, "one"), entry(5, 3, "three")}, false};
  sent.entries[1].base_offset = sent.entries[0].next_offset();
  const auto parts = encode_repair_answer(sent);
  CHECK(parts.kind == peer_kind::answer);
  CHECK(parts.lane == peer_lane::bulk);
  const auto decoded = decode_repair_answer(parts.head, parts.body);
  REQUIRE(decoded.ok());
  CHECK(decoded->id == 9);
  REQUIRE(decoded->entries.size() == 2);
  CHECK(decoded->entries[1].position() == sent.entries[1].position());
  CHECK(decoded->entries[1].timestamp_ms == 1000);
  CHECK(decoded->entries[1].payload.text() == "three");
}

TEST_CASE("repair codec: an answer without entries says why") {
  const auto parts = encode_repair_answer({9, "damaged here as well", {}, true});
  const auto decoded = decode_repair_answer(parts.head, parts.body);
  REQUIRE(decoded.ok());
  CHECK(decoded->entries.empty());
  CHECK(decoded->detail == "damaged here as well");
  CHECK(decoded->later);
  CHECK_FALSE(decoded->trimmed);
  const auto trimmed = encode_repair_answer({9, "", {}, false, true});
  CHECK(decode_repair_answer(trimmed.head, trimmed.body)->trimmed);
}

TEST_CASE("repair codec: entries that no log could hold are refused") {
  CHECK(refusal({1, "", {entry(4, 2, "a"), entry(6, 2, "b")}, false}).find("contiguous") !=
        std::string::npos);
  CHECK(refusal({1, "", {entry(0, 2, "a")}, false}).find("index") != std::string::npos);
  CHECK(refusal({1, "", {entry(4, 0, "a")}, false}).find("term") != std::string::npos);
  auto falling = std::vector{entry(4, 3, "a"), entry(5, 2, "b")};
  falling[1].base_offset = falling[0].next_offset();
  CHECK(refusal({1, "", falling, false}).find("term") != std::string::npos);
}

}  // namespace cairn::wire
