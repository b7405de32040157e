#include "apps/config/node_config.hpp"

#include "apps/config/config_values.hpp"
#include "apps/config/node_options.hpp"
#include "apps/config/variables.hpp"
#include "apps/config/version.hpp"
#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"
#include "net/text/spelling.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/text.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <map>
#include <toml++/toml.h>

namespace cairn::apps {

namespace {

constexpr const char* k_about =
    "cairnd: runs a node of Cairn, a replicated append-only log for use with curl.\n\n"
    "For tests and experiments, 'cairnd --dev' needs no other flag.\n\n"
    "Every setting can be given as a flag (--node-id), an environment variable (CAIRN_NODE_ID) or\n"
    "a key (node_id) in the TOML file named by --config or CAIRN_CONFIG. Flags override\n"
    "variables, and variables override the file.";

constexpr const char* k_footer =
    "If a majority of the nodes is lost permanently, see 'cairnd recover --help'.\n"
    "If damaged records have no other copy, see 'cairnd accept-loss --help'.\n\n"
    "Exit codes:\n"
    "  0  stopped by SIGTERM or SIGINT\n"
    "  1  failed: data directory in use, damaged or too new, port in use, disk write failed\n"
    "  2  invalid configuration, a --node-id that does not match the data directory, or the\n"
    "     cluster refused to let this node join\n"
    "A second SIGTERM or SIGINT ends the process immediately. Acknowledged records are safe.\n"
    "SIGHUP is ignored: certificates, keys and the policy are reloaded when their files change.";

error bad(const std::string& where, const std::string& what) {
  return invalid("{}: {}", where, what);
}

/// The text of a setting, and the flag, variable or key that it came from.
struct given_text {
  std::string text;
  std::string where;
};
/// By the option's name. A later source replaces an earlier one.
using given_texts = std::map<std::string, given_text>;

/// Adds the likely cause, which may be invisible in the value.
error bad_value(const given_text& given, const std::string& what) {
  const std::string_view syntax = shell_syntax_in(given.text);
  if (syntax.empty()) return bad(given.where, what);
  return invalid("{}: {}; the value {}", given.where, clean_text(what), syntax);
}

status apply(const node_option& option, node_config& config, const given_text& given,
             given_texts& texts) {
  auto done = option.set(config, given.text);
  if (!done) return bad_value(given, done.error().detail);
  config.given.emplace(option.name);
  texts[option.name] = given;
  return {};
}

/// Any text is a valid path, so `"/backups"` with its quotes would become a directory below the
/// working directory. If that has happened already, the node must still start.
status check_literal_texts(const given_texts& texts, node_config& config) {
  for (const node_option& option : node_options()) {
    const auto found = texts.find(option.name);
    const bool is_path =
        option.value == "DIR" || option.value == "TARGET" || option.value.starts_with("FILE");
    if (found == texts.end() || !(is_path || option.value == "TEXT")) continue;
    const auto& [text, where] = found->second;
    const std::string_view syntax = shell_syntax_in(text);
    if (syntax.empty() || (!is_path && where != option.variable())) continue;
    const std::string what = fmt::format("{}: the value <{}> {}", where, clean_text(text), syntax);
    if (!is_path) {
      config.warnings.push_back(what + ", and is taken literally");
      continue;
    }
    std::error_code ignored;
    const bool is_bucket = text.starts_with("s3://");  // it may have objects under that name
    if (!is_bucket && !std::filesystem::exists(text, ignored))
      return invalid("{}, and would be taken literally. Write the plain value", what);
    config.warnings.push_back(fmt::format(
        "{}, so the node uses {}. Stop the node, move what is there to the right place, and "
        "correct the value.",
        what, clean_text(is_bucket ? text : std::filesystem::absolute(text, ignored).string())));
  }
  return {};
}

/// The container image sets these variables, so its users may not know that they override the file.
void warn_if_file_is_overridden(const node_option& option, const std::string& value,
                                const given_texts& texts, node_config& config) {
  const auto in_file = texts.find(option.name);
  if (in_file == texts.end() || in_file->second.text == value) return;
  if (option.name != "data-dir" && option.value != "ADDR:PORT") return;
  config.warnings.push_back(fmt::format("{} is ignored, because the variable {} is set to {}",
                                        in_file->second.where, option.variable(),
                                        clean_text(value)));
}

result<std::string> text_of(const toml::node& node, const node_option& option,
                            const std::string& where) {
  if (const auto* const values = node.as_array(); values != nullptr && option.is_list()) {
    std::string all;
    for (const auto& one : *values) {
      const auto text = one.value_exact<std::string>();
      if (!text) return bad(where, "expected an array of strings");
      all += (all.empty() ? "" : ",") + *text;
    }
    return all;
  }
  if (const auto text = node.value_exact<std::string>()) return *text;
  if (const auto number = node.value_exact<std::int64_t>()) return fmt::format("{}", *number);
  if (const auto number = node.value_exact<double>()) return fmt::format("{:#}", *number);
  if (const auto flag = node.value_exact<bool>()) return std::string(*flag ? "true" : "false");
  return bad(where, "expected a string, a number, true or false");
}

using option_spelling = std::string (node_option::*)() const;

std::vector<std::string> option_names(option_spelling as) {
  std::vector<std::string> names;
  for (const node_option& option : node_options())
    names.push_back((option.*as)());
  return names;
}

std::string advice_for_option(std::string_view word, option_spelling as) {
  const std::string meant = net::nearest_name(word, option_names(as));
  return meant.empty() || meant == word ? "" : fmt::format("; did you mean {}?", meant);
}

/// Sizes, times and addresses are strings in TOML, but its parser takes them for broken numbers.
std::string explain_toml_error(const toml::parse_error& e, std::string_view text) {
  for (auto number = e.source().begin.line; number > 1; --number)
    static_cast<void>(net::take_until(text, "\n"));
  auto line = text.substr(0, text.find_first_of("#\r\n"));
  const auto key = trimmed(net::take_until(line, "="));
  const auto value = trimmed(line);
  if (value.find_first_of("\"'") != value.npos || value == "true" || value == "false" ||
      value.starts_with('[') || value.find_first_not_of("0123456789") == value.npos)
    return std::string(e.description());
  return fmt::format("the value is not valid TOML; put it in quotes: {} = \"{}\"", key, value);
}

status apply_file(const given_text& file, const config_sources& sources, node_config& config,
                  given_texts& texts) {
  const std::string& path = file.text;
  auto text = sources.file(path);
  if (!text) return bad_value({path, file.where + ' ' + path}, text.error().detail);
  toml::table table;
  try {
    table = toml::parse(*text, path);
  } catch (const toml::parse_error& e) {
    return bad(fmt::format("{}:{}", path, e.source().begin.line), explain_toml_error(e, *text));
  }
  for (const auto& [key, node] : table) {
    const auto where = fmt::format("{}: {}", path, std::string_view(key.str()));
    const auto& options = node_options();
    const auto option = std::find_if(options.begin(), options.end(), [&](const auto& known) {
      return known.key() == key.str() || known.name == key.str();
    });
    if (option == options.end())
      return bad(where, "unknown setting" + advice_for_option(key.str(), &node_option::key));
    auto value = text_of(node, *option, where);
    if (!value) return value.error();
    if (auto done = apply(*option, config, {*value, where}, texts); !done) return done;
  }
  return {};
}

/// Values from the command line, by position in node_options().
struct given_flags {
  std::vector<std::string> values;
  std::string config_path;
  dev_config dev;
};

/// The help of a setting and its default, broken into lines, which CLI11 does not do.
std::string description_of(const node_option& option) {
  constexpr std::size_t k_columns = 70;  // after 30 columns for the flag
  auto text = option.help;
  if (!option.value.empty() && !option.fallback.empty()) text += " [" + option.fallback + "]";
  for (std::size_t line = 0; text.size() - line > k_columns;) {
    const auto space = text.rfind(' ', line + k_columns);
    if (space == std::string::npos || space < line) break;
    text[space] = '\n';
    line = space + 1;
  }
  return text;
}

void declare(CLI::App& app, given_flags& given) {
  const auto& options = node_options();
  given.values.resize(options.size());
  for (std::size_t i = 0; i < options.size(); ++i) {
    const auto& option = options[i];
    if (option.value.empty()) {
      app.add_flag_function(
             option.flag(),
             [&given, i](std::int64_t count) { given.values[i] = count > 0 ? "true" : "false"; },
             description_of(option))
          ->group(option.heading);
      continue;
    }
    auto* const flag = app.add_option(option.flag(), given.values[i], description_of(option));
    flag->type_name(option.value)->group(option.heading);
    // Values of a repeated flag are joined with line feeds.
    if (option.is_list()) flag->multi_option_policy(CLI::MultiOptionPolicy::Join);
  }
  app.add_option("--config", given.config_path, "read settings from this TOML file")
      ->type_name("FILE");
  auto* const dev =
      app.add_flag("--dev", given.dev.on,
                   "run a throwaway node: free ports on 127.0.0.1, Kafka, small files,\n"
                   "and a temporary directory that is removed at exit. Once ready, it\n"
                   "prints its addresses as one line of JSON. Other flags override this,\n"
                   "and CAIRN_* variables are ignored. A --data-dir is never removed");
  app.add_flag("--until-stdin-closes", given.dev.until_stdin_closes,
               "with --dev: stop at the end of standard input, such as a pipe from\n"
               "a test that has died")
      ->needs(dev);
}

/// Fills in the settings that the user has not given. dev_node.hpp adds the directory.
status apply_dev_defaults(node_config& config) {
  const std::map<std::string, std::string> defaults{
      {"http", "127.0.0.1:0"},  {"grpc", "127.0.0.1:0"},   {"peer", "127.0.0.1:0"},
      {"kafka", "127.0.0.1:0"}, {"segment-bytes", "4MiB"}, {"prefill-bytes", "1MiB"}};
  for (const node_option& option : node_options()) {
    const auto found = defaults.find(std::string(option.name));
    if (found == defaults.end() || config.given.contains(found->first)) continue;
    if (auto done = option.set(config, found->second); !done) return done;
  }
  return {};
}

void apply_certs_dir(node_config& config) {
  if (config.certs_dir.empty()) return;
  const auto fill = [&](std::string& path, const std::string& name) {
    if (path.empty()) path = config.certs_dir + "/" + name;
  };
  fill(config.tls.ca_file, "ca.crt");
  fill(config.tls.cert_file, config.node_id + ".crt");
  fill(config.tls.key_file, config.node_id + ".key");
  fill(config.auth.jwks_file, "jwks.json");
  fill(config.auth.policy_file, "policy.csv");
}

status check_security(const node_config& config) {
  const bool tls = config.has_tls();
  if (config.tls.ca_file.empty() == tls || config.tls.key_file.empty() == tls) {
    return bad("--tls-ca, --tls-cert and --tls-key", "give all three, or --certs-dir");
  }
  if (!tls && config.tls.clients == net::client_certs::required) {
    return bad("--tls-client-certs", "needs --tls-cert or --certs-dir");
  }
  if (config.tls.public_cert_file.empty() != config.tls.public_key_file.empty()) {
    return bad("--tls-public-cert and --tls-public-key", "give both");
  }
  if (!tls && !config.tls.public_cert_file.empty()) {
    return bad("--tls-public-cert",
               "needs --tls-cert or --certs-dir: nodes keep their own certificates for each other");
  }
  if (!config.auth.jwks_ca_file.empty() && !config.auth.fetches_keys()) {
    return bad("--auth-jwks-ca", "needs a URL in --auth-jwks");
  }
  const bool tokens = !config.auth.jwks_file.empty();
  if (tokens && !config.has_auth()) return bad("--auth-jwks", "needs --auth-policy");
  if (config.has_auth() && !tokens && (!tls || config.tls.clients == net::client_certs::off)) {
    return bad("--auth-policy", "needs --auth-jwks, or TLS with client certificates");
  }
  if (config.insecure || (tls && config.has_auth())) return {};
  std::vector<std::pair<const char*, listen_address>> listeners{
      {"--http ", config.http}, {"--grpc ", config.grpc}, {"--peer ", config.peer}};
  for (const auto& address : config.kafka.listeners)
    listeners.emplace_back("--kafka ", address);
  for (const auto& [flag, address] : listeners) {
    if (is_loopback(address)) continue;
    return bad(flag + to_text(address),
               fmt::format("other machines can reach this address, so it needs TLS and "
                           "authentication. Run 'cairn certs init' and 'cairn certs node {} HOST', "
                           "then add --certs-dir certs (see docs/operate/deploy.md). If you trust "
                           "everyone on the network, add --insecure instead",
                           config.node_id));
  }
  return {};
}

status check_kafka(const node_config& config) {
  const kafka_config& kafka = config.kafka;
  if (!kafka.advertise.empty()) {
    if (kafka.advertise.size() == kafka.listeners.size()) return {};
    return bad("--kafka and --kafka-advertise",
               fmt::format("give them in pairs, or leave out --kafka-advertise; found {} and {}",
                           kafka.listeners.size(), kafka.advertise.size()));
  }
  for (const auto& address : kafka.listeners) {
    if (!config.advertise_host.empty() || !is_wildcard(address)) continue;
    return bad("--kafka " + to_text(address),
               "Kafka clients are told where to connect, and cannot connect to this address: add "
               "--kafka-advertise HOST:PORT or --advertise-host");
  }
  return {};
}

bool is_in_data_dir(const std::string& target, const node_config& config) {
  const auto resolved = [](const std::string& path) {
    std::error_code ignored;
    return (std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored) /
            "")
        .string();
  };
  return !target.empty() && !target.starts_with("s3://") &&
         resolved(target).starts_with(resolved(config.data_dir));
}

status check_history(const node_config& config) {
  if (!config.history.target) return {};
  if (config.retention.bytes != 0) {
    return bad("--history-target and --retention-bytes",
               "use one of them: --retention-bytes would delete the oldest records, also in "
               "the bucket. To limit the history, use --retention-ms");
  }
  const auto bare = [](std::string_view path) {
    return path.substr(0, path.find_last_not_of('/') + 1);
  };
  if (bare(config.history.target->name()) == bare(config.backup.target))
    return bad("--history-target and --backup-target", "give each its own path");
  if (is_in_data_dir(config.history.target->name(), config))
    return bad("--history-target", "it must be outside --data-dir, because it outlives each node");
  return {};
}

status check_together(const node_config& config) {
  if (config.bootstrap && (!config.join.empty() || config.wait_to_be_added)) {
    return bad("--bootstrap and --join",
               "use one of them: a node either creates a cluster or joins one");
  }
  constexpr std::uint64_t k_heartbeats_min = 4;
  if (config.election_ms < k_heartbeats_min * config.heartbeat_ms) {
    return bad("--election-ms",
               fmt::format("{} ms is less than {} heartbeats (--heartbeat-ms is {})",
                           config.election_ms, k_heartbeats_min, config.heartbeat_ms));
  }
  if (config.advertise_host.empty() && is_wildcard(config.peer)) {
    return bad("--peer " + to_text(config.peer),
               "other nodes cannot connect to this address: add --advertise-host");
  }
  if (auto done = check_kafka(config); !done) return done;
  if (auto done = check_history(config); !done) return done;
  return check_security(config);
}

}  // namespace

