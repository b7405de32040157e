# Cairn needs GCC 16. Clang, which the sanitizers and linters use, takes the C++ library of the g++ in PATH.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(gxx ${CMAKE_CXX_COMPILER})
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 22)
  set(gxx g++)
else()
  message(FATAL_ERROR "Cairn needs GCC 16 or clang 22, "
    "not ${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}.")
endif()

function(cairn_ask_gxx variable option)
  execute_process(COMMAND ${gxx} ${option}
    OUTPUT_VARIABLE ${variable} OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  return(PROPAGATE ${variable})
endfunction()

cairn_ask_gxx(version -dumpfullversion)
if(version VERSION_LESS 16)
  message(FATAL_ERROR "Cairn needs GCC 16, and ${gxx} is ${version}. "
    "See 'Build tools' in docs/start/install.md. If PATH has changed, run cmake with --fresh.")
endif()

# CMake finds folders such as /usr/lib/x86_64-linux-gnu by parsing a link command. That fails if the path of
# the compiler contains a space.
if(NOT CMAKE_LIBRARY_ARCHITECTURE)
  cairn_ask_gxx(CMAKE_LIBRARY_ARCHITECTURE -print-multiarch)
endif()

if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  cairn_ask_gxx(libgcc -print-libgcc-file-name)
  cmake_path(GET libgcc PARENT_PATH gcc_folder)
  add_compile_options(--gcc-install-dir=${gcc_folder})
  add_link_options(--gcc-install-dir=${gcc_folder})
endif()

# A GCC that was built for glibc before 2.30, such as conda-forge's, makes condition variables wait by the
# wall clock, even for a time of the steady clock. Setting the clock back by an hour would then stop a node's
# timers for an hour. Other builds of GCC define this macro themselves. CAF needs it too.
add_compile_definitions(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)

# A compiler that is not part of the system has a newer runtime than the system. Programs then load a copy
# from lib/cairn, in the build folder as in an installation, so they keep working without that compiler.
set(cairn_runtime)
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/lib/cairn)
foreach(name libstdc++.so.6 libgcc_s.so.1)
  cairn_ask_gxx(library -print-file-name=${name})
  file(REAL_PATH ${library} library)
  if(library MATCHES "^(/usr)?/lib")
    file(REMOVE ${PROJECT_BINARY_DIR}/lib/cairn/${name}) # an earlier compiler's copy would hide it
  else()
    file(COPY_FILE ${library} ${PROJECT_BINARY_DIR}/lib/cairn/${name} ONLY_IF_DIFFERENT)
    list(APPEND cairn_runtime ${PROJECT_BINARY_DIR}/lib/cairn/${name})
  endif()
endforeach()
set(CMAKE_BUILD_RPATH ${PROJECT_BINARY_DIR}/lib/cairn)
