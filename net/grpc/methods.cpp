// The table of methods, and the two services that describe it: health and reflection.
#include "net/grpc/methods.hpp"

#include "grpc/health/v1/health.pb.h"
#include "grpc/reflection/v1/reflection.pb.h"
#include "grpc/reflection/v1alpha/reflection.pb.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/text_format.h>
#include <set>

namespace cairn::net::rpc {

namespace {

namespace reflection = grpc::reflection;
using health = grpc::health::v1::HealthCheckResponse;
using google::protobuf::FileDescriptor;

const std::set<std::string>& services();

health health_of(const call& c, const std::string& service) {
  health out;
  const bool needs_log = !service.starts_with("grpc.");
  if (!service.empty() && !services().contains(service)) {
    out.set_status(health::SERVICE_UNKNOWN);
  } else if (c.service().draining || (needs_log && !c.service().node.unready_reasons().empty())) {
    out.set_status(health::NOT_SERVING);
  } else {
    out.set_status(health::SERVING);
  }
  return out;
}

void check_health(call& c) {
  grpc::health::v1::HealthCheckRequest request;
  if (!c.parse(c.take(), request)) return;
  const health now = health_of(c, request.service());
  if (now.status() != health::SERVICE_UNKNOWN) return c.answer(now);
  c.fail(failure{errc::not_found, fmt::format("unknown service '{}'", request.service())});
}

void watch_health(call& c) {
  grpc::health::v1::HealthCheckRequest request;
  if (!c.parse(c.take(), request)) return;
  constexpr std::size_t k_name_bytes_max = 64;  // longer names are unknown anyway
  c.next = [service = request.service().substr(0, k_name_bytes_max),
            told = health::UNKNOWN](call& watch) mutable {
    const health now = health_of(watch, service);
    if (std::exchange(told, now.status()) != now.status()) watch.send(now);
    watch.waits = watch.service().draining;  // ends after sending NOT_SERVING
  };
  c.next(c);
}

template <class Files>
void add_with_imports(const FileDescriptor& file, Files& out) {
  google::protobuf::FileDescriptorProto copy;
  file.CopyTo(&copy);
  file.CopyJsonNameTo(&copy);
  out.add_file_descriptor_proto(copy.SerializeAsString());
  for (int i = 0; i < file.dependency_count(); ++i)
    add_with_imports(*file.dependency(i), out);
}

/// The details that trailers_of() sends, so that tools such as grpcurl can print them.
constexpr const char* k_error_details = R"(
  name: "google/rpc/error_details.proto" package: "google.rpc" syntax: "proto3"
  message_type { name: "LocalizedMessage"
    field { name: "locale" number: 1 type: TYPE_STRING }
    field { name: "message" number: 2 type: TYPE_STRING } }
  message_type { name: "ErrorInfo"
    field { name: "reason" number: 1 type: TYPE_STRING }
    field { name: "domain" number: 2 type: TYPE_STRING }
    field { name: "metadata" number: 3 label: LABEL_REPEATED type_name: "MetadataEntry" }
    nested_type { name: "MetadataEntry" options { map_entry: true }
      field { name: "key" number: 1 type: TYPE_STRING }
      field { name: "value" number: 2 type: TYPE_STRING } } })";

/// Only the files of the API. The generated pool also has the messages between nodes.
std::unique_ptr<const google::protobuf::DescriptorPool> api_pool() {
  reflection::v1::FileDescriptorResponse files;
  const auto& generated = *google::protobuf::DescriptorPool::generated_pool();
  for (const std::string& service : services())
    add_with_imports(*generated.FindServiceByName(service)->file(), files);
  auto pool = std::make_unique<google::protobuf::DescriptorPool>();
  for (int i = files.file_descriptor_proto_size(); i-- > 0;) {  // imports first
    google::protobuf::FileDescriptorProto file;
    file.ParseFromString(files.file_descriptor_proto(i));
    pool->BuildFile(file);
  }
  google::protobuf::FileDescriptorProto details;
  google::protobuf::TextFormat::ParseFromString(k_error_details, &details);
  pool->BuildFile(details);
  return pool;
}

template <class Response>
void reflect(call& c) {
  Response response;
  auto& request = *response.mutable_original_request();
  if (!c.parse(c.take(), request)) return;
  response.set_valid_host(request.host());
  static const auto pool = api_pool();
  const FileDescriptor* const file =
      request.has_file_by_filename()
          ? pool->FindFileByName(request.file_by_filename())
          : pool->FindFileContainingSymbol(request.file_containing_symbol());
  if (request.has_list_services()) {
    for (const std::string& service : services())
      response.mutable_list_services_response()->add_service()->set_name(service);
  } else if (file != nullptr) {
    add_with_imports(*file, *response.mutable_file_descriptor_response());
  } else if (const auto* type =
                 pool->FindMessageTypeByName(request.all_extension_numbers_of_type())) {
    response.mutable_all_extension_numbers_response()->set_base_type_name(type->full_name());
  } else {
    response.mutable_error_response()->set_error_code(static_cast<int>(status_code::not_found));
    response.mutable_error_response()->set_error_message("unknown file, symbol or extension");
  }
  c.send(response);
}

constexpr method k_methods[] = {
    {"/log.v1.Log/Produce", produce, action::append},
    {"/log.v1.Log/ProduceStream", produce_stream, action::append, method::many_requests},
    {"/log.v1.Log/Consume", consume, action::read},
    {"/log.v1.Log/ConsumeStream", consume_stream, action::read},
    {"/log.v1.Log/GetServers", get_servers},
    {"/cairn.v1.Cairn/Append", append, action::append},
    {"/cairn.v1.Cairn/AppendMany", append_many, action::append, method::changes},
    {"/cairn.v1.Cairn/Read", read, action::read},
    {"/cairn.v1.Cairn/Tail", tail, action::read},
    {"/cairn.v1.Cairn/ReadLast", read_last},
    {"/cairn.v1.Cairn/ReadLog", read_log},
    {"/cairn.v1.Cairn/TailLog", tail_log},
    {"/cairn.v1.Cairn/GetStream", get_stream, action::read},
    {"/cairn.v1.Cairn/ListStreams", list_streams},
    {"/cairn.v1.Cairn/CreateStream", create_stream, action::manage},
    {"/cairn.v1.Cairn/UpdateStream", update_stream, action::manage},
    {"/cairn.v1.Cairn/SetDefaults", set_defaults, {}, method::changes},
    {"/cairn.v1.Cairn/TrimStream", trim_stream, action::manage},
    {"/cairn.v1.Cairn/DeleteStream", delete_stream, action::manage},
    {"/cairn.v1.Cairn/GetCursors", get_cursors, action::read},
    {"/cairn.v1.Cairn/SetCursor", set_cursor, action::read, method::changes},
    {"/cairn.v1.Cairn/DeleteCursor", delete_cursor, action::read, method::changes},
    {"/cairn.v1.Cairn/GetCluster", get_cluster},
    {"/cairn.v1.Cairn/AddMember", add_member, action::admin},
    {"/cairn.v1.Cairn/RemoveMember", remove_member, action::admin},
    {"/cairn.v1.Cairn/MoveLeader", move_leader, action::admin},
    {"/cairn.v1.Consumers/CreateSubscription", create_subscription, {}, method::changes},
    {"/cairn.v1.Consumers/UpdateSubscription", update_subscription, {}, method::changes},
    {"/cairn.v1.Consumers/DeleteSubscription", delete_subscription, {}, method::changes},
    {"/cairn.v1.Consumers/GetSubscription", get_subscription},
    {"/cairn.v1.Consumers/ListSubscriptions", list_subscriptions},
    {"/cairn.v1.Consumers/Pull", pull},
    {"/cairn.v1.Consumers/Acknowledge", acknowledge, {}, method::changes | method::many_acks},
    {"/cairn.v1.Consumers/ListPending", list_pending},
    {"/cairn.v1.Consumers/Resume", resume, {}, method::changes},
    {"/cairn.v1.Consumers/Seek", seek, {}, method::changes},
    {"/cairn.v1.Consumers/Redrive", redrive, {}, method::changes},
    {"/cairn.v1.Consumers/SetLogCursor", set_log_cursor, {}, method::changes},
    {"/cairn.v1.Consumers/DeleteLogCursor", delete_log_cursor, {}, method::changes},
    {"/cairn.v1.Consumers/GetLogCursor", get_log_cursor},
    {"/cairn.v1.Consumers/ListLogCursors", list_log_cursors},
    {"/cairn.v1.Consumers/ListStreamCursors", list_stream_cursors},
    {"/grpc.health.v1.Health/Check", check_health, {}, method::anonymous},
    {"/grpc.health.v1.Health/Watch", watch_health, {}, method::anonymous},
    {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
     reflect<reflection::v1::ServerReflectionResponse>,
     {},
     method::many_requests},
    {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
     reflect<reflection::v1alpha::ServerReflectionResponse>,
     {},
     method::many_requests},
};

const std::set<std::string>& services() {
  static const auto names = [] {
    std::set<std::string> all;
    for (const method& row : k_methods)
      all.emplace(row.path.substr(1, row.path.rfind('/') - 1));
    return all;
  }();
  return names;
}

}  // namespace

const method* find_method(std::string_view path) {
  for (const method& row : k_methods) {
    if (row.path == path) return &row;
  }
  return nullptr;
}

}  // namespace cairn::net::rpc
