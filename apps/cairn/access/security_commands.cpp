// `cairn certs`, and the commands of `cairn tokens` and `cairn auth` that work on files.
#include "apps/cairn/access/access_commands.hpp"
#include "apps/cairn/access/holdings_report.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/visible_text.hpp"
#include "net/auth/issued_token.hpp"
#include "net/auth/policy.hpp"
#include "net/auth/policy_rows.hpp"
#include "net/auth/saved_token.hpp"
#include "net/auth/token.hpp"
#include "net/text/scan.hpp"
#include "net/tls/certificate.hpp"
#include "net/tls/watched_files.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"
#include "storage/files/write_all.hpp"

#include <boost/json/serialize.hpp>
#include <cstring>
#include <ctime>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

constexpr std::string_view k_first_policy =
    R"(# Who may do what. Only what is listed is allowed, and a deny wins.
#
#   p, SUBJECT or GROUP, STREAMS, ACTION[, deny]     * matches anything except /, ** also /
#   g, SUBJECT, GROUP
#   r, ID OF A REVOKED TOKEN

g, admin, group:admins
p, group:admins, **, append
p, group:admins, **, read
p, group:admins, **, manage
p, group:admins, **, observe
p, group:admins, **, admin
)";

struct security_flags {
  std::string dir = "certs";
  std::string cluster = "cairn";
  std::string name;  // of a node, client or subject
  std::vector<std::string> hosts;
  std::string expires;
  bool renew = false;
  std::string issuer = "cairn";
  std::string audience = "cairn";
  std::string policy;
  std::string action;
  std::string stream;
  bool prefix = false;
  bool with_cluster = false;

  [[nodiscard]] std::string path(const std::string& file) const { return dir + "/" + file; }
};

std::string object_line(const boost::json::object& object) {
  return boost::json::serialize(object) + '\n';
}

/// Replaces the file atomically, because running nodes reload it. Only the owner can read a key.
status save_whole_file(const std::string& path, std::string_view text) {
  std::string temporary = path + ".XXXXXX";
  const int file = ::mkstemp(temporary.data());
  if (file >= 0) errno = write_all(file, text);
  const bool saved = file >= 0 && errno == 0 &&
                     ::fchmod(file, path.ends_with(".key") ? 0600 : 0644) == 0 &&
                     ::fsync(file) == 0 && ::rename(temporary.c_str(), path.c_str()) == 0;
  const std::string cause = std::strerror(errno);
  if (file >= 0) ::close(file);
  if (saved) return {};
  if (file >= 0) ::unlink(temporary.c_str());
  return error{errc::io_error, fmt::format("cannot write {}: {}", path, cause)};
}

status save_files(const security_flags& flags, command_session& session, std::string_view advice,
                  const std::vector<std::pair<std::string, std::string_view>>& files) {
  for (const auto& [name, text] : files) {
    if (flags.renew || ::access(flags.path(name).c_str(), F_OK) != 0) continue;
    return error{errc::already_exists, fmt::format("{} exists: {}", flags.path(name), advice)};
  }
  boost::json::array paths;
  for (const auto& [name, text] : files) {
    if (auto saved = save_whole_file(flags.path(name), text); !saved) return saved.error();
    paths.emplace_back(flags.path(name));
    session.print("", flags.path(name) + '\n');
  }
  session.print(object_line({{"files", paths}}), "");
  return {};
}

result<std::string> read_from_init(const security_flags& flags, const std::string& file) {
  auto text = net::read_small_file(flags.path(file));
  if (text) return text;
  return error{errc::not_found, text.error().detail + ". Run 'cairn certs init', or set --dir"};
}

status run_certs_init(const security_flags& flags, command_session& session) {
  const auto authority = net::create_authority(flags.cluster, lifetime_of(flags.expires));
  if (!authority) return authority.error();
  const auto signer = net::create_signing_key();
  if (::mkdir(flags.dir.c_str(), 0700) != 0 && errno != EEXIST) {
    return error{errc::io_error,
                 fmt::format("cannot create {}: {}", flags.dir, std::strerror(errno))};
  }
  return save_files(flags, session, "choose another --dir for a new CA",
                    {{"ca.crt", authority->certificate},
                     {"ca.key", authority->key},
                     {"token.key", signer.private_pem},
                     {"jwks.json", signer.jwks},
                     {"policy.csv", k_first_policy}});
}

