#include "apps/backup/s3/settings.hpp"

#include "apps/backup/s3/profile_file.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"
#include "storage/files/posix_env.hpp"
#include "storage/files/whole_file.hpp"

namespace cairn::s3 {
namespace {

constexpr std::uint64_t k_small_file_bytes_max = 1024 * 1024;
constexpr std::uint64_t k_attempts_limit = 1000;

error bad_setting(std::string why) {
  return {errc::invalid_argument, std::move(why)};
}

bool is_visible_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; });
}

/// A value, and where it was found.
struct setting {
  std::string value{};
  std::string origin{};

  explicit operator bool() const { return !value.empty(); }
  [[nodiscard]] setting or_else(const setting& other) const { return *this ? *this : other; }
  [[nodiscard]] bool is_true() const { return iequals(value, "true"); }
  [[nodiscard]] error invalid(std::string_view expected) const {
    return bad_setting(
        fmt::format("{} is '{}': expected {}", origin, clean_text(value, 80), expected));
  }
};

struct file_section {
  std::string place{};  ///< such as "[default] in ~/.aws/config"
  std::optional<profile_section> values{};

  [[nodiscard]] setting operator[](const std::string& name) const {
    if (!values || !values->contains(name)) return {};
    return {values->at(name), fmt::format("{} of {}", name, place)};
  }
};

/// A key's parts must come from one place.
result<credential_source> key_of(const setting& id, const setting& secret, const setting& token,
                                 std::string origin) {
  if (!secret) return bad_setting(id.origin + " is set, but the secret access key is not");
  for (const setting* part : {&id, &token}) {
    if (!is_visible_ascii(part->value))
      return bad_setting(part->origin + " has a space or a character that is not ASCII");
  }
  return credential_source{access_key{id.value, secret.value, token.value}, std::move(origin)};
}

result<credential_source> key_of(const file_section& in) {
  return key_of(in["aws_access_key_id"], in["aws_secret_access_key"],
                in["aws_session_token"].or_else(in["aws_security_token"]), in.place);
}

error not_supported(const setting& which, std::string_view what) {
  return bad_setting(fmt::format(
      "{} asks for {}, which Cairn does not support. Use an access key or a web identity; 'aws "
      "configure export-credentials --format env' prints a temporary key",
      which.origin, what));
}

class settings_reader {
public:
  explicit settings_reader(const variables& lookup) : lookup_(lookup) {}

  result<settings> read() {
    if (auto loaded = load_profile(); !loaded) return loaded.error();
    settings found;
    auto source = credentials();
    if (!source) return source.error();
    found.credentials = *std::move(source);
    if (auto valid = read_addressing(found); !valid) return valid.error();
    found.ca_file = expanded(either("AWS_CA_BUNDLE", "ca_bundle").value);
    if (const setting attempts = either("AWS_MAX_ATTEMPTS", "max_attempts")) {
      const std::uint64_t count = net::parse_exact_u64(attempts.value).value_or(0);
      if (count == 0) return attempts.invalid("a number from 1");
      found.attempts_max = static_cast<int>(std::min(count, k_attempts_limit));
    }
    return found;
  }

private:
  /// A Kubernetes Secret or a file of variables often leaves a line end in the value.
  [[nodiscard]] setting variable(const char* name) const {
    const char* const text = lookup_(name);
    std::string_view value = text == nullptr ? "" : text;
    value = trimmed(value.substr(0, value.find_last_not_of(" \t\r\n") + 1));
    return {std::string(value), name};
  }

  [[nodiscard]] setting in_profile(const std::string& name) const {
    return credentials_[name].or_else(config_[name]);
  }

  [[nodiscard]] setting either(const char* variable_name, const std::string& name) const {
    return variable(variable_name).or_else(in_profile(name));
  }

  [[nodiscard]] std::string expanded(const std::string& path) const {
    const setting home = variable("HOME");
    return path.starts_with("~/") && home ? home.value + path.substr(1) : path;
  }

  /// Like AWS's clients, goes on without a file that cannot be read: a service often has another
  /// user's HOME. `path` then says why, in case the file turns out to be needed.
  static result<profile_file> load_file(std::string& path) {
    const auto bytes =
        path.starts_with("~/") ? error{errc::io_error, "HOME is not set"} : read_small_file(path);
    if (!bytes) {
      path += fmt::format(" ({})",
                          bytes.code() == errc::not_found ? "no such file" : bytes.error().detail);
      return profile_file();
    }
    auto file = parse_profile_file(*bytes);
    if (!file) return bad_setting(fmt::format("{}: {}", path, file.error().detail));
    return file;
  }

  static file_section section_of(const profile_file& file, const std::string& path,
                                 const std::string& name) {
    file_section found{fmt::format("[{}] in {}", clean_text(name, 80), path)};
    if (file.contains(name)) found.values = file.at(name);
    return found;
  }

