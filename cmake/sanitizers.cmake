# CAIRN_SANITIZE: a list for -fsanitize=, empty for none. clang's AddressSanitizer comes with libFuzzer
# (tests/fuzz).
set(CAIRN_SANITIZE "" CACHE STRING "sanitizers for the whole build: address,undefined or thread")

if(CAIRN_SANITIZE)
  add_compile_options(-fsanitize=${CAIRN_SANITIZE} -fno-omit-frame-pointer -O1)
  if(CAIRN_SANITIZE MATCHES "undefined")
    add_compile_options(-fno-sanitize-recover=undefined)
  endif()
  if(CAIRN_SANITIZE MATCHES "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options(-Wno-tsan)  # g++ says that it does not follow Asio's fences
  endif()
  if(CAIRN_SANITIZE MATCHES "address" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    set(CAIRN_LIBFUZZER ON)
    add_compile_options(-fsanitize=fuzzer-no-link)
  endif()
  add_link_options(-fsanitize=${CAIRN_SANITIZE})
endif()
