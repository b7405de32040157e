cairn_test(state_digest_tests
  SRCS digest_test.cpp log_player.cpp stored_settings_test.cpp
  DEPS cairn::streams cairn::net_compression
  KIND cold TIER ci LABELS unit)

# The same tests, on codecs and a state that have one more stream setting.
set(header ${PROJECT_SOURCE_DIR}/storage/base/stream.hpp)
set(changed ${CMAKE_CURRENT_BINARY_DIR}/added_setting)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${header})
file(READ ${header} text)
string(REPLACE "bool operator==(const stream_settings&)"
  "std::uint64_t added = 7;\n  bool operator==(const stream_settings&)" text "${text}")
string(REPLACE "},\n});" "},\n    {\"added\", &stream_settings::added, 999},\n});" text "${text}")
file(CONFIGURE OUTPUT ${changed}/storage/base/stream.hpp CONTENT "@text@" @ONLY)

file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}
  ${PROJECT_SOURCE_DIR}/actors/state/*.cpp ${PROJECT_SOURCE_DIR}/proto/*.cpp)
list(REMOVE_ITEM sources proto/early_statics.cpp)
list(JOIN sources "\"\n#include \"" text)
file(CONFIGURE OUTPUT ${changed}/sources.cpp @ONLY CONTENT
  "#include \"@text@\"\nstatic_assert(cairn::k_stream_settings.back().name == \"added\");\n")

cairn_test(added_setting_tests
  SRCS digest_test.cpp log_player.cpp stored_settings_test.cpp ${changed}/sources.cpp
  DEPS cairn::storage cairn::proto_generated cairn::net_compression
  TIER long LABELS unit)
target_include_directories(added_setting_tests BEFORE PRIVATE ${changed})
