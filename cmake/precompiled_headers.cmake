# Precompiled headers. Tests always use one; the libraries use one when they are not built as unity builds.
set(HANSA_COMMON_HEADERS <algorithm> <atomic> <chrono> <condition_variable> <coroutine> <deque> <expected> <filesystem>
    <functional> <list> <map> <memory> <mutex> <optional> <ranges> <set> <span> <string> <thread> <unordered_map>
    <variant> <vector> <nlohmann/json.hpp>)

# Adds a target that only holds a precompiled header, for other targets to name in REUSE_FROM.
function(hansa_add_precompiled_header target)
  file(CONFIGURE OUTPUT ${target}.cc CONTENT "")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/${target}.cc)
  target_precompile_headers(${target} PRIVATE ${HANSA_COMMON_HEADERS} ${ARGN})
endfunction()

if(NOT HANSA_UNITY)
  hansa_add_precompiled_header(hansa_library_headers)
endif()
