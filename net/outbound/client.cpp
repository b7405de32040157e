#include "net/outbound/client.hpp"

#include "net/outbound/curl_setup.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>

namespace cairn::net::outbound {
namespace {

using transfer_clock = std::chrono::steady_clock;

/// One request in progress: what libcurl's callbacks write to.
struct transfer {
  CURL* easy = nullptr;
  std::size_t body_bytes_max = 0;
  answer received{};
  std::size_t field_bytes = 0;
  bool connected = false;
  /// Why we ended the transfer, if we did.
  std::optional<error> ended{};
  std::array<char, CURL_ERROR_SIZE> message{};

  std::size_t refuse(std::string_view what, std::size_t limit_bytes) {
    ended = error{errc::too_large,
                  fmt::format("the answer has more than {} bytes of {}", limit_bytes, what)};
    return CURL_WRITEFUNC_ERROR;
  }

  static std::size_t on_line(char* data, std::size_t, std::size_t size, void* context) {
    auto& self = *static_cast<transfer*>(context);
    self.field_bytes += size;
    if (self.field_bytes > k_answer_fields_bytes_max)
      return self.refuse("fields", k_answer_fields_bytes_max);
    take_line(self.received.fields, {data, size});
    return size;
  }

  static std::size_t on_body(char* data, std::size_t, std::size_t size, void* context) {
    auto& self = *static_cast<transfer*>(context);
    std::string& body = self.received.body;
    curl_off_t announced = -1;
    curl_easy_getinfo(self.easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &announced);
    const auto expected = static_cast<std::size_t>(std::max<curl_off_t>(announced, 0));
    if (std::max(expected, body.size() + size) > self.body_bytes_max)
      return self.refuse("content", self.body_bytes_max);
    if (body.empty()) body.reserve(expected);
    body.append(data, size);
    return size;
  }

  static int on_connected(void* context, char*, char*, int, int) {
    static_cast<transfer*>(context)->connected = true;
    return CURL_PREREQFUNC_OK;
  }

  [[nodiscard]] std::size_t moved_bytes() const {
    curl_off_t sent = 0;
    curl_easy_getinfo(easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    return static_cast<std::size_t>(sent) + field_bytes + received.body.size();
  }
};

void set_request(transfer& run, const request& what, curl_slist* lines) {
  CURL* const easy = run.easy;
  set_message(easy, what, lines);
  set_option(easy, CURLOPT_ERRORBUFFER, run.message.data());
  set_option(easy, CURLOPT_HEADERFUNCTION, &transfer::on_line);
  set_option(easy, CURLOPT_HEADERDATA, &run);
  set_option(easy, CURLOPT_WRITEFUNCTION, &transfer::on_body);
  set_option(easy, CURLOPT_WRITEDATA, &run);
  set_option(easy, CURLOPT_PREREQFUNCTION, &transfer::on_connected);
  set_option(easy, CURLOPT_PREREQDATA, &run);
}

/// Runs the one transfer of `multi` to its end. curl_easy_perform() would look at our flag only
/// once a second, and libcurl's own limit for stalls averages over several seconds.
status drive(CURLM* multi, transfer& run, const options& chosen) {
  std::size_t moved_bytes = 0;
  for (auto moved_at = transfer_clock::now();;) {
    if (chosen.interrupted != nullptr && *chosen.interrupted)
      return error{errc::unavailable, "interrupted"};
    int running = 0;
    const bool was_connected = run.connected;
    CURLMcode code = curl_multi_perform(multi, &running);
    if (code == CURLM_OK && running == 0) break;
    const auto now = transfer_clock::now();
    if (run.moved_bytes() != moved_bytes || !was_connected) moved_at = now;
    if (run.moved_bytes() != moved_bytes && chosen.on_progress) chosen.on_progress();
    moved_bytes = run.moved_bytes();
    if (now - moved_at > chosen.stall_timeout)
      return error{errc::timeout, fmt::format("nothing was sent or received for {} ms",
                                              chosen.stall_timeout.count())};
    if (code == CURLM_OK)
      code = curl_multi_poll(multi, nullptr, 0, k_interrupt_check.count(), nullptr);
    if (code != CURLM_OK) return error{errc::unavailable, curl_multi_strerror(code)};
  }
  int left = 0;
  const CURLMsg* const done = curl_multi_info_read(multi, &left);
  CAIRN_CHECK(done != nullptr && done->msg == CURLMSG_DONE, "a transfer ended without a result");
  if (run.ended) return *run.ended;
  const CURLcode code = done->data.result;
  if (code == CURLE_OK) return {};
  return error_of(code, run.message.data());
}

}  // namespace

std::optional<std::string_view> answer::field(std::string_view name) const {
  const auto found = std::ranges::find(fields, name, &field_list::value_type::first);
  if (found == fields.end()) return std::nullopt;
  return found->second;
}

status check_field(std::string_view name, std::string_view value) {
  if (!is_token(name))
    return error{errc::invalid_argument,
                 fmt::format("invalid header name '{}'", clean_text(name, 80))};
  if (std::ranges::any_of(value,
                          [](unsigned char c) { return (c < ' ' && c != '\t') || c == 127; }))
    return error{errc::invalid_argument,
                 fmt::format("the value of the header {} has a control character", name)};
  return {};
}

/// The connections belong to `multi`.
struct client::handles {
  std::unique_ptr<CURLM, decltype(&curl_multi_cleanup)> multi{curl_multi_init(),
                                                              curl_multi_cleanup};
  std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy{curl_easy_init(), curl_easy_cleanup};
};

client::client(options chosen) : options_(std::move(chosen)) {}
client::client(client&&) noexcept = default;
client& client::operator=(client&&) noexcept = default;
client::~client() = default;

result<answer> client::send(const request& what) {
  const auto where = parse_url(what.url);
  if (!where) return where.error();
  const auto failure = [&where](const error& cause) {
    return error{cause.code, fmt::format("{}: {}", where->origin(), cause.detail)};
  };
  if (!is_token(what.method)) return failure({errc::invalid_argument, "invalid method"});
  const auto lines = lines_of(what.fields);
  if (!lines) return failure(lines.error());

  if (auto started = start_curl(); !started) return failure(started.error());
  if (!handles_) handles_ = std::make_unique<handles>();
  CURLM* const multi = handles_->multi.get();
  transfer run{.easy = handles_->easy.get(), .body_bytes_max = options_.answer_bytes_max};
  if (multi == nullptr || run.easy == nullptr) {
    handles_.reset();
    return failure({errc::unavailable, "out of memory or file descriptors"});
  }
  set_connection(run.easy, options_, *where);
  set_request(run, what, lines->get());
  const CURLMcode added = curl_multi_add_handle(multi, run.easy);
  CAIRN_CHECK(added == CURLM_OK, "libcurl refuses a transfer: {}", curl_multi_strerror(added));
  const status outcome = drive(multi, run, options_);
  long code = 0;
  curl_easy_getinfo(run.easy, CURLINFO_RESPONSE_CODE, &code);
  const char* next = nullptr;
  curl_easy_getinfo(run.easy, CURLINFO_REDIRECT_URL, &next);
  if (next != nullptr) run.received.redirect_url = next;
  curl_multi_remove_handle(multi, run.easy);
  curl_easy_reset(run.easy);  // it points into this frame
  if (!outcome) return failure(outcome.error());
  run.received.status = static_cast<int>(code);
  return std::move(run.received);
}

}  // namespace cairn::net::outbound
