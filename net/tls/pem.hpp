#pragma once
// Reads the files of certificates and keys as people save them: PEM in any encoding, with any line
// ends, indented, joined, or with other text around it; also DER. Thread-safe. Errors are
// invalid_argument, read well after "FILE: ", and never quote the file. Include it only in .cpp
// files.

#include "net/tls/openssl.hpp"

namespace cairn::net {

using certificate_list = std::vector<owned_certificate>;

/// A key, its certificate, and then the certificates of its issuers.
struct certified_key {
  certificate_list chain;
  owned_key key;
};

/// At least one. Fails if any is damaged.
[[nodiscard]] result<certificate_list> parse_certificates(std::string_view file);
/// Checks a file of CAs that libcurl will read, so that a mistake stops the start instead of
/// looking like an outage. An empty path is valid.
[[nodiscard]] status check_ca_file(const std::string& path);
/// The first private key. Fails if it needs a password.
[[nodiscard]] result<owned_key> parse_private_key(std::string_view file);

/// Puts the certificate of `key` first, and each issuer after what it has signed. False: none of
/// them is for `key`.
[[nodiscard]] bool order_chain(certificate_list& chain, const EVP_PKEY& key);

}  // namespace cairn::net
