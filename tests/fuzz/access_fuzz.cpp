// The same bytes as the body of a change of rules or of a quota, as a request for a token, as an
// issued token, as the access of a backup, and as commands for the table.
#include "actors/state/streams/access_table.hpp"
#include "net/auth/issued_token.hpp"
#include "net/auth/policy_change.hpp"
#include "net/records/stream_bodies.hpp"

namespace cairn::access_fuzzing {
namespace {

void try_patch(std::string_view text) {
  static const auto file =
      net::policy::parse("p, ada, **, read\np, ada, **, append\np, ada, **, manage\n");
  const net::stored_rules now{1, {"g, ada, ops", "p, ops, **, admin", "p, ops, **, observe"}};
  v1::PolicyPatch asked;
  if (!net::parse_policy_patch(text, asked)) return;
  const auto checked = net::check_policy_patch(asked, "ada", *file, now);
  if (!checked) return;
  const std::vector<std::string> added(checked->add().begin(), checked->add().end());
  CAIRN_CHECK(checked->has_expected(), "two patches could remove the last owners together");
  CAIRN_CHECK(file->with_cluster(added).ok(), "nodes could not use an accepted rule");
  CAIRN_CHECK(std::ranges::none_of(added, net::has_secret), "a token would enter the log");
}

void try_issue(std::string_view text, actors::access_table& table) {
  v1::AccessCommand c;
  if (!net::parse_token_issue(text, *c.mutable_issue()) || !net::check_token_issue(c.issue()))
    return;
  c.mutable_issue()->mutable_token()->set_id("1");
  c.mutable_issue()->mutable_token()->set_hash(net::sha256_of(text));
  const errc code = table.apply(c.SerializeAsString(), 1, 0).code;
  CAIRN_CHECK(code == errc::none, "applying refuses an accepted token");
}

void try_restore(std::string_view text) {
  static const auto file = net::policy::parse("p, ada, **, read\n");
  v1::AccessCommand c;
  if (!c.mutable_restore()->ParseFromString(std::string(text)) ||
      !net::check_access_restore(c.restore()))
    return;
  static_cast<void>(net::owners_added_by(c.restore(), *file, {}));
  actors::table_list tables;
  actors::access_table table(tables);
  if (table.apply(c.SerializeAsString(), 1, 0, [] { return false; }).code != errc::none) return;
  std::vector<std::string> rules;
  for (const auto& [rule, row] : table.rules())
    rules.push_back(rule);
  CAIRN_CHECK(file->with_cluster(rules).ok(), "nodes could not use a restored rule");
}

void try_secrets(std::string_view text) {
  const std::string secret(64, 'e');
  const std::string token = "cairn_" + std::string(24, '1') + '_' + secret;
  const std::string shown = net::hide_secrets(std::string(text) + token);
  CAIRN_CHECK(shown.ends_with("..."), "a secret shows");
  CAIRN_CHECK(net::id_of_issued_token(text).empty() || net::has_secret(text),
              "a token is no secret");
}

void try_commands(std::string_view text, actors::access_table& table) {
  varint_reader from(text);
  for (std::uint64_t position = 1; from.ok() && !from.empty(); ++position) {
    const std::string_view body = from.text();
    const std::uint64_t epoch = table.epoch();
    static_cast<void>(table.use_of(body, position));
    const auto is_used = [position] { return position % 2 == 0; };
    const errc code = table.apply(body, static_cast<unix_ms>(position), position, is_used).code;
    CAIRN_CHECK(code == errc::none || table.epoch() == epoch, "a refused command has an effect");
  }
}

}  // namespace
}  // namespace cairn::access_fuzzing

extern "C" int access_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn::access_fuzzing;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  cairn::actors::table_list tables;
  cairn::actors::access_table table(tables);
  static_cast<void>(cairn::net::parse_quota_change(text));
  static_cast<void>(cairn::net::parse_group_reset(text));
  try_patch(text);
  try_issue(text, table);
  try_restore(text);
  try_secrets(text);
  try_commands(text, table);
  return 0;
}
