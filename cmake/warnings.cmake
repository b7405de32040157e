# Warnings for our own code. Generated code does not use them.
add_library(cairn_warnings INTERFACE)
target_compile_options(cairn_warnings INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wold-style-cast -Wnon-virtual-dtor
  -Woverloaded-virtual)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ 16 builds what is shipped. Other compilers have other warnings, which must not stop a user's build.
  # The exceptions are false positives through inlined standard containers.
  if(CMAKE_CXX_COMPILER_VERSION MATCHES "^16\\.")
    target_compile_options(cairn_warnings INTERFACE -Werror -Wno-error=maybe-uninitialized
      -Wno-error=stringop-overflow -Wno-error=array-bounds -Wno-error=restrict)
  endif()
  if(CMAKE_UNITY_BUILD)  # g++ takes the included .cpp files for headers
    target_compile_options(cairn_warnings INTERFACE -Wno-subobject-linkage)
  endif()
endif()
