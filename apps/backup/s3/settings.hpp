// Reads the AWS_ variables and the profile, with the precedence of AWS's own clients.
// docs/reference/backup.md lists them. Uses no network.
#pragma once

#include "net/outbound/url.hpp"
#include "storage/base/result.hpp"

#include <functional>
#include <optional>
#include <string>
#include <variant>

namespace cairn::s3 {

/// Returns a variable's value, or null.
using variables = std::function<const char*(const char*)>;

struct access_key {
  std::string id;
  std::string secret;
  std::string token{};  ///< only temporary keys have one

  bool operator==(const access_key&) const = default;
};

/// A token that STS exchanges for a temporary key.
struct web_identity {
  std::string token_file;
  std::string role_arn;
  std::string session_name;
};

struct credential_source {
  std::variant<access_key, web_identity> what;
  std::string origin;  ///< for messages: the variables or the file that it came from
};

enum class addressing : std::uint8_t { automatic, path, virtual_host };

struct settings {
  credential_source credentials{};
  std::string region = "us-east-1";
  std::optional<net::outbound::url> s3_endpoint{};   ///< nothing: AWS
  std::optional<net::outbound::url> sts_endpoint{};  ///< likewise
  addressing style = addressing::automatic;
  bool fips = false;
  bool dual_stack = false;
  std::string ca_file{};
  int attempts_max = 6;    ///< of one request; at least 1
  bool is_urgent = false;  ///< a client waits, so a silent server is given up on within seconds
};

/// invalid_argument: a value is invalid, there are no credentials, or they come from a source
/// that is not supported. No error shows a secret.
[[nodiscard]] result<settings> load_settings(const variables& lookup);

/// True if a signature can name the region. Other servers allow more names than AWS.
[[nodiscard]] bool is_region(std::string_view name);

/// A file of settings or a token, up to 1 MiB. not_found, io_error, corruption.
[[nodiscard]] result<std::string> read_small_file(const std::string& path);

}  // namespace cairn::s3
