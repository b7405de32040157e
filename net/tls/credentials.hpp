#pragma once
// The certificate, key and trusted CAs of a process, for all its ports
// (docs/reference/security.md).

#include "net/tls/certificate.hpp"
#include "net/tls/watched_files.hpp"
#include "storage/base/latest.hpp"

#include <memory>
#include <string>

struct ssl_ctx_st;

namespace cairn::net {

class public_certificate;

/// Whether clients are asked for a certificate. One that is presented must be valid.
enum class client_certs : std::uint8_t { off, optional, required };

struct tls_config {
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  client_certs clients = client_certs::optional;
  std::string public_cert_file{};  ///< empty: clients too get `cert_file`
  std::string public_key_file{};
};

/// One checked version of the files. Immutable.
struct tls_material {
  certificate_facts own;
  std::int64_t ca_expires_s = 0;  ///< of the first to expire among those that signed `own`
  std::shared_ptr<ssl_ctx_st> context;
  std::shared_ptr<const public_certificate> for_clients;  ///< may be null
};

class tls_credentials {
public:
  /// The certificate must match the key, be valid now, come from one of the CAs and name `node_id`
  /// (see certificate.hpp; empty for a client). invalid_argument names the file that is wrong.
  [[nodiscard]] static result<std::shared_ptr<tls_credentials>> open(tls_config config,
                                                                     std::string node_id);

  /// For new connections. The pointer changes with each reload. Thread-safe.
  [[nodiscard]] std::shared_ptr<const tls_material> current() const { return material_.get(); }
  [[nodiscard]] const tls_config& config() const { return config_; }

  /// Returns true if the files have changed and are now in use. Fails like open(), and then keeps
  /// the old ones. Call it regularly, from one thread.
  [[nodiscard]] result<bool> reload();
  /// The same for the public certificate, from the same thread. It is renewed by itself, so that a
  /// fault in one certificate does not hold up the other.
  [[nodiscard]] result<bool> reload_public();

private:
  tls_credentials(tls_config config, std::string node_id);
  status load(const std::vector<std::string>& contents);

  const tls_config config_;
  const std::string node_id_;
  watched_files files_;
  watched_files public_files_;
  latest<tls_material> material_;
};

}  // namespace cairn::net
