# CAIRN_SANITIZE: a list for -fsanitize=, empty for none. Such a build is not optimised, which halves its
# time. With CAIRN_LIBFUZZER it is, because a fuzzer must try many inputs (tests/fuzz).
set(CAIRN_SANITIZE "" CACHE STRING "sanitizers for the whole build: address,undefined or thread")
option(CAIRN_LIBFUZZER "link the fuzzers with libFuzzer; needs clang" OFF)

string(REGEX MATCH "address|thread" cairn_sanitizer "${CAIRN_SANITIZE}")
if(CAIRN_SANITIZE)
  add_compile_options(-fsanitize=${CAIRN_SANITIZE} -fno-omit-frame-pointer)
  add_compile_definitions(CAIRN_SANITIZED)
  if(CAIRN_SANITIZE MATCHES "undefined")
    add_compile_options(-fno-sanitize-recover=undefined)
  endif()
  if(cairn_sanitizer STREQUAL "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options(-Wno-tsan)  # g++ says that it does not follow Asio's fences
  endif()
  if(cairn_sanitizer STREQUAL "thread")
    # With this macro, Protobuf's headers add members to map fields, which Debian's library does not have.
    add_compile_options(-U__SANITIZE_THREAD__)
  endif()
  if(CAIRN_LIBFUZZER)
    add_compile_options(-O1 -fsanitize=fuzzer-no-link)
  else()
    add_compile_options(-O0)
  endif()
  add_link_options(-fsanitize=${CAIRN_SANITIZE})
endif()
