# Embeds the files of ui/cluster in the module `api`, as a generated C++ source.
file(GLOB ui_files CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/ui/cluster/*)
set(ui_source ${CMAKE_BINARY_DIR}/generated/ui_files.cc)
add_custom_command(
  OUTPUT ${ui_source}
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/embed.py ${ui_source} ${ui_files}
  DEPENDS ${CMAKE_SOURCE_DIR}/tools/embed.py ${ui_files}
  COMMENT "Embedding the web pages" VERBATIM)
target_sources(hansa_api PRIVATE ${ui_source})
