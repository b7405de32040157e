#include "apps/console/commands.hpp"

#include "apps/console/first_release_arguments.hpp"
#include "net/explain/to_json.hpp"
#include "net/text/scan.hpp"
#include "net/text/spelling.hpp"
#include "storage/base/invalid.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::console {

namespace {

/// Accepts separators as printed by the console: "12,345".
std::optional<std::uint64_t> number_in(std::string text) {
  if (text.empty() || text.front() == ',' || text.back() == ',') return std::nullopt;
  std::erase(text, ',');
  return net::parse_exact_u64(text);
}

status check_word(word_kind kind, const std::string& what, const std::string& word) {
  if (kind == word_kind::number && !number_in(word))
    return invalid("{}: expected a number, got \"{}\"", what, word);
  return {};
}

std::string usage_part(const positional& one) {
  const auto name = fmt::format("{}{}", one.name, one.rest ? "..." : "");
  return one.required ? " " + name : fmt::format(" [{}]", name);
}

}  // namespace

std::string arguments::value(std::string_view option) const {
  const auto found = options.find(option);
  return found == options.end() ? std::string() : found->second;
}

std::uint64_t arguments::number(const std::string& text, std::uint64_t otherwise) {
  return number_in(text).value_or(otherwise);
}

const std::vector<command>& commands() {
  static const std::vector<command> k_commands = [] {
    std::vector<command> all;
    add_explain_command(all);
    add_node_commands(all);
    add_raft_commands(all);
    add_log_commands(all);
    add_actor_commands(all);
    add_event_commands(all);
    add_trace_command(all);
    add_shell_commands(all);
    return all;
  }();
  return k_commands;
}

const command* find_command(std::string_view name) {
  if (name == "actors") name = "tree";
  if (name == "status") name = "explain";
  if (name == "leader") name = "raft";
  for (const auto& one : commands()) {
    if (one.name == name) return &one;
  }
  return nullptr;
}

std::string usage_of(const command& of) {
  std::string text(of.name);
  for (const auto& one : of.positionals)
    text += usage_part(one);
  for (const auto& one : of.options) {
    text += one.value.empty() ? fmt::format(" [{}]", one.name)
                              : fmt::format(" [{} {}]", one.name, one.value);
  }
  return text;
}

result<std::vector<std::string>> split_words(std::string_view line) {
  std::vector<std::string> words;
  std::string word;
  bool in_word = false;
  char quote = '\0';
  for (std::size_t i = 0; i < line.size(); ++i) {
    const char c = line[i];
    if (quote != '\0') {
      if (c == quote) {
        quote = '\0';
      } else {
        word += c;
      }
    } else if (c == '\'' || c == '"') {
      quote = c;
      in_word = true;
    } else if (c == '\\' && i + 1 < line.size()) {
      word += line[++i];
      in_word = true;
    } else if (c == ' ' || c == '\t' || c == '\n' || c == '\r') {
      if (in_word) words.push_back(std::move(word));
      word.clear();
      in_word = false;
    } else {
      word += c;
      in_word = true;
    }
  }
  if (quote != '\0') return invalid("unterminated quote ({})", quote);
  if (in_word) words.push_back(std::move(word));
  return words;
}

result<arguments> parse(const command& of, const std::vector<std::string>& given) {
  const auto words = without_log_name(of.name, given);
  arguments parsed;
  const auto takes_rest = [&] {
    const auto at = parsed.words.size();
    return !of.positionals.empty() && of.positionals.back().rest && at + 1 > of.positionals.size();
  };
  for (std::size_t i = 0; i < words.size(); ++i) {
    const auto& word = words[i];
    // Options after a nested command belong to it (watch 2 raft --node n1).
    const bool others = takes_rest();
    if (!others && word.size() > 1 && word.front() == '-') {
      const auto equals = word.find('=');
      const auto name = word.substr(0, equals);
      const auto known = std::find_if(of.options.begin(), of.options.end(),
                                      [&](const option& one) { return one.name == name; });
      if (known == of.options.end()) {
        return invalid("unknown option {}; usage: {}", name, usage_of(of));
      }
      std::string value;
      if (known->value.empty()) {
        if (equals != std::string::npos) return invalid("{} does not take a value", name);
      } else if (equals != std::string::npos) {
        value = word.substr(equals + 1);
      } else if (i + 1 < words.size()) {
        value = words[++i];
      } else {
        return invalid("{} requires a value: {}", name, known->value);
      }
      const auto checked = check_word(known->kind, std::string(known->name), value);
      if (!known->value.empty() && !checked) return checked.error();
      parsed.options[name] = value;
      continue;
    }
    const auto at = parsed.words.size();
    if (!others && at >= of.positionals.size()) {
      return invalid("unexpected argument \"{}\"; usage: {}", word, usage_of(of));
    }
    if (!others) {
      const auto checked =
          check_word(of.positionals[at].kind, std::string(of.positionals[at].name), word);
      if (!checked) return checked.error();
    }
    parsed.words.push_back(word);
  }
  for (std::size_t i = parsed.words.size(); i < of.positionals.size(); ++i) {
    if (of.positionals[i].required) {
      return invalid("missing {}; usage: {}", of.positionals[i].name, usage_of(of));
    }
  }
  return parsed;
}

