// How the blocking client and the poster use libcurl. Private to this folder.
#pragma once

#include "net/outbound/client.hpp"
#include "net/outbound/url.hpp"

#include <curl/curl.h>

namespace cairn::net::outbound {

using curl_lines = std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)>;

/// Call it before the first handle is made. Thread-safe.
[[nodiscard]] status start_curl();

template <class Value>
void set_option(CURL* easy, CURLoption option, Value value) {
  const CURLcode code = curl_easy_setopt(easy, option, value);
  CAIRN_CHECK(code == CURLE_OK, "libcurl refuses option {}: {}", static_cast<int>(option),
              curl_easy_strerror(code));
}

/// Fails like check_field().
[[nodiscard]] result<curl_lines> lines_of(const field_list& fields);
void set_connection(CURL* easy, const options& chosen, const url& where);
/// `lines` and the body must outlive the transfer.
void set_message(CURL* easy, const request& what, curl_slist* lines);

/// Adds one line of an answer's head. A status line removes the fields of an interim answer.
void take_line(field_list& fields, std::string_view line);
/// `message`: the transfer's error buffer.
[[nodiscard]] error error_of(CURLcode code, const char* message);

}  // namespace cairn::net::outbound
