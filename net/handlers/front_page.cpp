// The page that a browser shows at the address of a node. GET / belongs to proglog's clients, who
// name an offset and take JSON.
#include "net/handlers/handlers.hpp"
#include "net/http/accept.hpp"

#include <array>

namespace cairn::net {

namespace {

constexpr std::string_view k_page = R"(<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Cairn</title>
<style>body { max-width: 50em; margin: 3em auto; padding: 0 1em; font: 16px/1.6 sans-serif }</style>
<h1>Cairn</h1>
<p>This is a node of a replicated, append-only log.</p>
<p><a href="ui/"><b>Open the console</b></a> to see its nodes, streams and records.</p>
<ul>
<li><a href="/v1/streams/default/records">Records of the stream <code>default</code></a></li>
<li><a href="/v1/cluster">Members of the cluster</a>, <a href="/v1/log">state of the log</a></li>
<li><a href="/openapi.json">Description of every request (OpenAPI)</a></li>
<li><a href="/metrics">Metrics for Prometheus</a></li>
</ul>
<p>Append a record from a terminal:</p>
<pre>curl -d hello -H 'Content-Type: text/plain' \
  <span>http://HOST:PORT</span>/v1/streams/default/records</pre>
<p><code>cairn --help</code> lists all commands;
<code>cairn console</code> looks inside the nodes.</p>
<script>document.querySelector("span").textContent = location.origin</script>
</html>
)";

}  // namespace

bool wants_front_page(check_input& in) {
  constexpr std::array<std::string_view, 2> offers{k_json_type, "text/html"};
  if (in.head.has_body() || in.query.take("offset")) return false;
  return negotiate(in.head.accept, offers) == 1;
}

void answer_front_page(exchange& x) {
  x.answer(200, "text/html; charset=utf-8", k_page);
}

}  // namespace cairn::net
