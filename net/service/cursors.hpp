// Cursors on the whole log, and the list of the cursors of all streams, for every protocol. Each
// function checks its input and the caller's permissions, and then calls `done` or request::fail(),
// now or later. A cursor on the log needs `read` on every name with its prefix.
#pragma once

#include "net/service/request.hpp"
#include "proto/subscriptions.hpp"

namespace cairn::net {

/// `done` gets its name, position and prefix.
void set_log_cursor(request& from, const std::string& name, v1::LogCursorChange change,
                    std::function<void(const v1::LogCursor&)> done);
void remove_log_cursor(request& from, const std::string& name, std::function<void()> done);
/// With a name, the list has exactly that one. Otherwise it has those that the caller may read.
void describe_log_cursors(request& from, log_cursors_query query, bool linearizable,
                          std::function<void(const v1::LogCursorList&)> done);
void list_stream_cursors(request& from, stream_cursors_query query, bool linearizable,
                         std::function<void(const v1::StreamCursorList&)> done);

/// Makes a read of the log start at the cursor, if it starts at any cursor. Unless `has_prefix`, it
/// gets the cursor's prefix. Checks the permission for the read. `read` must live as long as
/// `from`.
void start_at_log_cursor(request& from, const std::string& name, read_request& read,
                         bool has_prefix, std::function<void()> done);

}  // namespace cairn::net
