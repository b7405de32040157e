# Generated classes have their own target, without our warning flags. Their include path is the one
# of the .proto file: #include "proto/cairn/v1/record.pb.h". The C++ namespace of
# proto/log/v1/log.proto is proglog::v1, because `log` would clash with the C function.
set(generated_dir ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated_dir})

# cairn_protos(target MODE NAME...): adds the classes of NAME.proto to a library. Names that start with grpc/
# are gRPC's own. MODE is protoc's: `speed`, or `code_size`, whose classes build faster and use reflection.
function(cairn_protos target mode)
  if(CAIRN_SANITIZE)  # sanitizers cannot see into the library that does the reflection
    set(mode speed)
  endif()
  set(rename ${PROJECT_SOURCE_DIR}/cmake/rename_generated.cmake)
  foreach(name IN LISTS ARGN)
    set(root ${PROJECT_SOURCE_DIR})
    if(name MATCHES "^grpc/")
      set(root ${GRPC_PROTO_DIR})
    endif()
    add_custom_command(
      OUTPUT ${generated_dir}/${name}.pb.cc ${generated_dir}/${name}.pb.h
      COMMAND protobuf::protoc --proto_path=. --cpp_out=${mode}:${generated_dir} ${name}.proto
      COMMAND ${CMAKE_COMMAND} -DDIR=${generated_dir} -DNAME=${name} -P ${rename}
      WORKING_DIRECTORY ${root}
      DEPENDS ${root}/${name}.proto ${rename}
      VERBATIM)
    target_sources(cairn_protoc PRIVATE ${generated_dir}/${name}.pb.h)
    target_sources(${target} PRIVATE ${generated_dir}/${name}.pb.cc)
  endforeach()
endfunction()

add_custom_target(cairn_protoc)
foreach(kind hot cold)
  add_library(cairn_${kind}_messages STATIC)
  cairn_compile_as(cairn_${kind}_messages ${kind})
  add_dependencies(cairn_${kind}_messages cairn_protoc)
  target_include_directories(cairn_${kind}_messages SYSTEM PUBLIC ${generated_dir})
  target_link_libraries(cairn_${kind}_messages PUBLIC protobuf::libprotobuf)
endforeach()
# Users name the hot library, so that the linker sees it first, and get both.
add_library(cairn::proto_generated ALIAS cairn_hot_messages)
target_link_libraries(cairn_hot_messages INTERFACE cairn_cold_messages)
target_link_libraries(cairn_cold_messages INTERFACE cairn_hot_messages)

# The messages of records, peers, leases and transactions.
cairn_protos(cairn_hot_messages speed proto/cairn/v1/api proto/cairn/v1/consumer proto/cairn/v1/consumers_api
  proto/cairn/v1/journal proto/cairn/v1/kafka proto/cairn/v1/peer proto/cairn/v1/record proto/cairn/v1/state
  proto/cairn/v1/subscription proto/cairn/v1/transaction proto/log/v1/log)
# Rare commands. Checkpoints hold their rows, for which reflection would be too slow.
cairn_protos(cairn_cold_messages speed proto/cairn/v1/access proto/cairn/v1/break proto/cairn/v1/cluster
  proto/cairn/v1/compaction proto/cairn/v1/history proto/cairn/v1/quota proto/cairn/v1/removal)
cairn_protos(cairn_cold_messages code_size proto/cairn/v1/cluster_backup proto/cairn/v1/inspect
  proto/cairn/v1/kafka_backup proto/cairn/v1/undo
  grpc/health/v1/health grpc/reflection/v1/reflection grpc/reflection/v1alpha/reflection)

# An object file, because the linker would not take it from an archive: nothing calls it.
add_library(cairn_early_statics OBJECT EXCLUDE_FROM_ALL early_statics.cpp)
target_link_libraries(cairn_early_statics PRIVATE protobuf::libprotobuf)
if(cairn_sanitizer STREQUAL "thread")
  target_link_libraries(cairn_hot_messages INTERFACE
    cairn_early_statics $<TARGET_OBJECTS:cairn_early_statics>)
endif()

cairn_library(proto
  SRCS backup_page.cpp cluster_context.cpp cluster_requests.cpp command.cpp record_codec.cpp
    further_settings.cpp journal.cpp settings_codec.cpp subscriptions.cpp topic_policy.cpp topics.cpp
    field_survey.cpp gap_list.cpp json_path.cpp json_tokens.cpp record_filter.cpp
  DEPS cairn::base cairn::proto_generated)
