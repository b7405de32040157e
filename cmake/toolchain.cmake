# Keeps builds short on two cores: ccache reuses objects, and mold links them.
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()

find_program(CAIRN_CCACHE ccache)
if(CAIRN_CCACHE)
  # base_dir and the prefix map let different checkouts share hits; the sloppiness is what ccache's
  # manual asks for with precompiled headers. Depend mode would share nothing: unity sources name full paths.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env
      CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1
      CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
      ${CAIRN_CCACHE})
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang" AND CMAKE_UNITY_BUILD AND CAIRN_SANITIZE)
    # clang's precompiled header and its option have the path of the checkout, so ccache must hash neither.
    # It still sees a change in any of those headers, because the option includes them as text.
    set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH
      -Xclang -include-pch -Xclang <PCH_FILE> -Xclang=-include<PCH_HEADER>)
    file(CONFIGURE OUTPUT CMakeFiles/cairn_hot_headers.dir/cmake_pch.hxx.pch.sum CONTENT "any")
    list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 3
      CCACHE_PCH_EXTSUM=1 CCACHE_IGNOREOPTIONS=-Xclang=-include*)
  endif()
  set(CMAKE_C_COMPILER_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})
  add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}=.)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options(-fpch-preprocess)
  else()
    add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
  endif()
endif()

# Programs and libraries can only share a precompiled header if they use the same option.
set(CMAKE_CXX_COMPILE_OPTIONS_PIE ${CMAKE_CXX_COMPILE_OPTIONS_PIC})

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # With -fPIC alone, g++ inlines no function that another library could replace.
  add_compile_options(-fno-semantic-interposition)
  # g++ spends a tenth of its time on collecting its own garbage. With 3 GiB for each job of ninja, it need
  # not.
  execute_process(COMMAND bash -c ". scripts/lib/memory.sh && memory_mib /"
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE memory_mib OUTPUT_STRIP_TRAILING_WHITESPACE)
  cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
  math(EXPR needed_mib "(${cores} + 2) * 3072")
  if(memory_mib GREATER needed_mib)
    add_compile_options(--param=ggc-min-heapsize=2097152)
  endif()
endif()

find_program(CAIRN_MOLD mold)
if(CAIRN_MOLD)
  # GCC 16 links libatomic, and libgcc for C, through linker scripts that Debian 13's mold cannot read. Cairn
  # needs no libatomic, and its few C files can have their own libgcc.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    string(APPEND CMAKE_CXX_LINK_FLAGS " -fno-link-libatomic")
  endif()
  # If CXX names the compiler, the one for C may still be Debian's.
  if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 16)
    string(APPEND CMAKE_C_LINK_FLAGS " -fno-link-libatomic -static-libgcc")
  endif()
  set(CMAKE_LINKER_TYPE MOLD)
endif()

# -g1: backtraces with lines, a third of the link time and disk of full debug information.
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1")
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1")
set(CMAKE_CXX_FLAGS_DEBUG "-Og -g1")
set(CMAKE_C_FLAGS_DEBUG "-Og -g1")
