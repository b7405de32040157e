// openapi.json and the router say the same.
#include "net/http/api/routes.hpp"
#include "net/http/router.hpp"
#include "tests/unit/net/gateway_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <set>
#include <simdjson.h>

namespace cairn::testing {
namespace {

std::string lower(std::string_view text) {
  std::string out(text);
  for (char& c : out)
    c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return out;
}

/// "get /v1/streams" of every operation.
std::set<std::string> operations_of(simdjson::dom::element document) {
  std::set<std::string> out;
  // A variable, because a range-for would not keep the temporary alive.
  const simdjson::dom::object paths = document["paths"].get_object().value();
  for (const auto path : paths) {
    const simdjson::dom::object operations = path.value.get_object().value();
    for (const auto operation : operations) {
      if (operation.key == "parameters") continue;
      out.insert(fmt::format("{} {}", operation.key, path.key));
    }
  }
  return out;
}

TEST_CASE("openapi: every route of the router is described, and nothing else") {
  gateway_fixture f;
  const auto answer = f.get("/openapi.json");
  REQUIRE(answer.status == 200);
  simdjson::dom::parser parser;
  const auto document = parser.parse(answer.body).value();
  CHECK(document["openapi"].get_string().value() == "3.1.0");
  auto described = operations_of(document);
  for (const net::route& route : net::all_routes()) {
    const std::string key = fmt::format("{} {}", lower(to_string(route.method)), route.pattern);
    const auto found = described.find(key);
    CHECK_MESSAGE(found != described.end(), key);
    if (found == described.end()) continue;
    described.erase(found);
  }
  for (const auto& key : described)
    FAIL_CHECK(key << " is described but not routed");
}

TEST_CASE("routes: a path matches one pattern only") {
  for (const net::route& one : net::all_routes()) {
    std::string path(one.pattern);
    std::erase_if(path, [](char c) { return c == '{' || c == '}'; });
    net::request_target target;
    REQUIRE_FALSE(net::parse_target(path, target).has_value());
    for (const net::route& other : net::all_routes()) {
      const bool matches = net::match_path(other.pattern, target).has_value();
      CHECK_MESSAGE(matches == (other.pattern == one.pattern), path);
    }
  }
}

void check_references(simdjson::dom::element at, simdjson::dom::element document) {
  if (at.is_array()) {
    const simdjson::dom::array elements = at.get_array().value();
    for (const auto element : elements)
      check_references(element, document);
  } else if (at.is_object()) {
    const simdjson::dom::object members = at.get_object().value();
    for (const auto member : members) {
      if (member.key == "$ref") {
        const std::string target(member.value.get_string().value());
        CHECK_MESSAGE(document.at_pointer(target.substr(1)).error() == simdjson::SUCCESS, target);
      } else {
        check_references(member.value, document);
      }
    }
  }
}

TEST_CASE("openapi: every reference has its target") {
  gateway_fixture f;
  simdjson::dom::parser parser;
  const std::string text = f.get("/openapi.json").body;
  const auto document = parser.parse(text).value();
  check_references(document, document);
}

}  // namespace
}  // namespace cairn::testing
