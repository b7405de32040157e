// What a client may ask before it is known: ApiVersions, and SASL with one of Cairn's tokens.
#include "net/kafka/api/table.hpp"
#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"

#include <ctime>

namespace cairn::net::kafka {
namespace {

constexpr std::string_view k_plain = "PLAIN";
constexpr std::string_view k_bearer = "OAUTHBEARER";

struct versions_request {
  std::string software;
  std::string release;
  void fields(auto& f) { f(software, since(3))(release, since(3)); }
};

struct versions_reply {
  struct range {
    std::int16_t key = 0;
    std::int16_t first = 0;
    std::int16_t last = 0;
    void fields(auto& f) { f(key)(first)(last); }
  };
  error_code error{};
  std::vector<range> apis;
  std::int32_t throttle_ms = 0;
  void fields(auto& f) { f(error)(apis)(throttle_ms, since(1)); }
};

class versions_handler final : public typed_exchange<versions_request, versions_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    if (!called->offered.has(version)) reply.error = error_code::unsupported_version;
    client.is_java = asked.software == "apache-kafka-java";
    for (const api& one : client.port.apis) {
      if (one.kind == api_kind::bare_login) continue;
      reply.apis.push_back({one.key, static_cast<std::int16_t>(one.offered.first),
                            static_cast<std::int16_t>(one.offered.last)});
    }
  }
};

struct handshake_request {
  std::string mechanism;
  void fields(auto& f) { f(mechanism); }
};

struct handshake_reply {
  error_code error{};
  std::vector<std::string> mechanisms{std::string(k_plain), std::string(k_bearer)};
  void fields(auto& f) { f(error)(mechanisms); }
};

class handshake_handler final : public typed_exchange<handshake_request, handshake_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    if (client.expects != session::login_step::handshake) {
      reply.error = error_code::illegal_login_state;
      return client.end("the client has sent two SASL handshakes in a row");
    }
    if (asked.mechanism != k_plain && asked.mechanism != k_bearer) {
      reply.error = error_code::unsupported_mechanism;
      return client.end("the client wants a SASL mechanism other than PLAIN and OAUTHBEARER");
    }
    client.mechanism = asked.mechanism;
    client.expects = version == 0 ? session::login_step::bare_token : session::login_step::token;
  }
};

/// Scripts pass on the whole content of a token's file.
std::string without_line_end(std::string_view token) {
  return std::string(token.substr(0, token.find_last_not_of(" \t\r\n") + 1));
}

/// The value of an Authorization header. Empty: the message is malformed.
std::string authorization_in(std::string_view mechanism, std::string_view message) {
  if (mechanism == k_plain) {  // RFC 4616. The token names the subject, so the user is ignored
    constexpr std::string_view k_separator{"\0", 1};
    static_cast<void>(take_until(message, k_separator));
    static_cast<void>(take_until(message, k_separator));
    const std::string token = without_line_end(without_byte_order_mark(message));
    return token.empty() ? "" : "Bearer " + token;
  }
  constexpr std::string_view k_field = "auth=";  // RFC 7628
  while (!message.empty()) {
    const std::string_view field = take_until(message, "\x01");
    if (field.starts_with(k_field)) return without_line_end(field.substr(k_field.size()));
  }
  return {};
}

/// Checks the token, once its key is there. A failure ends the connection.
template <class Request, class Reply>
class token_handler : public typed_exchange<Request, Reply> {
public:
  using typed_exchange<Request, Reply>::typed_exchange;

private:
  virtual void answer(const refusal& refused) = 0;

  void start() override {
    session& from = this->client;
    const std::string token = authorization_in(from.mechanism, this->asked.message.bytes);
    if (key_.holds(this->service().config.keeper.get(), token))
      return this->later([this] { start(); });
    const auto step = std::exchange(from.expects, session::login_step::handshake);
    const refusal refused =
        step == session::login_step::handshake
            ? refusal{error_code::illegal_login_state, "a SASL handshake must come first"}
            : log_in(token);
    if (refused) from.end("the login has failed: " + refused.message.value_or(""));
    answer(refused);
  }

  refusal log_in(const std::string& token) {
    const gatekeeper* const keeper = this->service().config.keeper.get();
    if (keeper == nullptr) return {};  // as in HTTP, credentials that are not needed are ignored
    if (token.empty())
      return {error_code::login_failed, "expected a token; with PLAIN it is the password"};
    session& from = this->client;
    presented_identity given = from.identity("kafka");
    given.request = this->called->name;
    given.authorization = token;
    auto refused = keeper->authenticate(given, this->who);
    if (!refused && !from.authorization.empty() && from.login.subject() != this->who.subject())
      return {error_code::login_failed, "a new login must be for the same subject"};
    if (!refused) refused = from.claim_for(this->who);
    if (refused) {
      // Clients give up after a failed login, but connect again if there is no answer.
      this->is_silent = refused->retry_ms() != 0;
      return {error_code::login_failed, refused->detail};
    }
    from.authorization = token;
    from.login = this->who.snapshot();
    return {};
  }

  key_wait key_;
};

struct authenticate_request {
  blob message;
  void fields(auto& f) { f(message); }
};

struct authenticate_reply {
  refusal refused;
  blob message;
  std::int64_t lifetime_ms = 0;  // 0: without end
  void fields(auto& f) { f(refused.code)(refused.message)(message)(lifetime_ms, since(1)); }
};

class authenticate_handler final : public token_handler<authenticate_request, authenticate_reply> {
public:
  using token_handler::token_handler;

private:
  void answer(const refusal& refused) override {
    constexpr std::int64_t k_lifetime_s_max = std::int64_t{20} * 86'400;  // fits 31 bits in ms
    reply.refused = refused;
    const auto expires_ms = client.login.token_expires_ms();
    if (refused || !expires_ms) return;
    // The clock counts whole seconds, so up to one more has passed.
    const std::int64_t left_s =
        std::min(*expires_ms / 1000 - std::time(nullptr) - 1, k_lifetime_s_max);
    reply.lifetime_ms = std::max<std::int64_t>(left_s * 1000, 1);
  }
};

struct bare_message {
  bare_bytes message;
  void fields(auto& f) { f(message); }
};

/// After SaslHandshake 0. An empty frame means success, and a closed connection failure.
class bare_login_handler final : public token_handler<bare_message, bare_message> {
public:
  using token_handler::token_handler;

private:
  void answer(const refusal& refused) override { is_silent = static_cast<bool>(refused); }
};

}  // namespace

std::unique_ptr<exchange> make_api_versions(session& owner) {
  return std::make_unique<versions_handler>(owner);
}

std::unique_ptr<exchange> make_sasl_handshake(session& owner) {
  return std::make_unique<handshake_handler>(owner);
}

std::unique_ptr<exchange> make_sasl_authenticate(session& owner) {
  return std::make_unique<authenticate_handler>(owner);
}

std::unique_ptr<exchange> make_bare_login(session& owner) {
  return std::make_unique<bare_login_handler>(owner);
}

}  // namespace cairn::net::kafka
