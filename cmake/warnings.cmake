# Warnings for our own code. Generated code does not use them.
add_library(cairn_warnings INTERFACE)
target_compile_options(cairn_warnings INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wold-style-cast -Wnon-virtual-dtor
  -Woverloaded-virtual)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ builds what is shipped; clang has different warnings and builds only the tests under a sanitizer. The
  # exceptions are false positives of g++ 12 through inlined standard containers.
  target_compile_options(cairn_warnings INTERFACE -Werror -Wno-error=maybe-uninitialized
    -Wno-error=stringop-overflow -Wno-error=array-bounds -Wno-error=restrict)
  if(CMAKE_UNITY_BUILD)  # g++ takes the included .cpp files for headers
    target_compile_options(cairn_warnings INTERFACE -Wno-subobject-linkage)
  endif()
endif()