std::string advertised(const node_config& config, listen_address address) {
  if (!config.advertise_host.empty()) address.host = config.advertise_host;
  return to_text(address);
}

std::vector<std::string> advertised_kafka(const node_config& config) {
  std::vector<std::string> addresses;
  for (const auto& address : config.kafka.advertise)
    addresses.push_back(to_text(address));
  if (!addresses.empty()) return addresses;
  for (const auto& address : config.kafka.listeners)
    addresses.push_back(advertised(config, address));
  return addresses;
}

config_sources config_sources::of_process() {
  config_sources sources;
  sources.variable = [](const std::string& name) -> std::optional<std::string> {
    const auto* value = std::getenv(name.c_str());
    if (value == nullptr) return std::nullopt;
    return std::string(value);
  };
  sources.file = [](const std::string& path) -> result<std::string> {
    std::ifstream file(path, std::ios::binary);  // may be a pipe
    std::string text;
    for (char c = 0; file.get(c);)
      text += c;
    if (file.eof()) return net::decode_saved_text(text);
    if (errno == EISDIR)
      return invalid("it is a directory, not a file (Docker mounts a missing file as a directory)");
    return invalid("cannot read file: {}", std::generic_category().message(errno));
  };
  return sources;
}

void warn_of_unknown_variables() {
  auto known = option_names(&node_option::variable);
  known.emplace_back("CAIRN_CONFIG");
  for (const std::string& warning : unknown_variables(std::move(known), false))
    log_warning(log_component::node).say("{}", warning);
  for (const std::string& warning : variables_with_shell_syntax(false))
    log_warning(log_component::node).say("{}", warning);
}

