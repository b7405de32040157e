#include "net/auth/policy.hpp"

#include "net/auth/look_alikes.hpp"
#include "net/auth/policy_rows.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <unordered_map>
#include <unordered_set>

namespace cairn::net {

namespace {

/// A revocation's id, and the same without the note that a spreadsheet may have joined to it.
std::array<std::string_view, 2> ids_revoked_by(std::string_view name) {
  return {without_padding(name), name.substr(0, name.find(';', 1))};
}

/// The names in the rules of one source. A misspelt name disables a rule only if the right one has
/// rights, and so is there too.
class name_register {
public:
  /// Fails if the rule conflicts with an earlier one, but remembers it anyway.
  status add(const policy_rule& rule) {
    const status as_name = add_spelling(rule.name, rule);
    const status as_group =
        rule.kind == rule_kind::membership ? add_spelling(rule.object, rule) : status();
    const status as_role = add_role(rule);
    return !as_name ? as_name : !as_group ? as_group : as_role;
  }

  [[nodiscard]] bool has_rules(const std::string& name) const { return holders_.contains(name); }

private:
  status add_spelling(const std::string& name, const policy_rule& rule) {
    const auto bare = without_padding(name);
    const auto& [first, line] =
        spellings_.try_emplace(outline_of(bare), name, rule.line).first->second;
    if (without_padding(first) == bare) return {};
    return invalid(
        "'{}' looks like the name '{}' in {}, but has other spaces or letters of another alphabet",
        clean_text(name, 80), clean_text(first, 80),
        rule.in_file() ? fmt::format("line {}", line) : "another rule");
  }

  status add_role(const policy_rule& rule) {
    bool is_both = false;
    if (rule.kind == rule_kind::revocation) {
      for (const std::string_view id : ids_revoked_by(rule.name))
        is_both = holders_.contains(*ids_.emplace(id).first) || is_both;
    } else {
      is_both = ids_.contains(*holders_.insert(rule.name).first);
    }
    if (!is_both) return {};
    return invalid("'{}': expected a token's id after 'r', not a subject; see 'cairn tokens show'",
                   clean_text(rule.name, 80));
  }

  /// The first name with each outline_of(), and its line.
  std::unordered_map<std::u32string, std::pair<std::string, std::size_t>> spellings_;
  std::unordered_set<std::string> holders_;
  std::unordered_set<std::string> ids_;
};

/// Semicolons belong to a group's name if it has rules under that name. Otherwise they are padding,
/// and notes in further cells follow them.
status drop_padding(std::string& group, const name_register& names) {
  if (!names.has_rules(group)) group.resize(without_padding(group).size());
  if (names.has_rules(group) || !names.has_rules(group.substr(0, group.find(';')))) return {};
  return invalid("'{}': expected a group's name without a note after it", clean_text(group, 80));
}

}  // namespace

const policy_rule* subject_rights::rule_for(const policy_index::question& asked) const {
  return index_ ? index_->find(mine_, asked) : nullptr;
}

// Only stars match '?', so it stands for any text without a slash. A name with more slashes than
// any pattern stands for all deeper names, because only `**` can match the extra slash.
const policy_rule* subject_rights::rule_for_all(action what, bool deny,
                                                std::string_view prefix) const {
  const policy_rule* rule = nullptr;
  for (std::string name : {std::string(prefix), std::string(prefix) + '?'}) {
    if (name.empty() || name.ends_with('/')) continue;
    for (std::size_t depth = 0; depth <= mine_.depth() + 1; ++depth, name += "/?") {
      rule = rule_for({what, deny, name});
      if (rule == nullptr) return nullptr;
      if (rule->object.ends_with("**")) break;  // it matches the deeper names too
    }
  }
  return rule;
}

policy_verdict subject_rights::decide(action what, std::string_view stream) const {
  stream = is_about_streams(what) ? first_partition_of(stream) : std::string_view();
  if (const auto* const rule = rule_for({what, true, stream})) return {false, rule};
  const auto* const rule = rule_for({what, false, stream});
  return {rule != nullptr, rule};
}

policy_verdict subject_rights::decide_all(action what, std::string_view prefix) const {
  if (const auto topic = topic_of_prefix(prefix); !topic.empty()) return decide(what, topic);
  if (const auto* const rule = rule_for({what, true, prefix, true})) return {false, rule};
  const auto* const rule = rule_for_all(what, false, prefix);
  return {rule != nullptr, rule};
}

bool subject_rights::allows_some(action what, std::string_view prefix) const {
  return rule_for({what, false, prefix, true}) != nullptr &&
         rule_for_all(what, true, prefix) == nullptr;
}

bool subject_rights::is_owner() const {
  return std::ranges::all_of(k_all_actions,
                             [this](action what) { return decide_all(what, {}).allowed; });
}

std::vector<const policy_rule*> subject_rights::rules() const {
  std::vector<const policy_rule*> found;
  const std::size_t end = index_ ? index_->rules().size() : 0;
  for (auto at = mine_.first_in(0, end); at; at = mine_.first_in(*at + 1, end))
    found.push_back(&index_->rules()[*at]);
  return found;
}

struct policy::file_part {
  std::vector<policy_rule> rules;
  std::vector<std::string> texts;
  std::string fingerprint;
};

struct policy::tables {
  /// What one source says about a subject or group.
  struct holder {
    std::vector<std::size_t> permissions;  // numbers in the index
    std::vector<std::string> groups;
  };
  using source = std::unordered_map<std::string, holder>;

  holder& holder_of(const policy_rule& rule) {
    return (rule.in_file() ? file : cluster)[rule.name];
  }

