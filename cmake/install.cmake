# `cmake --install` installs the program, its systemd unit, manual page and completions, and an example configuration.
# The manual page and the completions come from the binary, and the unit names the prefix, so they are made then.
install(TARGETS hansa RUNTIME DESTINATION bin)
install(CODE "set(hansa_installer \"${Python3_EXECUTABLE}\" \"${CMAKE_SOURCE_DIR}/packaging/install.py\" \"$<TARGET_FILE:hansa>\")")
install(CODE [[
  execute_process(COMMAND ${hansa_installer} "${CMAKE_INSTALL_PREFIX}/" OUTPUT_VARIABLE files
                  OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  string(REPLACE "\n" ";" files "${files}")
  foreach(file IN LISTS files)
    message(STATUS "Installing: $ENV{DESTDIR}${file}")
  endforeach()
  list(APPEND CMAKE_INSTALL_MANIFEST_FILES ${files})
]])
