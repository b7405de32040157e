#pragma once
// The methods. To add one: declare it in proto/cairn/v1/api.proto, write a function like
// get_stream(), and add a row to the table in methods.cpp.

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