  status load_profile() {
    std::string keys_path =
        expanded(variable("AWS_SHARED_CREDENTIALS_FILE").or_else({"~/.aws/credentials"}).value);
    std::string config_path =
        expanded(variable("AWS_CONFIG_FILE").or_else({"~/.aws/config"}).value);
    const auto keys = load_file(keys_path);
    if (!keys) return keys.error();
    const auto config = load_file(config_path);
    if (!config) return config.error();
    const setting chosen = variable("AWS_PROFILE").or_else(variable("AWS_DEFAULT_PROFILE"));
    const std::string name = chosen ? chosen.value : "default";
    credentials_ = section_of(*keys, keys_path, name);
    config_ = section_of(*config, config_path, "profile " + name);
    if (name == "default" && !config_.values) config_ = section_of(*config, config_path, name);
    // Earlier releases read no profile, and worked with a key in the variables.
    if (name != "default" && !credentials_.values && !config_.values &&
        !variable("AWS_ACCESS_KEY_ID"))
      return chosen.invalid(fmt::format("{} or {}", credentials_.place, config_.place));
    if (const setting services = in_profile("services")) {
      services_ = section_of(*config, config_path, "services " + services.value);
      if (!services_.values) return services.invalid(services_.place);
    }
    return {};
  }

  // A source that we lack is an error where AWS's clients would use it. Going on to the next one
  // would act under another identity.
  [[nodiscard]] result<credential_source> credentials() const {
    if (const setting id = variable("AWS_ACCESS_KEY_ID")) {
      const setting secret = variable("AWS_SECRET_ACCESS_KEY");
      if (!secret) return bad_setting("AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not");
      return key_of(id, secret,
                    variable("AWS_SESSION_TOKEN").or_else(variable("AWS_SECURITY_TOKEN")),
                    "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    }
    if (in_profile("role_arn") && !in_profile("web_identity_token_file"))
      return not_supported(in_profile("role_arn"),
                           "a role assumed through source_profile or credential_source");
    if (const setting file = either("AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file")) {
      const setting role = either("AWS_ROLE_ARN", "role_arn");
      if (!role) return bad_setting(file.origin + " is set, but neither AWS_ROLE_ARN nor role_arn");
      const setting session = either("AWS_ROLE_SESSION_NAME", "role_session_name");
      return credential_source{
          web_identity{expanded(file.value), role.value, session ? session.value : "cairn"},
          "the role in " + role.origin};
    }
    if (const setting sso = in_profile("sso_role_name").or_else(in_profile("sso_account_id")))
      return not_supported(sso, "single sign-on (SSO)");
    if (credentials_["aws_access_key_id"]) return key_of(credentials_);
    if (const setting login = in_profile("login_session"))
      return not_supported(login, "the session of 'aws login'");
    if (const setting command = in_profile("credential_process"))
      return not_supported(command, "a key from another program");
    if (config_["aws_access_key_id"]) return key_of(config_);
    if (const setting address = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
                                    .or_else(variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")))
      return not_supported(address, "a container's role (ECS, EKS Pod Identity)");
    return bad_setting(fmt::format(
        "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or put aws_access_key_id under {}. Instance "
        "roles are not supported",
        credentials_.place));
  }

  status read_endpoint(const char* variable_name, const std::string& service,
                       std::optional<net::outbound::url>& to) const {
    const setting chosen = variable(variable_name)
                               .or_else(variable("AWS_ENDPOINT_URL"))
                               .or_else(services_[service + ".endpoint_url"])
                               .or_else(in_profile("endpoint_url"));
    if (!chosen ||
        either("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls").is_true())
      return {};
    const bool has_scheme = chosen.value.contains("://");
    auto parsed = net::outbound::parse_url(has_scheme ? chosen.value : "https://" + chosen.value);
    if (!parsed) return bad_setting(fmt::format("{}: {}", chosen.origin, parsed.error().detail));
    if (!parsed->query.empty() || !is_visible_ascii(parsed->path))
      return bad_setting(chosen.origin + ": expected a URL without a query, with a path in ASCII");
    to = *std::move(parsed);
    return {};
  }

  status read_addressing(settings& to) const {
    if (auto valid = read_endpoint("AWS_ENDPOINT_URL_S3", "s3", to.s3_endpoint); !valid)
      return valid;
    if (auto valid = read_endpoint("AWS_ENDPOINT_URL_STS", "sts", to.sts_endpoint); !valid)
      return valid;
    if (const setting region =
            variable("AWS_REGION").or_else(either("AWS_DEFAULT_REGION", "region"))) {
      if (!is_region(region.value)) return region.invalid("a region such as eu-west-1");
      if (region.value != "aws-global") to.region = region.value;
    }
    const setting style = in_profile("s3.addressing_style").or_else(in_profile("addressing_style"));
    if (iequals(style.value, "path")) {
      to.style = addressing::path;
    } else if (iequals(style.value, "virtual")) {
      to.style = addressing::virtual_host;
    } else if (style && !iequals(style.value, "auto")) {
      return style.invalid("auto, path or virtual");
    }
    to.fips = either("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint").is_true();
    to.dual_stack = either("AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint")
                        .or_else(in_profile("s3.use_dualstack_endpoint"))
                        .is_true();
    return {};
  }

  const variables& lookup_;
  file_section credentials_;
  file_section config_;
  file_section services_;
};

}  // namespace

result<settings> load_settings(const variables& lookup) {
  return settings_reader(lookup).read();
}

bool is_region(std::string_view name) {
  return !name.empty() && name.size() <= 63 && is_visible_ascii(name) &&
         name.find_first_of("/,") == std::string_view::npos;
}

result<std::string> read_small_file(const std::string& path) {
  const auto bytes =
      storage::read_whole_file(*storage::make_posix_env(), path, k_small_file_bytes_max);
  if (!bytes) return bytes.error();
  return std::string(bytes->text());
}

}  // namespace cairn::s3
