# The Debian package and the tar archive, which scripts/package makes. Each is the component `programs`
# (cmake/install.cmake) and a component of its own.
# EXCLUDE_FROM_ALL: a plain `cmake --install` must not overwrite a machine's configuration.
function(cairn_install_libraries component prefix)
  install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND \"${Python3_EXECUTABLE}\"
    \"${CMAKE_CURRENT_SOURCE_DIR}/private_libraries.py\" ${component}
    \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${prefix}\" ${CMAKE_CXX_COMPILER_VERSION})"
    COMPONENT ${component} EXCLUDE_FROM_ALL)
endfunction()

cairn_install_libraries(archive .)
install(FILES cairn.service cairn.toml DESTINATION share/doc/cairn COMPONENT archive EXCLUDE_FROM_ALL)

cairn_install_libraries(debian usr)
install(FILES cairn.service DESTINATION lib/systemd/system COMPONENT debian EXCLUDE_FROM_ALL)
install(FILES cairn.toml DESTINATION etc/cairn COMPONENT debian EXCLUDE_FROM_ALL)

set(CPACK_GENERATOR DEB)
set(CPACK_INSTALL_CMAKE_PROJECTS
  ${PROJECT_BINARY_DIR} cairn programs /usr
  ${PROJECT_BINARY_DIR} cairn debian /)
set(CPACK_PACKAGING_INSTALL_PREFIX /)
set(CPACK_STRIP_FILES ON)
set(CPACK_PACKAGE_CONTACT "The Cairn maintainers")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "replicated append-only log for use with curl")
set(CPACK_PACKAGE_DESCRIPTION "The node (cairnd), its systemd service and the command line (cairn).")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS /usr/lib/cairn)
set(CPACK_DEBIAN_PACKAGE_DEPENDS passwd)
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "ca-certificates, curl")
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA conffiles postinst postrm prerm)
list(TRANSFORM CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
include(CPack)
