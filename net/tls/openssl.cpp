#include "net/tls/openssl.hpp"

#include <fmt/format.h>
#include <openssl/rand.h>

namespace cairn::net {

namespace {

using owned_bio = owned<BIO, BIO_free>;

owned_bio reader_of(std::string_view text) {
  return owned_bio(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())));
}

/// Without this, OpenSSL asks on the terminal.
int no_password(char*, int, int, void*) {
  return -1;
}

std::string written_by(const auto& write) {
  const owned_bio out(BIO_new(BIO_s_mem()));
  CAIRN_CHECK(out && write(out.get()) == 1, "cannot write PEM: {}", take_openssl_error());
  std::string text(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
  return text;
}

}  // namespace

std::string take_openssl_error() {
  const char* const reason = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "no reason given";
}

std::vector<owned_certificate> parse_certificates(std::string_view pem) {
  std::vector<owned_certificate> all;
  const auto in = reader_of(pem);
  while (X509* const next = PEM_read_bio_X509(in.get(), nullptr, no_password, nullptr))
    all.emplace_back(next);
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) all.clear();
  ERR_clear_error();
  return all;
}

owned_key parse_private_key(std::string_view pem) {
  owned_key key(PEM_read_bio_PrivateKey(reader_of(pem).get(), nullptr, no_password, nullptr));
  ERR_clear_error();
  return key;
}

std::string to_pem(const X509& certificate) {
  return written_by([&](BIO* out) { return PEM_write_bio_X509(out, &certificate); });
}

std::string to_pem(const EVP_PKEY& private_key) {
  return written_by([&](BIO* out) {
    return PEM_write_bio_PrivateKey(out, &private_key, nullptr, nullptr, 0, nullptr, nullptr);
  });
}

std::string random_hex(std::size_t bytes) {
  std::vector<unsigned char> random(bytes);
  CAIRN_CHECK(RAND_bytes(random.data(), static_cast<int>(bytes)) == 1, "no random numbers");
  return fmt::format("{:02x}", fmt::join(random, ""));
}

}  // namespace cairn::net
