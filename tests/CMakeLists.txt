# Tests of the whole server and of the house. Python's standard library only. "release-only" tests are not repeated in
# sanitizer builds.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

function(hansa_python_test name)
  cmake_parse_arguments(ARG "RELEASE_ONLY" "TIMEOUT" "COMMAND;LABELS" ${ARGN})
  add_test(NAME "${name}" COMMAND ${Python3_EXECUTABLE} ${ARG_COMMAND} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  set_tests_properties("${name}" PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT ${ARG_TIMEOUT}
                       ENVIRONMENT "HANSA_BINARY=$<TARGET_FILE:hansa>")
  if(ARG_RELEASE_ONLY)
    set_tests_properties("${name}" PROPERTIES LABELS "release-only")
  endif()
endfunction()

hansa_python_test("house: rooms" COMMAND tools/check_rooms.py RELEASE_ONLY)
hansa_python_test("house: tidy" COMMAND tools/tidy.py RELEASE_ONLY)
hansa_python_test("house: long runs" COMMAND tools/long_runs_test.py RELEASE_ONLY)
add_test(NAME "house: format" WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
         COMMAND sh -c "find src sim tests bench -name '*.h' -o -name '*.cc' | xargs clang-format-19 --dry-run -Werror")
set_tests_properties("house: format" PROPERTIES LABELS "release-only")

foreach(profile 1.1 dev)
  hansa_python_test("conformance: ${profile}" COMMAND tests/conformance/run.py --binary $<TARGET_FILE:hansa> --profile ${profile})
endforeach()

foreach(client skopeo podman buildah umoci crane oras regctl helm)
  hansa_python_test("clients: ${client}" COMMAND tests/clients/clients_test.py -k test_${client} RELEASE_ONLY TIMEOUT 600)
endforeach()
hansa_python_test("clients: beside zot" COMMAND tests/clients/zot_test.py RELEASE_ONLY TIMEOUT 900)
hansa_python_test("clients: a real image" COMMAND tests/clients/real_image_test.py RELEASE_ONLY TIMEOUT 900)

set(HANSA_TIMEOUT_kill_loop 1800)  # seconds; 200 cycles with HANSA_FULL
file(GLOB server_tests CONFIGURE_DEPENDS server/*_test.py)
foreach(file IN LISTS server_tests)
  get_filename_component(name ${file} NAME_WE)
  string(REGEX REPLACE "_test$" "" name ${name})
  hansa_python_test("server: ${name}" COMMAND tests/server/${name}_test.py TIMEOUT ${HANSA_TIMEOUT_${name}})
endforeach()

set(HANSA_TIMEOUT_page 240)  # seconds
set(HANSA_ONLY_clock RELEASE_ONLY)  # a program built for the thread sanitizer hangs under libfaketime
# Clusters of several nodes are heavy: one at a time.
file(GLOB cluster_tests CONFIGURE_DEPENDS cluster/*_test.py)
foreach(file IN LISTS cluster_tests)
  get_filename_component(name ${file} NAME_WE)
  string(REGEX REPLACE "_test$" "" name ${name})
  if(NOT HANSA_TIMEOUT_${name})
    set(HANSA_TIMEOUT_${name} 900)
  endif()
  string(REPLACE "_" " " spoken ${name})
  hansa_python_test("cluster: ${spoken}" COMMAND tests/cluster/${name}_test.py TIMEOUT ${HANSA_TIMEOUT_${name}}
                    ${HANSA_ONLY_${name}})
  set_tests_properties("cluster: ${spoken}" PROPERTIES RESOURCE_LOCK cluster)
endforeach()

# 20 faults with HANSA_FULL.
hansa_python_test("nemesis: faults" COMMAND tests/nemesis/faults_test.py RELEASE_ONLY TIMEOUT 1800)
set_tests_properties("nemesis: faults" PROPERTIES RESOURCE_LOCK cluster)

add_test(NAME "sim: 200 seeds" COMMAND hansa_sim --seeds 200 --from 1)
set_tests_properties("sim: 200 seeds" PROPERTIES TIMEOUT 600)
add_test(NAME "sim: seeds of mended bugs" COMMAND hansa_sim --list ${CMAKE_SOURCE_DIR}/sim/regressions.txt)
add_test(NAME "sim: 300 cluster seeds" COMMAND hansa_sim --cluster --seeds 300 --from 1)
set_tests_properties("sim: 300 cluster seeds" PROPERTIES TIMEOUT 1800)
add_test(NAME "sim: 50 seeds beside a reference registry" COMMAND hansa_sim --oracle --seeds 50 --from 1)
set_tests_properties("sim: 50 seeds beside a reference registry" PROPERTIES TIMEOUT 600)
# A sanitizer has a heap of its own, which is not measured.
add_test(NAME "sim: a cluster that must not grow in memory" COMMAND hansa_sim --memory --seeds 1)
set_tests_properties("sim: a cluster that must not grow in memory" PROPERTIES TIMEOUT 900 LABELS "release-only")
