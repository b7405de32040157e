cairn_library(net_client
  SRCS answers.cpp append_pipeline.cpp calls.cpp client_socket.cpp cluster_link.cpp http_client.cpp
    lease_json.cpp log_client.cpp log_cursors.cpp producer.cpp record_json.cpp response_reader.cpp
    server_address.cpp subscription.cpp
  DEPS cairn::base cairn::net_text cairn::net_tls fmt::fmt cairn::json OpenSSL::SSL
    simdjson::simdjson Threads::Threads)

# The installed client (docs/reference/cpp_client.md): the same objects as a shared library. Its users do not
# link with Boost, OpenSSL or simdjson.
add_library(cairn_client SHARED $<TARGET_OBJECTS:cairn_net_client>)
target_link_libraries(cairn_client PUBLIC fmt::fmt PRIVATE cairn::net_client)
target_link_options(cairn_client PRIVATE LINKER:--as-needed)
target_compile_features(cairn_client PUBLIC cxx_std_20)
set_target_properties(cairn_client PROPERTIES EXPORT_NAME client LINKER_LANGUAGE CXX
  VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})

include(CMakePackageConfigHelpers)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME client)
set(here ${CMAKE_CURRENT_BINARY_DIR})
write_basic_package_version_file(cairn-config-version.cmake COMPATIBILITY SameMajorVersion)
configure_file(package/cairn-client.pc.in cairn-client.pc @ONLY)
install(TARGETS cairn_client EXPORT cairn-targets LIBRARY DESTINATION lib INCLUDES DESTINATION include)
install(EXPORT cairn-targets NAMESPACE cairn:: DESTINATION lib/cmake/cairn)
install(FILES package/cairn-config.cmake ${here}/cairn-config-version.cmake DESTINATION lib/cmake/cairn)
install(FILES ${here}/cairn-client.pc DESTINATION lib/pkgconfig)
install(SCRIPT package/install_headers.cmake)
