# The Debian package. scripts/package makes it.
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME node)
# EXCLUDE_FROM_ALL: a plain `cmake --install` must not overwrite a machine's configuration.
install(TARGETS cairnd cairn DESTINATION usr/bin EXCLUDE_FROM_ALL)
install(FILES cairn.service DESTINATION lib/systemd/system EXCLUDE_FROM_ALL)
install(FILES cairn.toml DESTINATION etc/cairn EXCLUDE_FROM_ALL)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs/ DESTINATION usr/share/doc/cairn EXCLUDE_FROM_ALL
  FILES_MATCHING PATTERN *.md PATTERN *.yml PATTERN examples EXCLUDE PATTERN images EXCLUDE)
install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND \"${Python3_EXECUTABLE}\"
  \"${CMAKE_CURRENT_SOURCE_DIR}/help_files.py\" \"$<TARGET_FILE_DIR:cairn>\"
  \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/usr/share\")" EXCLUDE_FROM_ALL)

set(CPACK_GENERATOR DEB)
set(CPACK_INSTALL_CMAKE_PROJECTS ${PROJECT_BINARY_DIR} cairn node /)
set(CPACK_PACKAGING_INSTALL_PREFIX /)
set(CPACK_STRIP_FILES ON)
set(CPACK_PACKAGE_CONTACT "The Cairn maintainers")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "replicated append-only log for use with curl")
set(CPACK_PACKAGE_DESCRIPTION "The node (cairnd), its systemd service and the command line (cairn).")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS passwd)
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "ca-certificates, curl")
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA conffiles postinst postrm prerm)
list(TRANSFORM CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
include(CPack)
