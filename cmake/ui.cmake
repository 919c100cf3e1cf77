# Builds the web UI and embeds it in the module `extensions/ui`, as a generated C++ source. Only programs that link that
# module need Node.js; the simulator and the fuzz targets do not.
set(ui ${CMAKE_SOURCE_DIR}/ui)
file(GLOB_RECURSE ui_files CONFIGURE_DEPENDS ${ui}/src/* ${CMAKE_SOURCE_DIR}/docs/how-to/*.md)  # It has some guides.
set(ui_source ${CMAKE_BINARY_DIR}/generated/web_ui.cc)
add_custom_command(
  OUTPUT ${ui_source}
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/build_ui.py ${ui_source}
  DEPENDS ${CMAKE_SOURCE_DIR}/tools/build_ui.py ${ui_files} ${ui}/index.html ${ui}/package-lock.json
          ${ui}/tsconfig.json ${ui}/vite.config.ts
  COMMENT "Building the web UI" VERBATIM)
hansa_library_of(extensions/ui library)
target_sources(${library} PRIVATE ${ui_source})
