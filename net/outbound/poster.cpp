#include "net/outbound/poster.hpp"

#include "net/outbound/curl_setup.hpp"
#include "net/system_ca.hpp"

#include <array>
#include <map>
#include <netdb.h>
#include <sys/socket.h>

namespace cairn::net::outbound {
namespace {

/// For the head and the body of an answer together.
constexpr std::size_t k_read_bytes_max = std::size_t{64} * 1024;
/// How long the body of an answer may take after its head.
constexpr std::chrono::milliseconds k_body_patience{500};
constexpr long k_post_buffer_bytes = 16L * 1024;
/// Parsing the system's CAs for each connection would delay all other requests.
constexpr long k_ca_cache_s = 60;

}  // namespace

/// One request in progress. libcurl's callbacks point to it.
struct poster::posting {
  using clock = std::chrono::steady_clock;

  post what;
  url where;
  curl_lines lines;
  std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy{curl_easy_init(), curl_easy_cleanup};
  answer received{};  // its status is 0 until the head is complete
  clock::time_point answered{};
  std::size_t read_bytes = 0;
  bool connected = false;
  std::optional<error> refusal{};  // of an address
  std::optional<CURLcode> ended{};
  std::array<char, CURL_ERROR_SIZE> message{};

  static curl_socket_t on_socket(void* context, curlsocktype, curl_sockaddr* to) {
    auto& self = *static_cast<posting*>(context);
    self.connected = false;  // it may have tried a kept connection first
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(&to->addr, to->addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) != 0)
      return CURL_SOCKET_BAD;
    if (const status allowed = self.what.check_address(text.data()); !allowed) {
      self.refusal = allowed.error();
      return CURL_SOCKET_BAD;
    }
    return ::socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
  }

  static int on_connected(void* context, char*, char*, int, int) {
    auto& self = *static_cast<posting*>(context);
    self.connected = true;
    self.refusal.reset();
    return CURL_PREREQFUNC_OK;
  }

  static std::size_t on_body(char*, std::size_t, std::size_t size, void* context) {
    auto& self = *static_cast<posting*>(context);
    self.read_bytes += size;
    return self.read_bytes > k_read_bytes_max ? CURL_WRITEFUNC_ERROR : size;
  }

  static std::size_t on_line(char* data, std::size_t, std::size_t size, void* context) {
    auto& self = *static_cast<posting*>(context);
    if (on_body(data, 1, size, context) != size) return CURL_WRITEFUNC_ERROR;
    if (self.received.status != 0) return size;  // a trailer
    const std::string_view line(data, size);
    take_line(self.received.fields, line);
    long code = 0;
    curl_easy_getinfo(self.easy.get(), CURLINFO_RESPONSE_CODE, &code);
    if (code >= 200 && (line == "\r\n" || line == "\n")) {
      self.received.status = static_cast<int>(code);
      self.answered = clock::now();
    }
    return size;
  }