status run_certs_issue(const security_flags& flags, command_session& session) {
  if (flags.name == "ca" || flags.name == "token") {
    return error{errc::invalid_argument,
                 fmt::format("the name '{}' is reserved: choose another", flags.name)};
  }
  const auto certificate = read_from_init(flags, "ca.crt");
  if (!certificate) return certificate.error();
  const auto key = read_from_init(flags, "ca.key");
  if (!key) return key.error();
  const auto made = net::issue_certificate({*certificate, *key}, flags.name, flags.hosts,
                                           lifetime_of(flags.expires));
  if (!made) return made.error();
  return save_files(flags, session, "add --renew to replace it",
                    {{flags.name + ".crt", made->certificate}, {flags.name + ".key", made->key}});
}

// A renewal that dropped a name would lock out the clients that use it.
status run_certs_node(const security_flags& given, command_session& session) {
  auto flags = given;
  const auto old = net::read_small_file(flags.path(flags.name + ".crt"));
  for (auto& host : net::hosts_of(old ? *old : "")) {
    if (std::ranges::count(flags.hosts, host) == 0) flags.hosts.push_back(std::move(host));
  }
  if (flags.hosts.empty()) return error{errc::invalid_argument, "a new certificate needs a HOST"};
  return run_certs_issue(flags, session);
}

void warn_if_without_rights(const security_flags& flags) {
  const auto text = net::read_small_file(flags.path("policy.csv"));
  const auto policy = text ? net::policy::parse(*text) : text.error();
  if (!policy) return;
  const auto rights = policy->rights_of(flags.name);
  using net::action;
  for (const auto what :
       {action::append, action::read, action::manage, action::observe, action::admin}) {
    if (rights.allows_some(what, {})) return;
  }
  fmt::print(stderr, "'{}' has no permissions in {} yet.\n", flags.name, flags.path("policy.csv"));
}

status run_tokens_show(const security_flags& flags, command_session& /*session*/) {
  const auto file = net::read_small_file(flags.name);
  if (!file) return file.error();
  auto token = net::parse_saved_token(*file);
  // Notes may follow the token, such as what 'tokens create' prints to standard error.
  if (!token && file->starts_with("ey")) token = file->substr(0, file->find_first_of(" \r\n"));
  if (!token) return error{errc::corruption, flags.name + ": " + token.error().detail};
  if (const auto id = net::id_of_issued_token(*token); !id.empty()) {
    print_visibly(stdout, object_line({{"id", id}}));
    return {};
  }
  const auto jwks = read_from_init(flags, "jwks.json");
  const auto keys = jwks ? net::token_keys::parse(*jwks) : jwks.error();
  if (!keys) return keys.error();
  const auto claims = keys->verify(*token);
  if (!claims) return error{errc::corruption, flags.name + ": " + claims.error().detail};
  print_visibly(stdout, *claims + "\n");
  return {};
}

status run_tokens_create(const security_flags& flags, command_session& session) {
  if (!net::is_subject_name(flags.name)) {
    return error{errc::invalid_argument,
                 "--subject: expected 1 to 256 bytes without commas, quotes or stars"};
  }
  const auto key = read_from_init(flags, "token.key");
  if (!key) return key.error();
  const std::int64_t now = std::time(nullptr);
  const net::token_claims claims{.subject = flags.name,
                                 .id = net::new_token_id(),
                                 .issuer = flags.issuer,
                                 .audiences = {flags.audience},
                                 .not_before_s = now,
                                 .expires_s = now + lifetime_of(flags.expires).count()};
  const auto token = net::sign_token(*key, claims);
  if (!token) return error{errc::corruption, flags.path("token.key") + ": " + token.error().detail};
  const std::string expires = utc_text(claims.expires_s * 1000);
  session.print(object_line({{"token", *token}, {"id", claims.id}, {"expires", expires}}),
                *token + '\n');
  warn_if_without_rights(flags);
  fmt::print(stderr,
             "Valid until {0}. To revoke it, run 'cairn tokens revoke --jwt {1}',\n"
             "or add this line to the policy: r, {1}\n",
             expires, claims.id);
  return {};
}

