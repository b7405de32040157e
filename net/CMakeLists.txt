# The compiled part of Asio. Each event loop runs on one thread, and posts to it go through a mutex.
# So Asio's fences around handlers are unnecessary, and ThreadSanitizer does not understand them.
cairn_library(asio
  SRCS asio_impl.cpp
  DEPS Threads::Threads)
target_compile_definitions(cairn_asio PUBLIC BOOST_ASIO_DISABLE_FENCED_BLOCK
  BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)

# The compiled part of Boost.JSON.
cairn_library(json SRCS json_impl.cpp)

add_subdirectory(auth)
add_subdirectory(client)
add_subdirectory(explain)
add_subdirectory(grpc)
add_subdirectory(peer)
add_subdirectory(records)
add_subdirectory(tls)
add_subdirectory(trace)
add_subdirectory(ui)

# openapi.json is embedded, so a node needs no file to serve it.
set(openapi_source ${CMAKE_CURRENT_BINARY_DIR}/openapi_text.cpp)
add_custom_command(
  OUTPUT ${openapi_source}
  COMMAND ${CMAKE_COMMAND} -DFROM=${CMAKE_CURRENT_SOURCE_DIR}/openapi.json -DTO=${openapi_source}
    -P ${CMAKE_CURRENT_SOURCE_DIR}/embed_openapi.cmake
  DEPENDS openapi.json embed_openapi.cmake
  VERBATIM)

# No sockets, so that tests and fuzzers can use it without an event loop.
cairn_library(net_http
  SRCS http/accept.cpp http/base64.cpp http/field_line.cpp
    http/json_out.cpp http/problem.cpp http/query.cpp http/request.cpp http/request_fields.cpp
    http/request_parser.cpp
    http/response_reader.cpp http/rfc3339.cpp http/router.cpp http/status.cpp http/target.cpp
    http/trace_context.cpp http/web_access.cpp
  DEPS cairn::base fmt::fmt simdjson::simdjson)

cairn_library(net
  SRCS service/names.cpp service/request.cpp service/writes.cpp
    loop/client_connection.cpp loop/event_loop.cpp loop/gateway.cpp loop/listener.cpp
    server/dispatch.cpp server/exchange.cpp server/http_metrics.cpp server/request_log.cpp
    server/session.cpp server/session_read.cpp server/session_write.cpp server/worker.cpp
    durable/fields.cpp durable/fork.cpp durable/reader.cpp durable/writer.cpp
    handlers/append.cpp handlers/backup.cpp handlers/change.cpp handlers/describe.cpp
    handlers/append_identity.cpp handlers/events.cpp handlers/explain.cpp handlers/health.cpp
    handlers/inspect.cpp handlers/inspect_json.cpp handlers/log_levels.cpp
    handlers/node_event_stream.cpp handlers/read.cpp handlers/record_response.cpp
    handlers/recorder.cpp handlers/routes.cpp handlers/streams.cpp handlers/ui.cpp ${openapi_source}
  DEPS cairn::base cairn::proto cairn::net_auth cairn::net_records cairn::net_http cairn::asio fmt::fmt
    cairn::net_explain cairn::net_trace cairn::net_ui prometheus-cpp::core Threads::Threads
  PCH <boost/asio/io_context.hpp> <boost/asio/ip/tcp.hpp> <boost/asio/post.hpp>
    <boost/asio/steady_timer.hpp>
    <boost/smart_ptr/intrusive_ptr.hpp> <fmt/format.h>)
