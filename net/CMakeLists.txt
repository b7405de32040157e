# The compiled part of Asio. Each event loop runs on one thread, and posts to it go through a mutex.
# So Asio's fences around handlers are unnecessary, and ThreadSanitizer does not understand them.
cairn_library(asio
  SRCS asio_impl.cpp
  DEPS Threads::Threads
  DEFINES BOOST_ASIO_DISABLE_FENCED_BLOCK BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)

# The compiled part of Boost.JSON.
cairn_library(json KIND cold SRCS json_impl.cpp)

add_subdirectory(auth)
add_subdirectory(client)
add_subdirectory(compression)
add_subdirectory(explain)
add_subdirectory(grpc)
add_subdirectory(kafka)
add_subdirectory(outbound)
add_subdirectory(peer)
add_subdirectory(records)
add_subdirectory(text)
add_subdirectory(tls)
add_subdirectory(trace)
add_subdirectory(ui)
add_subdirectory(webhook)

# openapi.json is embedded, so a node needs no file to serve it.
set(openapi_source ${CMAKE_CURRENT_BINARY_DIR}/openapi_text.cpp)
add_custom_command(
  OUTPUT ${openapi_source}
  COMMAND ${CMAKE_COMMAND} -DFROM=${CMAKE_CURRENT_SOURCE_DIR}/openapi.json -DTO=${openapi_source}
    -P ${CMAKE_CURRENT_SOURCE_DIR}/embed_openapi.cmake
  DEPENDS openapi.json embed_openapi.cmake
  VERBATIM)
# A library of its own: with a generated source, a target waits until all its dependencies are built.
cairn_library(net_openapi SRCS ${openapi_source})

# No sockets, so that tests and fuzzers can use it without an event loop.
cairn_library(net_http
  SRCS http/accept.cpp http/problem.cpp http/query.cpp http/request.cpp http/request_fields.cpp
    http/request_parser.cpp http/router.cpp http/status.cpp http/target.cpp http/web_access.cpp
    http/body_decoder.cpp http/cloud_event.cpp
  COLD http/first_release_words.cpp http/hints.cpp
  DEPS cairn::base cairn::net_compression cairn::net_text fmt::fmt)

# The audit log's words for changes. The peer port needs them too.
cairn_library(net_changes KIND cold
  SRCS service/change_text.cpp
  DEPS cairn::base cairn::net_text cairn::proto fmt::fmt)

# The service that all protocols share, the event loop and the HTTP server.
cairn_library(net
  SRCS service/client_limit.cpp service/cursors.cpp service/names.cpp service/filter_scan.cpp
    service/follower.cpp service/request.cpp service/subscriptions.cpp service/writes.cpp
    loop/client_connection.cpp loop/client_table.cpp loop/event_loop.cpp loop/listener.cpp http/conditions.cpp
    http/dispatch.cpp http/exchange.cpp http/http_metrics.cpp http/request_log.cpp http/session.cpp
    http/session_read.cpp http/session_write.cpp http/worker.cpp http/durable/fields.cpp
    http/durable/reader.cpp http/durable/writer.cpp http/api/append.cpp http/api/append_identity.cpp
    http/api/backup.cpp http/api/bulk.cpp http/api/consumers.cpp http/api/first_release_routes.cpp
    http/api/last.cpp http/api/read.cpp http/api/record_response.cpp http/api/routes.cpp http/api/streams.cpp
  COLD service/groups.cpp service/group_changes.cpp loop/gateway.cpp http/durable/fork.cpp http/api/access.cpp
    http/api/member_wait.cpp http/api/change.cpp http/api/describe.cpp http/api/events.cpp
    http/api/explain.cpp http/api/health.cpp http/api/groups.cpp http/api/quotas.cpp http/api/transactions.cpp
    http/api/history.cpp http/api/removals.cpp http/api/settings.cpp http/api/inspect.cpp
    http/api/inspect_json.cpp http/api/log_levels.cpp http/api/node_event_stream.cpp http/api/recorder.cpp
    http/api/ui.cpp
  DEPS cairn::base cairn::proto cairn::net_auth cairn::net_records cairn::net_http cairn::asio fmt::fmt
    cairn::net_changes
    cairn::net_explain cairn::net_openapi cairn::net_trace cairn::net_ui prometheus-cpp::core Threads::Threads
  PCH <boost/asio/io_context.hpp> <boost/asio/ip/tcp.hpp> <boost/asio/post.hpp>
    <boost/asio/steady_timer.hpp>
    <boost/smart_ptr/intrusive_ptr.hpp> <fmt/format.h>)
