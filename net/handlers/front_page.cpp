// Redirects a browser from the address of a node to the console. Other requests for GET / come from
// proglog's clients, which name an offset and accept JSON.
#include "net/handlers/handlers.hpp"
#include "net/http/accept.hpp"

#include <array>

namespace cairn::net {

bool wants_front_page(check_input& in) {
  constexpr std::array<std::string_view, 2> offers{k_json_type, "text/html"};
  if (in.head.has_body() || in.query.take("offset")) return false;
  return negotiate(in.head.accept, offers) == 1;
}

void answer_front_page(exchange& x) {
  x.answer(200, "text/html; charset=utf-8", R"(<a href="ui/">Open the Cairn console</a>)",
           "Refresh: 0; url=ui/\r\n");
}

}  // namespace cairn::net