  void set_up(const std::string& ca_file) {
    CURL* const to = easy.get();
    const options chosen{.total_timeout = what.timeout, .ca_file = ca_file};
    set_connection(to, chosen, where);
    set_message(to, {.method = "POST", .url = what.url, .body = what.body}, lines.get());
    set_option(to, CURLOPT_PROXY, "");
    set_option(to, CURLOPT_BUFFERSIZE, k_post_buffer_bytes);
    set_option(to, CURLOPT_UPLOAD_BUFFERSIZE, 4 * k_post_buffer_bytes);
    set_option(to, CURLOPT_CA_CACHE_TIMEOUT, k_ca_cache_s);
    // libcurl caches the CAs only if they all come from one file.
    if (!ca_file.empty()) set_option(to, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    set_option(to, CURLOPT_PRIVATE, this);
    set_option(to, CURLOPT_ERRORBUFFER, message.data());
    set_option(to, CURLOPT_OPENSOCKETFUNCTION, &on_socket);
    set_option(to, CURLOPT_OPENSOCKETDATA, this);
    set_option(to, CURLOPT_PREREQFUNCTION, &on_connected);
    set_option(to, CURLOPT_PREREQDATA, this);
    set_option(to, CURLOPT_HEADERFUNCTION, &on_line);
    set_option(to, CURLOPT_HEADERDATA, this);
    set_option(to, CURLOPT_WRITEFUNCTION, &on_body);
    set_option(to, CURLOPT_WRITEDATA, this);
  }

  /// Once the head is complete, nothing that happens to the body matters.
  [[nodiscard]] post_result outcome(std::uint64_t id) {
    if (received.status != 0) return {id, std::move(received), true};
    const CURLcode code = ended.value_or(CURLE_OK);
    error why = error_of(code == CURLE_OK ? CURLE_WEIRD_SERVER_REPLY : code, message.data());
    if (refusal && code == CURLE_COULDNT_CONNECT) why = *refusal;
    if (read_bytes > k_read_bytes_max)
      why = {errc::too_large,
             fmt::format("the answer has over {} bytes of headers", k_read_bytes_max)};
    why.detail = fmt::format("{}: {}", where.origin(), why.detail);
    return {id, std::move(why), connected && code != CURLE_COULDNT_RESOLVE_HOST};
  }
};

struct poster::state {
  std::string ca_file;
  std::unique_ptr<CURLM, decltype(&curl_multi_cleanup)> multi{curl_multi_init(),
                                                              curl_multi_cleanup};
  /// Invariant: exactly these are added to `multi`.
  std::map<std::uint64_t, std::unique_ptr<posting>> running{};
  std::uint64_t last_id = 0;
};

poster::poster(std::unique_ptr<state> made) : state_(std::move(made)) {}

poster::~poster() {
  while (!state_->running.empty())
    cancel(state_->running.begin()->first);
}

result<std::unique_ptr<poster>> poster::open(std::string ca_file, std::size_t connections_max) {
  if (auto started = start_curl(); !started) return started.error();
  auto made =
      std::make_unique<state>(state{ca_file.empty() ? system_ca_file() : std::move(ca_file)});
  CURLM* const multi = made->multi.get();
  // Without descriptors for it, libcurl makes a handle that cannot be woken.
  if (multi == nullptr || curl_multi_wakeup(multi) != CURLM_OK)
    return error{errc::unavailable, "out of memory or file descriptors"};
  curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, static_cast<long>(connections_max));
  curl_multi_setopt(multi, CURLMOPT_MAX_TOTAL_CONNECTIONS, static_cast<long>(connections_max));
  return std::unique_ptr<poster>(new poster(std::move(made)));
}

result<std::uint64_t> poster::start(post what) {
  CAIRN_CHECK(what.check_address != nullptr, "a post needs a check for addresses");
  auto where = parse_url(what.url);
  if (!where) return where.error();
  auto lines = lines_of(what.fields);
  if (!lines) return lines.error();
  auto one =
      std::make_unique<posting>(posting{std::move(what), *std::move(where), *std::move(lines)});
  CAIRN_CHECK(one->easy != nullptr, "out of memory");
  one->set_up(state_->ca_file);
  const CURLMcode added = curl_multi_add_handle(state_->multi.get(), one->easy.get());
  CAIRN_CHECK(added == CURLM_OK, "libcurl refuses a transfer: {}", curl_multi_strerror(added));
  state_->running.emplace(++state_->last_id, std::move(one));
  return state_->last_id;
}

void poster::cancel(std::uint64_t id) {
  if (const auto one = state_->running.extract(id))
    curl_multi_remove_handle(state_->multi.get(), one.mapped()->easy.get());
}

std::vector<post_result> poster::run(std::chrono::milliseconds wait) {
  CURLM* const multi = state_->multi.get();
  int count = 0;
  // If these fail for lack of memory, the next call repeats them, and the timeouts still hold.
  curl_multi_poll(multi, nullptr, 0, static_cast<int>(wait.count()), nullptr);
  curl_multi_perform(multi, &count);
  while (const CURLMsg* const done = curl_multi_info_read(multi, &count)) {
    void* one = nullptr;
    curl_easy_getinfo(done->easy_handle, CURLINFO_PRIVATE, &one);
    static_cast<posting*>(one)->ended = done->data.result;
  }
  const auto now = posting::clock::now();
  std::vector<post_result> results;
  for (const auto& [id, one] : state_->running) {
    if (one->ended || (one->received.status != 0 && now - one->answered > k_body_patience))
      results.push_back(one->outcome(id));
  }
  for (const post_result& one : results)
    cancel(one.id);
  return results;
}

void poster::wake() {
  curl_multi_wakeup(state_->multi.get());
}

}  // namespace cairn::net::outbound
