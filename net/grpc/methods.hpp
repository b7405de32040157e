#pragma once
// The methods. To add one: declare it in proto/cairn/v1/api.proto or consumers_api.proto, write a
// function like get_stream(), and add a row to the table in methods.cpp.

#include "net/grpc/call.hpp"

namespace cairn::net::rpc {

// appends.cpp
void produce(call& c);
void produce_stream(call& c);
void append(call& c);
void append_many(call& c);

// reads.cpp
void consume(call& c);
void consume_stream(call& c);
void read(call& c);
void tail(call& c);
/// The limits of a ReadRequest or ReadLogRequest; 0 is the default.
struct read_amounts {
  std::uint32_t limit = 0;
  std::uint32_t max_bytes = 0;
  std::uint32_t wait_ms = 0;
};
/// False: it has failed the call.
[[nodiscard]] bool take_amounts(call& c, read_amounts asked, bool follows, read_page& page);
/// Appends the fields of a StoredRecord. `record` is an encoded cairn.v1.Record.
void put_stored_record(std::string& out, record_offset offset, unix_ms timestamp_ms,
                       std::string_view record);

/// Copies `expected_offset` and `expected_stream_id` of a request.
template <class Request>
void take_stream_conditions(const Request& asked, proto::command& to) {
  if (asked.has_expected_offset()) to.expected = record_offset(asked.expected_offset());
  if (asked.has_expected_stream_id()) to.only_if.stream_id = asked.expected_stream_id();
}

// log_reads.cpp
void read_log(call& c);
void tail_log(call& c);
void read_last(call& c);

// consumers.cpp
void create_subscription(call& c);
void update_subscription(call& c);
void delete_subscription(call& c);
void get_subscription(call& c);
void list_subscriptions(call& c);
void pull(call& c);
void acknowledge(call& c);
void list_pending(call& c);
void resume(call& c);
void seek(call& c);
void redrive(call& c);
void set_log_cursor(call& c);
void delete_log_cursor(call& c);
void get_log_cursor(call& c);
void list_log_cursors(call& c);
void list_stream_cursors(call& c);

// streams.cpp
void get_stream(call& c);
void list_streams(call& c);
void create_stream(call& c);
void update_stream(call& c);
void set_defaults(call& c);
void trim_stream(call& c);
void delete_stream(call& c);
void get_cursors(call& c);
void set_cursor(call& c);
void delete_cursor(call& c);

// manage.cpp
void get_servers(call& c);
void get_cluster(call& c);
void add_member(call& c);
void remove_member(call& c);
void move_leader(call& c);

}  // namespace cairn::net::rpc