/// `text` is the policy file at `path`.
status print_verdict(const security_flags& flags, net::action what, const net::policy& policy,
                     const std::string& path, std::string_view text, command_session& session) {
  const auto rights = policy.rights_of(flags.name);
  const auto [allowed, rule] = flags.prefix && net::is_about_streams(what)
                                   ? rights.decide_all(what, flags.stream)
                                   : rights.decide(what, flags.stream);
  const char* const word = allowed ? "yes" : "no";
  if (session.options.json) {
    boost::json::object all{
        {"allowed", allowed}, {"policy", path}, {"line", rule != nullptr ? rule->line : 0}};
    if (rule != nullptr && !rule->in_file()) all["cluster_rule"] = rule->text();
    print_visibly(stdout, object_line(all));
  } else if (rule == nullptr) {
    fmt::print("no: {} has no matching rule{}\n", path,
               flags.with_cluster ? ", nor has the cluster" : "");
  } else if (rule->in_file()) {
    const auto rows = net::read_policy_rows(text);
    const auto row = std::ranges::find(*rows, rule->line, &net::policy_row::line);
    fmt::print("{}: {}:{}: {}\n", word, path, rule->line, row->text);
  } else {
    print_visibly(stdout, fmt::format("{}: cluster: {}\n", word, rule->text()));
  }
  return session.end_with(allowed ? exit_ok : exit_failed);
}

status run_auth_can(security_flags flags, command_session& session) {
  flags.prefix = flags.prefix || flags.stream.ends_with('/');  // no stream's name ends so
  const auto what = net::parse_action(flags.action);
  if (!what) return what.error();
  if (net::is_about_streams(*what) && !flags.prefix &&
      !net::is_stream_name(first_partition_of(flags.stream))) {
    return error{errc::invalid_argument,
                 flags.stream.empty() ? fmt::format("the action '{}' needs a STREAM", flags.action)
                                      : fmt::format("'{}': expected a stream name", flags.stream)};
  }
  const std::string path = flags.policy.empty() ? flags.path("policy.csv") : flags.policy;
  auto text = net::read_small_file(path);
  if (flags.with_cluster && flags.policy.empty() && ::access(path.c_str(), F_OK) != 0) {
    print_warning("there is no {}; the nodes' file may decide otherwise", path);
    text = std::string();
  }
  if (!text && !flags.with_cluster)
    return error{text.code(), text.error().detail + ". To ask the cluster, add --cluster"};
  if (!text) return text.error();
  const auto policy = net::policy::parse(*text);
  if (!policy) return error{errc::invalid_argument, path + ": " + policy.error().detail};
  if (!flags.with_cluster) {
    print_error(
        "note: this checks only the file, and the cluster may decide otherwise; --cluster adds the "
        "rules of 'cairn auth grant' and 'cairn auth deny'");
  }
  if (!flags.with_cluster) return print_verdict(flags, *what, *policy, path, *text, session);
  const auto now = session.api(read_mode::linearizable).rules();
  if (!now) return session.report(now.error());
  const auto both = policy->with_cluster(now->rules);
  if (!both) return session.usage(both.error().detail);
  return print_verdict(flags, *what, *both, path, *text, session);
}

/// Adds a command with --dir, and with --expires if that has a default. The command owns the flags.
std::pair<CLI::App*, security_flags*> add_file_command(
    CLI::App& parent, const char* name, const char* about, const char* expires,
    const std::function<status(const security_flags&, command_session&)>& run,
    command_session& session) {
  auto* const command = parent.add_subcommand(name, about);
  const auto flags = std::make_shared<security_flags>();
  command->add_option("--dir", flags->dir, "Directory with certificates, keys and the policy")
      ->envname("CAIRN_CERTS_DIR")
      ->capture_default_str();
  add_output_option(*command, session, "text");
  if (expires != nullptr) {
    flags->expires = expires;
    command->add_option("--expires", flags->expires, "Lifetime: a number with s, m, h or d")
        ->check([](const std::string& text) -> std::string {
          return lifetime_of(text).count() > 0
                     ? ""
                     : "'" + text + "': expected a number with s, m, h or d, from 1s to 36500d";
        })
        ->capture_default_str();
  }
  command->callback(session.callback([flags, run, &session] {
    const status done = run(*flags, session);
    return done.code() == errc::invalid_argument ? session.usage(done.error().detail) : done;
  }));
  return {command, flags.get()};
}

