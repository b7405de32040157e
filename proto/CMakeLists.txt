# Generated classes have their own target, without our warning flags. Their include path is the one of the
# .proto file: #include "proto/cairn/v1/record.pb.h". The C++ namespace of proto/log/v1/log.proto is
# proglog::v1.
set(cairn_protos cairn/v1/cluster cairn/v1/inspect cairn/v1/peer cairn/v1/record log/v1/log)
set(generated_dir ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated_dir})
foreach(name IN LISTS cairn_protos)
  set(outputs ${generated_dir}/proto/${name}.pb.cc ${generated_dir}/proto/${name}.pb.h)
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND protobuf::protoc --proto_path=. --cpp_out=${generated_dir} proto/${name}.proto
    COMMAND ${CMAKE_COMMAND} -DFROM=log -DTO=proglog -P ${PROJECT_SOURCE_DIR}/cmake/rename_namespace.cmake
      -- ${outputs}
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
    DEPENDS ${PROJECT_SOURCE_DIR}/proto/${name}.proto
      ${PROJECT_SOURCE_DIR}/cmake/rename_namespace.cmake
    VERBATIM)
  list(APPEND cairn_proto_sources ${outputs})
endforeach()
add_library(cairn_proto_generated STATIC ${cairn_proto_sources})
# Generated files all use the same names.
set_target_properties(cairn_proto_generated PROPERTIES UNITY_BUILD OFF)
add_library(cairn::proto_generated ALIAS cairn_proto_generated)
target_include_directories(cairn_proto_generated SYSTEM PUBLIC ${generated_dir})
target_link_libraries(cairn_proto_generated PUBLIC protobuf::libprotobuf)

cairn_library(proto
  SRCS append_stamp.cpp cluster_context.cpp cluster_requests.cpp record_codec.cpp
  DEPS cairn::base cairn::proto_generated)
