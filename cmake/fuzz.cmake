# Fuzz targets stand beside the code as <name>_fuzz.cc and become the programs <name>_fuzz (libFuzzer, with the fuzz
# preset). Corpora: tests/corpora/<name>/. Everywhere else the same files are replayed by the program <name>_replay,
# so that a crash once found stays a test.

# Of its parser's sources, not of whole rooms: the configuration's would be the whole server, built for the sanitizers.
function(hansa_fuzz_target short file)
  set(list_file ${CMAKE_SOURCE_DIR}/tests/corpora/targets.txt)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${list_file})
  file(STRINGS ${list_file} line REGEX "^${short} *:")
  if(NOT line)
    message(FATAL_ERROR "tests/corpora/targets.txt does not name the sources of ${short}")
  endif()
  string(REGEX MATCHALL "[^ :]+/[^ ]+" patterns "${line}")
  list(TRANSFORM patterns REPLACE ".+" "${CMAKE_SOURCE_DIR}/src/\\0.cc")
  file(GLOB sources CONFIGURE_DEPENDS ${patterns})
  list(FILTER sources EXCLUDE REGEX "_(test|fuzz)\\.cc$")
  add_executable(${short}_fuzz ${file} ${sources})
  target_link_libraries(${short}_fuzz PRIVATE hansa_base hansa_boost OpenSSL::Crypto simdjson::simdjson yaml-cpp
                        nlohmann_json::nlohmann_json PkgConfig::RE2 PkgConfig::CRYPT)
  # What the target never calls may need other sources.
  target_compile_options(${short}_fuzz PRIVATE -ffunction-sections -fdata-sections)
  target_link_options(${short}_fuzz PRIVATE -fsanitize=fuzzer LINKER:--gc-sections)
  add_dependencies(fuzz_targets ${short}_fuzz)
endfunction()

add_custom_target(fuzz_targets)
foreach(room IN LISTS HANSA_ROOMS)
  hansa_room_files(${room} "*_fuzz.cc" "${HANSA_ROOMS}" files)
  hansa_room_target(${room} library)
  foreach(file IN LISTS files)
    get_filename_component(name ${file} NAME_WE)
    string(REGEX REPLACE "_fuzz$" "" short ${name})
    if(HANSA_FUZZ)
      hansa_fuzz_target(${short} ${file})
    elseif(HANSA_TESTS)
      add_executable(${short}_replay ${file} ${CMAKE_SOURCE_DIR}/tests/replay_main.cc)
      target_link_libraries(${short}_replay PRIVATE ${library})
      add_test(NAME "fuzz corpus: ${short}" COMMAND ${short}_replay ${CMAKE_SOURCE_DIR}/tests/corpora/${short})
    endif()
  endforeach()
endforeach()