void add_certs_commands(CLI::App& app, command_session& session) {
  auto* const certs = app.add_subcommand("certs", "Create a CA and certificates for a cluster");
  certs->require_subcommand(1)->footer(
      "Example:\n"
      "  cairn certs init\n"
      "  cairn certs node n1 localhost 127.0.0.1\n"
      "  cairn certs client admin\n"
      "  cairnd --node-id n1 --certs-dir certs\n");
  const auto [init, of_init] =
      add_file_command(*certs, "init", "Create a CA, a token signing key and a policy", "3650d",
                       run_certs_init, session);
  init->add_option("--cluster", of_init->cluster, "Name of the cluster in its certificates")
      ->capture_default_str();
  const auto [node, of_node] = add_file_command(*certs, "node", "Create the certificate of a node",
                                                "365d", run_certs_node, session);
  node->add_option("NAME", of_node->name, "Its --node-id")->required();
  node->add_option("HOST", of_node->hosts, "Host names and IP addresses that clients use for it");
  node->add_flag(
      "--renew", of_node->renew,
      "Replace its certificate and key. Keeps its hosts; to drop one, delete NAME.crt first");
  const auto [client, of_client] = add_file_command(
      *certs, "client", "Create the certificate of a client", "365d", run_certs_issue, session);
  client->add_option("NAME", of_client->name, "Its subject in the policy")->required();
  client->add_flag("--renew", of_client->renew, "Replace its certificate and key");
}

}  // namespace

void add_security_commands(CLI::App& app, command_session& session) {
  add_certs_commands(app, session);

  auto* const tokens = app.add_subcommand("tokens", "Issue, list and revoke bearer tokens");
  tokens->require_subcommand(1)->footer(
      "Example:\n  cairn tokens issue --subject ci --expires 90d > ci.token\n");
  add_issued_token_commands(*tokens, session);
  const auto [create, of_create] =
      add_file_command(*tokens, "create", "Print a JWT, signed offline with token.key", "30d",
                       run_tokens_create, session);
  create->footer("Example:\n  cairn tokens create --subject ci --expires 90d > ci.token\n");
  create->add_option("--subject", of_create->name, "Its subject in the policy")->required();
  create->add_option("--issuer", of_create->issuer, "The nodes' --auth-issuer")
      ->capture_default_str();
  create->add_option("--audience", of_create->audience, "The nodes' --auth-audience")
      ->capture_default_str();

  const auto [show, of_show] = add_file_command(
      *tokens, "show", "Print an issued token's id, or a JWT's checked claims; 'jti' is its id",
      nullptr, run_tokens_show, session);
  show->add_option("FILE", of_show->name, "File with the token")->required();
  show->footer("Example:\n  cairn tokens show ci.token | jq -r .jti\n");

  auto* const auth = app.add_subcommand("auth", "Grant, revoke and check permissions");
  auth->require_subcommand(1)->footer(
      "Examples:\n  cairn auth grant ci append 'builds/**'\n  cairn auth can --cluster ci append "
      "builds/main\n");
  add_rule_commands(*auth, session);
  add_show_command(*auth, session);
  const auto [can, of_can] =
      add_file_command(*auth, "can", "Check a permission, and print the rule that decides it",
                       nullptr, run_auth_can, session);
  can->add_option("SUBJECT", of_can->name, "Name in a certificate or token")->required();
  can->add_option("ACTION", of_can->action, "append, read, manage, observe or admin")->required();
  can->add_option("STREAM", of_can->stream, "Not needed for observe and admin");
  can->add_flag("--prefix", of_can->prefix, "Ask about all streams that begin with STREAM");
  can->add_flag("--cluster", of_can->with_cluster, "Also check the cluster's rules");
  can->add_option("--policy", of_can->policy, "Policy file (default: policy.csv in --dir)")
      ->envname("CAIRN_AUTH_POLICY");
  can->footer(
      "Exit codes: 0 yes; 1 no; 2 wrong usage or an invalid policy.\n\nExample:\n  cairn auth can "
      "ci append builds/main\n");
}

}  // namespace cairn::cli