result<command_line> read_command_line(const std::vector<std::string>& arguments,
                                       const config_sources& sources) {
  CLI::App app{k_about, "cairnd"};
  app.footer(k_footer);
  app.set_version_flag("--version", fmt::format("cairnd {}", k_version));
  given_flags given;
  declare(app, given);
  command_line line;
  try {
    auto reversed = arguments;
    std::reverse(reversed.begin(), reversed.end());
    app.parse(reversed);
  } catch (const CLI::CallForHelp&) {
    line.text = app.help();
    return line;
  } catch (const CLI::CallForVersion&) {
    line.text = fmt::format("cairnd {}\n", k_version);
    return line;
  } catch (const CLI::ParseError& e) {
    const auto rest = app.remaining();
    const std::string word = rest.empty() ? "" : rest.front().substr(0, rest.front().find('='));
    return error{errc::invalid_argument, e.what() + advice_for_option(word, &node_option::flag)};
  }
  line.config.dev = given.dev;
  // A test must never join a real cluster because of its environment.
  const auto variable = [&](const std::string& name) {
    return given.dev.on ? std::nullopt : sources.variable(name);
  };
  given_texts texts;
  given_text file{given.config_path, "--config"};
  if (file.text.empty()) file = {variable("CAIRN_CONFIG").value_or(""), "CAIRN_CONFIG"};
  if (!file.text.empty()) {
    if (auto done = apply_file(file, sources, line.config, texts); !done) return done.error();
  } else if (app.count("--config") > 0) {
    line.config.warnings.emplace_back("--config is empty, so no file with settings was read");
  }
  const auto& options = node_options();
  for (const auto& option : options) {
    const auto value = variable(option.variable());
    if (!value) continue;
    warn_if_file_is_overridden(option, *value, texts, line.config);
    auto done = apply(option, line.config, {*value, option.variable()}, texts);
    if (!done) return done.error();
  }
  for (std::size_t i = 0; i < options.size(); ++i) {
    if (app.count(options[i].flag()) == 0) continue;
    if (options[i].is_list()) {
      std::replace(given.values[i].begin(), given.values[i].end(), '\n', ',');
    }
    auto done = apply(options[i], line.config, {given.values[i], options[i].flag()}, texts);
    if (!done) return done.error();
  }
  if (auto done = given.dev.on ? apply_dev_defaults(line.config) : status(); !done)
    return done.error();
  if (auto done = check_literal_texts(texts, line.config); !done) return done.error();
  if (is_in_data_dir(line.config.backup.target, line.config))
    line.config.warnings.emplace_back(
        "--backup-target is inside --data-dir, so the backups would be lost with the data");
  apply_certs_dir(line.config);
  if (auto done = check_together(line.config); !done) return done.error();
  return line;
}

}  // namespace cairn::apps
