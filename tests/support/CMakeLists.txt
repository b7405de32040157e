# What tests need besides the code under test. Never linked by a program.
add_library(doctest_main OBJECT doctest_main.cpp)
target_link_libraries(doctest_main PUBLIC doctest::doctest)
target_include_directories(doctest_main PUBLIC ${PROJECT_SOURCE_DIR})
target_compile_definitions(doctest_main PRIVATE
  CAIRN_SOURCE_DIR="${PROJECT_SOURCE_DIR}" CAIRN_BIN_DIR="${PROJECT_BINARY_DIR}/bin")
target_compile_definitions(doctest_main PUBLIC DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
target_compile_options(doctest_main PRIVATE -Og)

cairn_library(raw_peer KIND test
  SRCS raw_peer.cpp
  DEPS cairn::net_peer)