std::string help_text(const screen& on) {
  constexpr std::size_t k_usage_columns = 21;
  const auto columns = std::min<std::size_t>(on.bar_columns(), 100);
  std::string list;
  for (const auto& one : commands()) {
    std::string usage(one.name);
    for (const auto& word : one.positionals)
      usage += usage_part(word);
    list += on.paint(tint::bold, fmt::format("{:<{}}", usage, k_usage_columns)) +
            wrapped(one.summary, columns, k_usage_columns, k_usage_columns) + "\n";
  }
  return list +
         "\nStart with 'explain'. 'help COMMAND' describes a command and its options.\n"
         "TAB completes, Ctrl-C stops a command, Ctrl-D exits.\n";
}

std::string help_text(const command& of, const screen& on) {
  const std::size_t columns = std::min<std::size_t>(on.bar_columns(), 100);
  std::string text = fmt::format("{}\n  {}\n\n", on.paint(tint::bold, usage_of(of)), of.summary);
  std::string_view rest = of.help;
  while (!rest.empty()) {
    const auto end = std::min(rest.find('\n'), rest.size());
    text += "  " + wrapped(rest.substr(0, end), columns, 2, 2) + "\n";
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  if (!of.options.empty()) text += "\n";
  for (const auto& one : of.options) {
    const auto name =
        one.value.empty() ? std::string(one.name) : fmt::format("{} {}", one.name, one.value);
    text += fmt::format("  {:<18} {}\n", name, wrapped(one.help, columns, 21, 21));
  }
  return text;
}

std::string unknown_command_text(std::string_view name) {
  for (const std::string_view outside : {"groups", "subscriptions", "settings", "quotas", "read",
                                         "tail", "append", "transactions", "doctor"}) {
    if (name == outside)
      return fmt::format("unknown command \"{0}\"; run 'cairn {0}' outside the console", name);
  }
  const command* nearest = nullptr;
  std::size_t nearest_distance = 3;
  for (const auto& one : commands()) {
    const bool begins = name.size() >= 2 && one.name.starts_with(name);
    const auto changes = begins ? 0 : net::spelling_distance(name, one.name);
    if (changes < nearest_distance) {
      nearest = &one;
      nearest_distance = changes;
    }
  }
  const auto shown = cut(printable(name, true), 40, true);
  if (nearest == nullptr) return fmt::format("unknown command \"{}\"; see 'help'", shown);
  return fmt::format("unknown command \"{}\"; did you mean \"{}\"?", shown, nearest->name);
}

boost::json::object to_json(const document& learned) {
  boost::json::object whole;
  whole["command"] = learned.command;
  whole["via"] = learned.via;
  whole["time_ms"] = learned.now_ms;
  for (const auto& [name, value] : learned.extra)
    whole[name] = value;
  auto& answers = whole["answers"].emplace_array();
  for (const auto& one : learned.replies) {
    if (learned.told_in_extra && !one.failure) continue;
    boost::json::object answer;
    if (one.failure) {
      const auto code = to_string(one.failure->code);
      answer["error"] = {{"code", boost::json::string_view(code.data(), code.size())},
                         {"detail", printable(one.failure->detail, true)}};
    } else {
      answer = to_json(one.answer);
      // Internal to the protocol.
      answer.erase("id");
      answer.erase("code");
      answer.erase("detail");
    }
    answer["node"] = one.node;
    answers.push_back(std::move(answer));
  }
  return whole;
}

std::string silent_nodes_text(const document& learned, const screen& on) {
  std::string text;
  for (const auto& one : learned.replies) {
    if (!one.failure) continue;
    text += on.paint(tint::yellow, fmt::format("{} does not answer: {}", one.node,
                                               printable(one.failure->detail, on.utf8))) +
            "\n";
  }
  return text;
}

}  // namespace cairn::console
