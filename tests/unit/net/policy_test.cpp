// The policy with both of its sources, its index against a plain search, and the ends of tokens.
#include "net/auth/policy.hpp"

#include "net/auth/token_expiry.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <random>

namespace cairn::net {
namespace {

using rule_texts = std::vector<std::string>;

policy policy_of(std::string_view file, const rule_texts& cluster = {}) {
  const auto parsed = policy::parse(file);
  REQUIRE(parsed.ok());
  const auto both = parsed->with_cluster(cluster);
  REQUIRE(both.ok());
  return *both;
}

bool reads(const policy& rules, const std::string& subject, std::string_view stream) {
  return rules.rights_of(subject).decide(action::read, stream).allowed;
}

bool plainly_matches(std::string_view pattern, std::string_view name, bool or_longer) {
  if (name.empty() && (or_longer || pattern.empty())) return true;
  if (!pattern.starts_with('*')) {
    return !name.empty() && pattern.starts_with(name[0]) &&
           plainly_matches(pattern.substr(1), name.substr(1), or_longer);
  }
  const bool deep = pattern.starts_with("**");
  return plainly_matches(pattern.substr(deep ? 2 : 1), name, or_longer) ||
         (!name.empty() && (deep || name[0] != '/') &&
          plainly_matches(pattern, name.substr(1), or_longer));
}

std::string random_path(std::mt19937& chance, const rule_texts& parts) {
  std::string path = parts[chance() % parts.size()];
  for (auto more = chance() % 4; more > 0; --more)
    path += '/' + parts[chance() % parts.size()];
  return path;
}

TEST_CASE("policy: the index finds what a plain search finds") {
  std::mt19937 chance(1);
  std::size_t matches = 0;
  for (int round = 0; round < 100; ++round) {
    std::vector<policy_rule> rules(1 + chance() % 300);
    std::size_t line = 0;
    for (policy_rule& rule : rules) {
      rule.object =
          random_path(chance, {"a", "b", "ab", "*", "**", "a*", "*b", "a**b", "{subject}"});
      rule.deny = chance() % 2 == 0;
      rule.line = ++line;
    }
    const policy_index index(rules);
    std::vector<std::size_t> numbers(chance() % 20);
    std::ranges::generate(numbers, [&] { return chance() % rules.size(); });
    const auto mine = index.select(numbers, "ba");
    for (int i = 0; i < 100; ++i) {
      std::string name = random_path(chance, {"a", "b", "ab", "ba", "aab"});
      const bool or_longer = chance() % 2 == 0;
      if (or_longer) name.resize(chance() % (name.size() + 1));
      const policy_index::question asked{action::read, chance() % 2 == 0, name, or_longer};
      std::set<std::size_t> lines;
      for (const std::size_t number : numbers) {
        policy_rule rule = index.rules()[number];
        for (std::size_t at = 0; (at = rule.object.find(k_own_name)) != std::string::npos;)
          rule.object.replace(at, k_own_name.size(), "ba");
        if (rule.deny == asked.deny && plainly_matches(rule.object, name, or_longer))
          lines.insert(rule.line);
      }
      const policy_rule* const found = index.find(mine, asked);
      REQUIRE((found == nullptr) == lines.empty());
      if (found == nullptr) continue;
      REQUIRE((or_longer ? lines.contains(found->line) : found->line == *lines.begin()));
      ++matches;
    }
  }
  CHECK(matches > 2000);
  CHECK(matches < 8000);
}

TEST_CASE("policy: one rule gives each subject its own prefix") {
  const policy rules = policy_of("p, *, users/{subject}/**, read\np, *, news, read");
  CHECK(reads(rules, "ada@example.com", "users/ada@example.com/a/b"));
  CHECK_FALSE(reads(rules, "ada", "users/adam/a"));
  CHECK(rules.rights_of("ada").decide_all(action::read, "users/ada/").allowed);
  CHECK_FALSE(rules.rights_of("ada").decide_all(action::read, "users/ada").allowed);
  for (const char* const odd :
       {"ada/inbox", "auth0|17", "..", "_ada", "ada~1", "**", "{subject}", ""}) {
    CHECK_FALSE(rules.rights_of(odd).allows_some(action::read, "users/"));
    CHECK(reads(rules, odd, "news"));
  }
  CHECK(rules.names().empty());
}

TEST_CASE("policy: a pattern may expand beyond the longest name") {
  const std::string subject(250, 'a');
  const policy rules =
      policy_of("p, *, */{subject}/{subject}/{subject}, read\np, *, x/{subject}/{subject}, read");
  CHECK(reads(rules, subject, fmt::format("x/{0}/{0}", subject)));
  CHECK_FALSE(reads(rules, subject, fmt::format("y/{0}/{0}/a", subject)));
}

TEST_CASE("policy: groups span both sources, and a deny in either wins") {
  const policy rules = policy_of("g, ada, staff\np, readers, **, read\np, ada, a, read, deny\nr, 1",
                                 {"g, staff, readers", "p, ada, a, read", "p, staff, b, read, deny",
                                  "g, *, all", "p, all, news, read", "r, 2"});
  CHECK(reads(rules, "ada", "c"));
  CHECK_FALSE(reads(rules, "ada", "a"));
  CHECK_FALSE(reads(rules, "ada", "b"));
  CHECK(reads(rules, "bob", "news"));
  CHECK((rules.is_revoked("1") && rules.is_revoked("2") && !rules.is_revoked("")));
  CHECK_FALSE(reads(*rules.with_cluster({}), "ada", "c"));
}

TEST_CASE("policy: no rule of the cluster locks out an owner of the file") {
  std::string file = "g, root, owners\np, banned, **, admin, deny\np, operator, **, admin\n";
  for (const action what : k_all_actions)
    file += fmt::format("p, owners, **, {}\n", to_string(what));
  CHECK(policy_of(file, {"g, ada, owners"}).rights_of("ada").is_owner());
  CHECK_FALSE(policy_of(file).rights_of("operator").is_owner());
  for (const char* const rule :
       {"p, *, x, read, deny", "p, owners, **, observe, deny", "g, owners, banned"}) {
    const policy rules = policy_of(file, {"g, ada, owners", rule});
    CHECK(rules.rights_of("root").is_owner());
    CHECK_FALSE(rules.rights_of("ada").is_owner());
  }
}

TEST_CASE("policy: a rule has one spelling") {
  for (const char* const line :
       {"p,ci,a/**,produce", " p ; ci ; a/** ; append ; allow ;;", "p\t\"ci\"\ta/**\tappend\r\n"})
    CHECK(*spell_rule(line) == "p, ci, a/**, append");
  CHECK(*spell_rule("p,*,*,admin,deny") == "p, *, **, admin, deny");
  CHECK(*spell_rule("g, a, b;;") == "g, a, b");
  for (const char* const line :
       {"", "# note", "kind,who,what,action", "r, 1\nr, 2", "g,a,#b", "g, a, *", "r, *",
        "g, a, b;note", "p, *, a{subject}, read", "p, *, {subject}*, read",
        "p, *, {subject}{subject}, read", "p, *, {user}, read", "p, *, {subject}, read, deny",
        "p, {subject}, {subject}, read", "p, *, {subject}, admin", "p, b\u043eb, a, read"})
    CHECK_MESSAGE(!spell_rule(line).ok(), std::string(line));
}

TEST_CASE("policy: the fingerprint depends only on what the file's rules say") {
  const std::string usual = policy_of("p, a, b, read\nr, 1").fingerprint();
  CHECK(policy_of("# note\r\nr, 1;;\r\np;a;b;consume\r\nr,1", {"r, 2"}).fingerprint() == usual);
  CHECK(policy_of("p, a, b, read").fingerprint() != usual);
}

TEST_CASE("policy: names that look alike are refused only within one source") {
  const rule_texts both{"p, a b, x, read", "p, ab, y, read"};
  CHECK_FALSE(check_added_rules({}, both).ok());
  CHECK_FALSE(check_added_rules(rule_texts{both[0]}, rule_texts{both[1]}).ok());
  CHECK_FALSE(check_added_rules(both, rule_texts{"r, ab"}).ok());
  CHECK(check_added_rules(both, rule_texts{"r, 1"}).ok());
  CHECK(reads(policy_of("p, a  b, z, read", both), "ab", "y"));
}

TEST_CASE("policy: the members of a group come from both sources, also through a cycle") {
  const policy rules = policy_of("g, ada, inner\ng, eve, other",
                                 {"g, inner, outer", "g, outer, inner", "g, bob, outer"});
  CHECK(rules.with_members({"outer"}) == std::set<std::string>{"ada", "bob", "inner", "outer"});
  CHECK(rules.with_members({"ada"}) == std::set<std::string>{"ada"});
}

TEST_CASE("policy: a subject's rules are all of its own, and no others") {
  rule_texts texts;
  for (int i = 0; i < 300; ++i)
    texts.push_back(fmt::format("p, {}, s{}, read", i % 100 < 30 ? "ada" : "bob", i));
  const policy rules = policy_of("", texts);
  const auto found = rules.rights_of("ada").rules();
  CHECK(found.size() == 90);
  CHECK(std::ranges::count(found, "ada", &policy_rule::name) == 90);
  CHECK(rules.rights_of("eve").rules().empty());
}

constexpr std::int64_t k_hour_ms = 3'600'000;
constexpr std::int64_t k_day_ms = 24 * k_hour_ms;

v1::IssuedToken token_of(std::int64_t day, std::int64_t lifetime_ms, const std::string& note = "",
                         const std::string& subject = "ci") {
  v1::IssuedToken made;
  made.set_id(fmt::format("day{}", day));
  made.set_subject(subject);
  made.set_note(note);
  made.set_created_ms(day * k_day_ms);
  made.set_expires_ms(made.created_ms() + lifetime_ms);
  return made;
}

/// The day on which the reported token of the only subject ends; -1: none is reported.
std::int64_t last_day(const std::vector<v1::IssuedToken>& tokens, std::int64_t today,
                      const rule_texts& rules = {}) {
  const auto found = next_expiries(tokens, policy_of("", rules), today * k_day_ms);
  REQUIRE(found.size() <= 1);
  return found.empty() ? -1 : found[0].expires_ms / k_day_ms;
}

TEST_CASE("token expiry: only a successor ends the warning") {
  constexpr std::int64_t k_quarter_ms = 90 * k_day_ms;
  const v1::IssuedToken old = token_of(0, k_quarter_ms, "east");
  CHECK(last_day({old}, 80) == 90);
  CHECK(last_day({old, token_of(10, k_quarter_ms, "east")}, 80) == 100);
  CHECK(last_day({old, token_of(10, k_quarter_ms, "west")}, 80) == 90);
  CHECK(last_day({old, token_of(79, k_quarter_ms, "renewed")}, 80) == 169);
  CHECK(last_day({old, token_of(80, k_hour_ms, "east")}, 80) == 90);
  CHECK(last_day({old, token_of(79, k_quarter_ms, "east")}, 80, {"r, day79"}) == 90);
  CHECK(last_day({token_of(0, 1000 * k_day_ms), token_of(1, k_quarter_ms)}, 80) == 91);
}

TEST_CASE("token expiry: no warning lasts for ever") {
  CHECK(last_day({token_of(0, 90 * k_day_ms)}, 103) == 90);
  CHECK(last_day({token_of(0, 90 * k_day_ms)}, 104) == -1);
  CHECK(last_day({token_of(0, 90 * k_day_ms)}, 80, {"r, day0"}) == -1);
  CHECK(last_day({token_of(0, k_day_ms)}, 1) == -1);
  for (const auto& [days, warning] : {std::pair(1, 0), {8, 2}, {90, 14}, {3000, 14}}) {
    CHECK(next_expiries({token_of(0, days * k_day_ms)}, policy_of(""), 0).at(0).warning_ms ==
          warning * k_day_ms);
  }
}

TEST_CASE("token expiry: short-lived tokens do not push an urgent one out of the list") {
  std::vector<v1::IssuedToken> tokens{token_of(0, 90 * k_day_ms, "", "urgent")};
  for (int i = 0; i < 200; ++i)
    tokens.push_back(token_of(60, k_hour_ms, "", fmt::format("job{}", i)));
  const auto found = next_expiries(tokens, policy_of(""), 60 * k_day_ms);
  CHECK(found.size() == k_token_expiries_max);
  CHECK(found.at(0).subject == "urgent");
}

}  // namespace
}  // namespace cairn::net