  std::shared_ptr<const policy_index> index;
  source file;
  source cluster;
  std::unordered_set<std::string> revoked;
};

policy::policy(std::shared_ptr<const file_part> file, std::vector<policy_rule> of_cluster)
    : file_(std::move(file)) {
  auto made = std::make_shared<tables>();
  std::vector<policy_rule> all = std::move(of_cluster);
  all.insert(all.end(), file_->rules.begin(), file_->rules.end());
  for (const policy_rule& rule : all) {
    if (rule.kind == rule_kind::membership) made->holder_of(rule).groups.push_back(rule.object);
    if (rule.kind != rule_kind::revocation) continue;
    for (const std::string_view id : ids_revoked_by(rule.name))
      made->revoked.emplace(id);
  }
  std::erase_if(all, [](const policy_rule& rule) { return rule.kind != rule_kind::permission; });
  made->index = std::make_shared<const policy_index>(std::move(all));
  std::size_t number = 0;
  for (const policy_rule& rule : made->index->rules())
    made->holder_of(rule).permissions.push_back(number++);
  tables_ = std::move(made);
}

result<policy> policy::parse(std::string_view text) {
  const auto rows = read_policy_rows(text);
  if (!rows) return rows.error();
  auto file = std::make_shared<file_part>();
  name_register names;
  for (const policy_row& row : *rows) {
    auto rule = parse_rule(row.cells);
    if (!rule) return invalid("line {}: {}", row.line, rule.error().detail);
    rule->line = row.line;
    if (auto added = names.add(*rule); !added)
      return invalid("line {}: {}", row.line, added.error().detail);
    file->rules.push_back(*std::move(rule));
  }
  std::set<std::string> texts;
  for (policy_rule& rule : file->rules) {
    if (rule.kind == rule_kind::membership) {
      if (auto dropped = drop_padding(rule.object, names); !dropped)
        return invalid("line {}: {}", rule.line, dropped.error().detail);
    }
    texts.insert(rule.text());
  }
  file->texts.assign(texts.begin(), texts.end());
  const std::string joined = fmt::format("{}", fmt::join(texts, "\n"));
  file->fingerprint = fmt::format("{:016x}", checksum64(as_byte_span(joined)));
  return policy(std::move(file), {});
}

result<policy> policy::with_cluster(std::span<const std::string> rules) const {
  std::vector<policy_rule> read;
  read.reserve(rules.size() + file_->rules.size());
  for (const std::string& text : rules) {
    auto rule = read_spelled_rule(text);
    if (!rule) return invalid("the rule '{}': {}", clean_text(text), rule.error().detail);
    read.push_back(*std::move(rule));
  }
  return policy(file_, std::move(read));
}

subject_rights policy::collect(const std::string& subject, bool file_only) const {
  std::vector<std::size_t> numbers;
  std::vector<std::string> open{subject, std::string(k_every_subject)};
  std::unordered_set<std::string> known(open.begin(), open.end());
  const auto take = [&](const tables::source& from, const std::string& name) {
    const auto found = from.find(name);
    if (found == from.end()) return;
    const auto& [permissions, groups] = found->second;
    numbers.insert(numbers.end(), permissions.begin(), permissions.end());
    for (const std::string& group : groups) {
      if (known.insert(group).second) open.push_back(group);
    }
  };
  while (!open.empty()) {
    const std::string name = std::move(open.back());
    open.pop_back();
    take(tables_->file, name);
    if (!file_only) take(tables_->cluster, name);
  }
  subject_rights rights;
  rights.index_ = tables_->index;
  rights.mine_ = tables_->index->select(numbers, subject);
  return rights;
}

subject_rights policy::rights_of(const std::string& subject) const {
  subject_rights by_file = collect(subject, true);
  if (tables_->cluster.empty() || by_file.is_owner()) return by_file;
  return collect(subject, false);
}

std::set<std::string_view> policy::names() const {
  std::set<std::string_view> all;
  for (const tables::source* const source : {&tables_->file, &tables_->cluster}) {
    for (const auto& [name, holder] : *source)
      all.insert(name);
  }
  all.erase(k_every_subject);
  return all;
}

std::set<std::string> policy::with_members(std::set<std::string> names) const {
  std::unordered_map<std::string_view, std::vector<std::string_view>> members;
  for (const tables::source* const source : {&tables_->file, &tables_->cluster}) {
    for (const auto& [name, holder] : *source) {
      for (const std::string& group : holder.groups)
        members[group].push_back(name);
    }
  }
  for (std::vector<std::string_view> open(names.begin(), names.end()); !open.empty();) {
    const std::string_view group = open.back();
    open.pop_back();
    for (const std::string_view member : members[group]) {
      if (names.emplace(member).second) open.push_back(member);
    }
  }
  return names;
}

bool policy::is_revoked(const std::string& token_id) const {
  return tables_->revoked.contains(std::string(without_padding(token_id)));
}

const std::vector<std::string>& policy::file_rules() const {
  return file_->texts;
}

const std::string& policy::fingerprint() const {
  return file_->fingerprint;
}

status check_added_rules(std::span<const std::string> kept, std::span<const std::string> added) {
  name_register names;
  const auto add = [&](const std::string& text) -> status {
    const auto rule = read_spelled_rule(text);
    return rule ? names.add(*rule) : rule.error();
  };
  for (const std::string& text : kept)
    static_cast<void>(add(text));
  for (const std::string& text : added) {
    if (auto fits = add(text); !fits)
      return invalid("the rule '{}': {}", clean_text(text), fits.error().detail);
  }
  return {};
}

}  // namespace cairn::net
