#include "net/outbound/curl_setup.hpp"

#include "net/system_ca.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <cctype>

namespace cairn::net::outbound {
namespace {

constexpr long k_buffer_bytes = 256L * 1024;

std::string lowered(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return lower;
}

std::string_view without_space(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
}

errc code_of(CURLcode code) {
  switch (code) {
    case CURLE_OPERATION_TIMEDOUT:
      return errc::timeout;
    case CURLE_PEER_FAILED_VERIFICATION:
      return errc::unauthenticated;
    case CURLE_URL_MALFORMAT:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_SSL_CERTPROBLEM:
      return errc::invalid_argument;
    default:
      return errc::unavailable;
  }
}

}  // namespace

status start_curl() {
  // Never undone: a name lookup that we left may still be running when the process ends.
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  if (started != CURLE_OK) return error{errc::unavailable, curl_easy_strerror(started)};
  return {};
}

result<curl_lines> lines_of(const field_list& fields) {
  curl_lines lines(nullptr, curl_slist_free_all);
  const auto add = [&lines](const std::string& line) {
    lines.reset(curl_slist_append(lines.release(), line.c_str()));
    CAIRN_CHECK(lines != nullptr, "out of memory");
  };
  for (const auto& [name, value] : fields) {
    if (auto valid = check_field(name, value); !valid) return valid.error();
    add(without_space(value).empty() ? name + ';' : fmt::format("{}: {}", name, value));
  }
  // A name without a value keeps libcurl from adding its own field.
  for (const std::string_view own : {"content-type", "expect"}) {
    if (std::ranges::none_of(fields, [own](const auto& one) { return iequals(one.first, own); }))
      add(fmt::format("{}:", own));
  }
  return lines;
}

void set_connection(CURL* easy, const options& chosen, const url& where) {
  set_option(easy, CURLOPT_PROTOCOLS_STR, "http,https");
  set_option(easy, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  set_option(easy, CURLOPT_NOSIGNAL, 1L);
  // Leaves an unfinished name lookup to its thread, instead of waiting for it.
  set_option(easy, CURLOPT_QUICK_EXIT, 1L);
  set_option(easy, CURLOPT_TCP_KEEPALIVE, 1L);
  set_option(easy, CURLOPT_BUFFERSIZE, k_buffer_bytes);
  set_option(easy, CURLOPT_UPLOAD_BUFFERSIZE, k_buffer_bytes);
  set_option(easy, CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(chosen.connect_timeout.count()));
  set_option(easy, CURLOPT_TIMEOUT_MS, static_cast<long>(chosen.total_timeout.count()));
  set_option(easy, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
  if (where.is_loopback()) set_option(easy, CURLOPT_PROXY, "");

  set_option(easy, CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
  set_option(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);
  if (const std::string system = system_ca_file(); !system.empty()) {
    set_option(easy, CURLOPT_CAINFO, system.c_str());
    set_option(easy, CURLOPT_PROXY_CAINFO, system.c_str());
  }
  if (!chosen.ca_file.empty()) {
    set_option(easy, CURLOPT_CAINFO, chosen.ca_file.c_str());
    set_option(easy, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  if (!chosen.certificate_file.empty()) {
    set_option(easy, CURLOPT_SSLCERT, chosen.certificate_file.c_str());
    set_option(easy, CURLOPT_KEYPASSWD, "");  // or OpenSSL asks on the terminal
    if (!chosen.key_file.empty()) set_option(easy, CURLOPT_SSLKEY, chosen.key_file.c_str());
  }
}

void set_message(CURL* easy, const request& what, curl_slist* lines) {
  set_option(easy, CURLOPT_URL, what.url.c_str());
  set_option(easy, CURLOPT_PATH_AS_IS, 1L);
  set_option(easy, CURLOPT_USERAGENT, "cairn");
  set_option(easy, CURLOPT_HTTPHEADER, lines);
  set_option(easy, CURLOPT_CUSTOMREQUEST, what.method.c_str());
  if (what.method == "HEAD") {
    set_option(easy, CURLOPT_NOBODY, 1L);
  } else if (!what.body.empty() || what.method == "POST" || what.method == "PUT") {
    set_option(easy, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(what.body.size()));
    // With a null pointer, libcurl would read standard input.
    set_option(easy, CURLOPT_POSTFIELDS, what.body.empty() ? "" : what.body.data());
  }
}

void take_line(field_list& fields, std::string_view line) {
  if (line.starts_with("HTTP/")) {
    fields.clear();
  } else if (line.starts_with(' ') || line.starts_with('\t')) {
    if (!fields.empty()) fields.back().second.append(" ").append(without_space(line));
  } else if (const std::size_t colon = line.find(':'); colon != std::string_view::npos) {
    fields.emplace_back(lowered(line.substr(0, colon)), without_space(line.substr(colon + 1)));
  }
}

error error_of(CURLcode code, const char* message) {
  const char* const why = *message != 0 ? message : curl_easy_strerror(code);
  return {code_of(code), clean_text(why, CURL_ERROR_SIZE)};
}

}  // namespace cairn::net::outbound
