# Generated classes have their own target, without our warning flags. Their include path is the one
# of the .proto file: #include "proto/cairn/v1/record.pb.h". The C++ namespace of
# proto/log/v1/log.proto is proglog::v1, because `log` would clash with the C function.
set(generated_dir ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated_dir})

# cairn_protos(target NAME...): a library of NAME.proto. Names that start with grpc/ are gRPC's own.
function(cairn_protos target)
  foreach(name IN LISTS ARGN)
    set(root ${PROJECT_SOURCE_DIR})
    if(name MATCHES "^grpc/")
      set(root ${GRPC_PROTO_DIR})
    endif()
    # Rare messages use reflection, which builds faster. But sanitizers cannot see into that library.
    set(mode speed)
    if(name MATCHES "^grpc/|/inspect$" AND NOT CAIRN_SANITIZE)
      set(mode code_size)
    endif()
    set(outputs ${generated_dir}/${name}.pb.cc ${generated_dir}/${name}.pb.h)
    add_custom_command(
      OUTPUT ${outputs}
      COMMAND protobuf::protoc --proto_path=. --cpp_out=${mode}:${generated_dir} ${name}.proto
      COMMAND ${CMAKE_COMMAND} -DFROM=log -DTO=proglog -P ${PROJECT_SOURCE_DIR}/cmake/rename_namespace.cmake
        -- ${outputs}
      WORKING_DIRECTORY ${root}
      DEPENDS ${root}/${name}.proto ${PROJECT_SOURCE_DIR}/cmake/rename_namespace.cmake
      VERBATIM)
    list(APPEND sources ${outputs})
  endforeach()
  add_library(cairn_${target} STATIC ${sources})
  # Generated files all use the same names.
  set_target_properties(cairn_${target} PROPERTIES UNITY_BUILD OFF)
  cairn_compile_as(cairn_${target} hot)
  add_library(cairn::${target} ALIAS cairn_${target})
  target_include_directories(cairn_${target} SYSTEM PUBLIC ${generated_dir})
  target_link_libraries(cairn_${target} PUBLIC protobuf::libprotobuf)
endfunction()

cairn_protos(proto_generated proto/cairn/v1/access proto/cairn/v1/compaction
  proto/cairn/v1/cluster proto/cairn/v1/consumer proto/cairn/v1/history proto/cairn/v1/journal
  proto/cairn/v1/inspect proto/cairn/v1/kafka proto/cairn/v1/kafka_backup proto/cairn/v1/peer
  proto/cairn/v1/record proto/cairn/v1/removal proto/cairn/v1/state proto/cairn/v1/subscription
  proto/cairn/v1/transaction proto/cairn/v1/undo proto/cairn/v1/quota
  proto/cairn/v1/break proto/cairn/v1/cluster_backup proto/log/v1/log)
cairn_protos(api_generated proto/cairn/v1/api proto/cairn/v1/consumers_api
  grpc/health/v1/health grpc/reflection/v1/reflection grpc/reflection/v1alpha/reflection)
target_link_libraries(cairn_api_generated PUBLIC cairn::proto_generated)

# An object file, because the linker would not take it from an archive: nothing calls it.
add_library(cairn_early_statics OBJECT EXCLUDE_FROM_ALL early_statics.cpp)
target_link_libraries(cairn_early_statics PRIVATE protobuf::libprotobuf)
if(cairn_sanitizer STREQUAL "thread")
  target_link_libraries(cairn_proto_generated INTERFACE
    cairn_early_statics $<TARGET_OBJECTS:cairn_early_statics>)
endif()

cairn_library(proto
  SRCS backup_page.cpp cluster_context.cpp cluster_requests.cpp command.cpp record_codec.cpp
    further_settings.cpp journal.cpp settings_codec.cpp subscriptions.cpp topic_policy.cpp topics.cpp
    field_survey.cpp gap_list.cpp json_path.cpp json_tokens.cpp record_filter.cpp
  DEPS cairn::base cairn::proto_generated)
