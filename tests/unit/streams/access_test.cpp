// The rules and tokens that the state keeps.
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing::access_cases {
namespace {

using lines = std::vector<std::string>;

v1::AccessCommand patch(const lines& add, const lines& remove = {}) {
  v1::AccessCommand c;
  c.mutable_patch()->mutable_add()->Assign(add.begin(), add.end());
  c.mutable_patch()->mutable_remove()->Assign(remove.begin(), remove.end());
  return c;
}

v1::AccessCommand issue(const std::string& id, std::uint64_t lifetime_ms, unix_ms clock_ms) {
  v1::AccessCommand c;
  c.mutable_issue()->set_lifetime_ms(lifetime_ms);
  v1::IssuedToken& token = *c.mutable_issue()->mutable_token();
  token.set_id(id);
  token.set_hash(std::string(proto::k_token_hash_bytes, 'h'));
  token.set_subject("ci");
  token.set_created_ms(clock_ms);
  return c;
}

v1::AccessCommand revocation(const std::string& id) {
  v1::AccessCommand c;
  c.set_revoke(id);
  return c;
}

struct access_state : checked_state {
  explicit access_state(std::uint64_t rules = proto::k_cluster_version_access) {
    apply({log_index(1),
           term,
           raft::entry_kind::control,
           0,
           0,
           {},
           now_ms,
           actors::encode_control({{}, 0, rules})});
  }

  errc send(const v1::AccessCommand& c) {
    const std::string body = c.SerializeAsString();
    const append_outcome got = write({{.what = proto::op::access{body}}});
    REQUIRE(answer.ParseFromString(got.answer));
    return got.code;
  }
  [[nodiscard]] actors::room_use use_of(const v1::AccessCommand& c) const {
    return loaded->use_of({.what = proto::op::access{c.SerializeAsString()}});
  }
  [[nodiscard]] const actors::access_table& table() const { return loaded->tables().access; }

  v1::AccessAnswer answer;
};

TEST_CASE("access: a patch is atomic, and only a change raises the revision") {
  access_state s;
  REQUIRE(s.send(patch({"r, b", "r, a", "r, b"}, {"r, c"})) == errc::none);
  CHECK(s.answer.added() == 2);
  CHECK(s.answer.removed() == 0);
  REQUIRE(s.send(patch({"r, a", "r, b"}, {"r, a"})) == errc::none);
  CHECK(s.answer.revision() == 1);
  auto guarded = patch({"r, c"}, {"r, a", "r, a"});
  guarded.mutable_patch()->set_expected(0);
  CHECK(s.send(guarded) == errc::expected_offset_missed);
  CHECK(s.table().rules().begin()->first == "r, a");
  guarded.mutable_patch()->set_expected(1);
  REQUIRE(s.send(guarded) == errc::none);
  CHECK(s.answer.revision() == 2);
  CHECK(s.answer.removed() == 1);
  CHECK(s.table().rules().begin()->first == "r, b");
  CHECK(s.send({}) == errc::invalid_argument);
  // The limit counts the loaded rules too.
  CHECK(s.send(patch({std::string(proto::k_rules_bytes_max - 7, 'x')})) == errc::limit_reached);
}

TEST_CASE("access: only a patch that can take a right away starts an epoch") {
  access_state s;
  const auto starts = [&s](const v1::AccessCommand& c) {
    const std::uint64_t before = s.table().epoch();
    REQUIRE(s.send(c) == errc::none);
    return s.table().epoch() > before;
  };
  for (const auto& [line, if_added, if_removed] : {std::tuple{"p, a, s, read", false, true},
                                                   {"p, a, s, read, deny", true, false},
                                                   {"g, a, b", true, true},
                                                   {"r, a", true, false}}) {
    const std::pair started{starts(patch({line})), starts(patch({}, {line}))};
    const bool is_right = started == std::pair(if_added, if_removed);
    CHECK(is_right);
  }
}

TEST_CASE("access: issuing drops expired tokens, but not by one wrong clock") {
  access_state s;
  const unix_ms start_ms = s.now_ms;
  REQUIRE(s.send(issue("a", 10, start_ms)) == errc::none);
  CHECK(s.send(issue("a", 10, start_ms)) == errc::already_exists);
  CHECK(s.send(issue("x", 0, start_ms)) == errc::invalid_argument);
  REQUIRE(s.send(issue("b", 11, start_ms + 500)) == errc::none);
  CHECK(s.answer.expires_ms() == start_ms + 11);
  s.now_ms += 500;
  REQUIRE(s.send(issue("c", 99, start_ms + 9)) == errc::none);
  CHECK(s.table().tokens().size() == 3);
  CHECK(s.table().epoch() == 1);  // no request has to be checked again
  REQUIRE(s.send(issue("d", 99, start_ms + 10)) == errc::none);
  CHECK(s.send(revocation("a")) == errc::not_found);
  CHECK(s.send(revocation("b")) == errc::none);
  CHECK(s.table().tokens().size() == 2);
  CHECK(s.table().epoch() == 2);
  CHECK(s.table().revision() == 0);
}

TEST_CASE("access: no token is dropped by a time that is not trusted") {
  access_state s;
  REQUIRE(s.send(issue("a", 10, s.now_ms)) == errc::none);
  auto early = issue("b", 10, s.now_ms + 500);
  early.mutable_issue()->set_trusted_ms(s.now_ms + 9);
  s.now_ms += 500;
  REQUIRE(s.send(early) == errc::none);
  CHECK(s.table().tokens().size() == 2);
}

TEST_CASE("access: at their limits, rules and tokens can still be replaced") {
  actors::table_list all;
  actors::access_table table(all);
  const auto send = [&table](const v1::AccessCommand& c) {
    return table.apply(c.SerializeAsString(), 100, 0).code;
  };
  for (std::size_t i = 0; i < proto::k_rules_max; ++i) {
    send(patch({std::to_string(i)}));
    send(issue(std::to_string(i), i + 1, 0));
  }
  CHECK(send(patch({"a", "b"}, {"0"})) == errc::limit_reached);
  CHECK(send(patch({"a"}, {"0"})) == errc::none);
  CHECK(table.rules().size() == proto::k_rules_max);
  CHECK(send(issue("a", 9, 0)) == errc::limit_reached);
  CHECK(send(issue("a", 9, 1)) == errc::none);
  CHECK(table.tokens().size() == proto::k_issued_tokens_max);
}

TEST_CASE("access: a streak of changes leaves the last reserve to restrictions") {
  using enum actors::room_use;
  access_state s;
  const auto grant = patch({"p, b, s, read"});
  REQUIRE(s.send(issue("a", 10, s.now_ms)) == errc::none);
  CHECK(s.use_of(grant) == frees);
  REQUIRE(s.send(patch({"p, a, s, read", "r, x", std::string(20'000, 'x')})) == errc::none);
  for (const auto& c :
       {grant, issue("b", 1, 1), revocation("b"), patch({"r, x"}), patch({}, {"r, x"})})
    CHECK(s.use_of(c) == minor);
  for (const auto& c :
       {revocation("a"), patch({"r, y", "p, a, s, read, deny"}), patch({}, {"p, a, s, read"})})
    CHECK(s.use_of(c) == frees);
  s(append_of("a write that has found room"));
  CHECK(s.use_of(grant) == frees);
}

v1::AccessCommand of_backup(const std::string& mark, const lines& rules, const lines& ids) {
  v1::AccessCommand c;
  c.mutable_restore()->set_mark(mark);
  *c.mutable_restore()->mutable_patch() = patch(rules).patch();
  for (const std::string& id : ids)
    (*c.mutable_restore()->add_tokens() = issue(id, 1, 5).issue().token()).set_expires_ms(77);
  return c;
}

TEST_CASE("access: a restore adds rules and tokens once, and brings back no revoked one") {
  access_state s(proto::k_cluster_version_replace);
  const v1::AccessCommand saved = of_backup("first", {"r, a"}, {"1", "2", "2"});
  const std::uint64_t epoch = s.table().epoch();
  REQUIRE(s.send(saved) == errc::none);
  CHECK(s.table().rules().contains("r, a"));
  CHECK(s.table().epoch() > epoch);
  REQUIRE(s.table().tokens().size() == 2);
  CHECK(s.table().tokens().at("2").saved.expires_ms() == 77);
  REQUIRE(s.send(revocation("1")) == errc::none);
  REQUIRE(s.write({append_of("r", "s")}).code == errc::none);
  CHECK(s.send(saved) == errc::none);
  CHECK(s.send(of_backup("second", {}, {"1"})) == errc::already_exists);
  CHECK(s.table().tokens().size() == 1);
}

TEST_CASE("access: a restore needs a cluster that has never had a record") {
  access_state s(proto::k_cluster_version_replace);
  REQUIRE(s.write({{"empty", proto::op::create{}}}).code == errc::none);
  REQUIRE(s.write({append_of("r", "_trace")}).code == errc::none);
  CHECK(s.send(of_backup("1", {"r, a"}, {})) == errc::none);
  REQUIRE(s.write({append_of("r", "s")}).code == errc::none);
  SUBCASE("trimmed") {
    REQUIRE(s.write({{"s", proto::op::trim{1}}}).code == errc::none);
  }
  SUBCASE("deleted") {
    REQUIRE(s.write({{"s", proto::op::remove{}}}).code == errc::none);
  }
  CHECK(s.send(of_backup("2", {"r, b"}, {})) == errc::already_exists);
  CHECK(s.table().rules().size() == 1);
}

TEST_CASE("access: a restore that is refused changes nothing") {
  access_state s(proto::k_cluster_version_replace);
  v1::AccessCommand broken = of_backup("m", {"r, a"}, {"1", "2"});
  broken.mutable_restore()->mutable_tokens(1)->clear_hash();
  CHECK(s.send(broken) == errc::invalid_argument);
  CHECK(s.send(of_backup("", {"r, a"}, {"1"})) == errc::invalid_argument);
  lines many;
  while (many.size() <= proto::k_issued_tokens_max)
    many.push_back(std::to_string(many.size()));
  CHECK(s.send(of_backup("m", {"r, a"}, many)) == errc::limit_reached);
  CHECK(s.send(of_backup("m", many, {"1"})) == errc::limit_reached);
  CHECK(s.table().rules().size() + s.table().tokens().size() + s.table().restore_mark().size() ==
        0);
  CHECK(access_state().send(of_backup("m", {"r, a"}, {})) == errc::invalid_argument);
}

}  // namespace
}  // namespace cairn::testing::access_cases
