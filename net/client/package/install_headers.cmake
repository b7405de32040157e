# The public headers go into <cairn/...>, so that the names of our folders stay out of other programs.
foreach(header
    net/client/client_failure net/client/client_options net/client/client_record net/client/log_client
    net/client/producer net/client/subscription storage/base/check storage/base/errc storage/base/result)
  file(READ ${CMAKE_CURRENT_LIST_DIR}/../../../${header}.hpp text)
  string(REGEX REPLACE "#include \"[a-z/]+/" "#include \"cairn/" text "${text}")
  cmake_path(GET header FILENAME name)
  set(installed ${CMAKE_INSTALL_PREFIX}/include/cairn/${name}.hpp)
  file(WRITE $ENV{DESTDIR}${installed} "${text}")
  list(APPEND CMAKE_INSTALL_MANIFEST_FILES ${installed})
endforeach()
