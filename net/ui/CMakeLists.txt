# Embeds the committed bundle of the browser console in the program.
file(GLOB bundle CONFIGURE_DEPENDS dist/*)
add_custom_command(
  OUTPUT ui_files.cpp
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/embed.py ui_files.cpp ${bundle}
  DEPENDS embed.py ${bundle}
  VERBATIM)
cairn_library(net_ui SRCS ${CMAKE_CURRENT_BINARY_DIR}/ui_files.cpp)
