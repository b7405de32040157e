#pragma once
// The certificate, key and trusted CAs of a process, for all its ports (docs/security.md).

#include "net/tls/certificate.hpp"
#include "net/tls/watched_files.hpp"
#include "storage/base/latest.hpp"

#include <memory>
#include <string>

struct ssl_ctx_st;

namespace cairn::net {

/// Whether clients are asked for a certificate. One that is presented must be valid.
enum class client_certs : std::uint8_t { off, optional, required };

struct tls_config {
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  client_certs clients = client_certs::optional;
};

/// One checked version of the files. Immutable.
struct tls_material {
  std::string ca_pem;
  std::string cert_pem;  ///< with its chain
  std::string key_pem;
  certificate_facts own;
  std::int64_t ca_expires_s = 0;  ///< of the first to expire among those that signed `own`
  std::shared_ptr<ssl_ctx_st> context;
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

private:
  tls_credentials(tls_config config, std::string node_id);
  status load(const std::vector<std::string>& contents);

  const tls_config config_;
  const std::string node_id_;
  watched_files files_;
  latest<tls_material> material_;
};

}  // namespace cairn::net
