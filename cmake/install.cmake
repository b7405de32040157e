# The component `programs`: cairnd, cairn, cairn-sim and the manuals. A plain `cmake --install` installs it
# and the component `client` (net/client). The packages add to it: see deploy/debian.
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME programs)

add_library(cairn_private_openssl OBJECT ${PROJECT_SOURCE_DIR}/apps/config/private_openssl.cpp)
target_link_libraries(cairn_private_openssl PRIVATE OpenSSL::Crypto ${CMAKE_DL_LIBS} cairn_warnings)

foreach(program cairnd cairn cairn-sim)
  target_link_libraries(${program} PRIVATE cairn_private_openssl)
  # The packages keep libraries in lib/cairn. $ORIGIN is the program's real folder, also through a symbolic
  # link. Unlike DT_RUNPATH, the older DT_RPATH also applies to what those libraries need.
  set_target_properties(${program} PROPERTIES
    INSTALL_RPATH $ORIGIN/../lib/cairn INSTALL_RPATH_USE_LINK_PATH ON BUILD_WITH_INSTALL_RPATH ON)
  target_link_options(${program} PRIVATE LINKER:--disable-new-dtags)
endforeach()
# So that everything can be installed after scripts/up, which asks only for the programs.
add_dependencies(cairn cairn_client)
install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY
  COMMAND \"${PROJECT_BINARY_DIR}/bin/cairn-sim\" --build-only)")

install(TARGETS cairnd cairn cairn-sim DESTINATION bin)
if(cairn_runtime)
  install(FILES ${cairn_runtime} DESTINATION lib/cairn)
endif()
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs/ DESTINATION share/doc/cairn
  FILES_MATCHING PATTERN *.md PATTERN *.yml PATTERN images EXCLUDE)
install(FILES ${PROJECT_SOURCE_DIR}/CHANGELOG.md ${PROJECT_SOURCE_DIR}/UPGRADING.md
  ${PROJECT_SOURCE_DIR}/deploy/helm/cairn/files/dashboard.json
  DESTINATION share/doc/cairn)
install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND \"${Python3_EXECUTABLE}\"
  \"${PROJECT_SOURCE_DIR}/deploy/debian/help_files.py\" \"$<TARGET_FILE_DIR:cairn>\"
  \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share\")")
