# Precompiled headers, which save each unit and each test program the parsing of the common headers.
set(HANSA_BASE_HEADERS <algorithm> <atomic> <chrono> <condition_variable> <coroutine> <deque> <expected> <filesystem>
    <functional> <list> <map> <memory> <mutex> <optional> <ranges> <set> <span> <string> <thread> <unordered_map>
    <variant> <vector> <fmt/core.h> <nlohmann/json.hpp>
    <base/json.h> <base/log.h> <base/io/scope.h> <base/io/wait.h> <base/oci/manifest.h>)

# Adds a target that only holds a precompiled header, for other targets to name in REUSE_FROM.
function(hansa_add_precompiled_header target)
  file(CONFIGURE OUTPUT ${target}.cc CONTENT "")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/${target}.cc)
  target_precompile_headers(${target} PRIVATE ${ARGN})
  target_include_directories(${target} PRIVATE ${CMAKE_SOURCE_DIR}/src)
  target_link_libraries(${target} PRIVATE fmt::fmt nlohmann_json::nlohmann_json)
endfunction()

foreach(level hot warm cold)
  hansa_add_precompiled_header(hansa_${level}_headers ${HANSA_BASE_HEADERS})
  target_compile_options(hansa_${level}_headers PRIVATE ${HANSA_OPTIMISE_${level}})
endforeach()
