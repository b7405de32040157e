// A prefix, the rest of a name, and a policy, one after the other in lines. What holds for a prefix
// holds for each name that begins with it. A deny rule in a line of its own holds, whatever is
// around it. A line that the cluster accepts means the same in a file.
#include "net/auth/policy.hpp"
#include "net/text/scan.hpp"

#include <algorithm>
#include <cstdint>

namespace {

void check_as_cluster_rules(std::string_view text, const std::string& name) {
  using namespace cairn::net;
  std::vector<std::string> rules;
  std::string listed;
  while (!text.empty()) {
    const auto line = take_until(text, "\n");
    static_cast<void>(read_spelled_rule(line));
    const auto rule = spell_rule(line);
    if (!rule) continue;
    const auto again = spell_rule(*rule);
    CAIRN_CHECK(again && *again == *rule, "'{}' has a second spelling", *rule);
    rules.push_back(*rule);
    listed += *rule + '\n';
  }
  const auto kept = policy::parse("")->with_cluster(rules);
  CAIRN_CHECK(kept.ok(), "a stored rule cannot be read");
  const auto file = policy::parse(listed);
  CAIRN_CHECK(file.ok() == check_added_rules({}, rules).ok(),
              "the two sources refuse different rules");
  if (!file) return;
  CAIRN_CHECK(std::ranges::equal(file->file_rules(), std::set(rules.begin(), rules.end())),
              "a listed rule changes");
  CAIRN_CHECK(kept->rights_of("s").decide(action::read, name).allowed ==
                  file->rights_of("s").decide(action::read, name).allowed,
              "the two sources disagree about {}", name);
}

}  // namespace

extern "C" int policy_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn::net;
  std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto take_line = [&] {
    const auto line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    return std::string(line);
  };
  const std::string prefix = take_line();
  const std::string name = prefix + take_line();
  check_as_cluster_rules(text, name);
  const auto around =
      std::string(text) + "\np, s, **, read\np, s, x, read, deny\n" + std::string(text);
  // With zero bytes the file may be UTF-16, and then our lines are other text.
  if (const auto with = policy::parse(around); with && text.find('\0') == text.npos) {
    CAIRN_CHECK(!with->rights_of("s").decide(action::read, "x").allowed, "a deny rule is lost");
  }
  const auto parsed = policy::parse(text);
  if (!parsed || !is_stream_name(name)) return 0;
  const auto rights = parsed->rights_of("s");
  if (rights.decide(action::read, name).allowed) {
    CAIRN_CHECK(rights.allows_some(action::read, prefix), "a list would hide {}", name);
  } else {
    CAIRN_CHECK(!rights.decide_all(action::read, prefix).allowed, "a prefix would show {}", name);
  }
  return 0;
}
