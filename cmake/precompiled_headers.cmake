# Precompiled headers. Parsing the common headers would take a quarter of the time of a module.
set(HANSA_BASE_HEADERS <algorithm> <atomic> <chrono> <condition_variable> <coroutine> <deque> <expected> <filesystem>
    <functional> <list> <map> <memory> <mutex> <optional> <ranges> <set> <span> <string> <thread> <unordered_map>
    <variant> <vector> <fmt/core.h> <nlohmann/json.hpp>
    src/base/json.h src/base/log.h src/base/io/scope.h src/base/io/wait.h src/base/oci/manifest.h)
# For the modules that import the catalog, so that a change of it does not rebuild those below.
set(HANSA_CATALOG_HEADERS ${HANSA_BASE_HEADERS} src/catalog/catalog.h src/registry/auth/access.h)

# Adds a target that only holds a precompiled header, for other targets to name in REUSE_FROM.
function(hansa_add_precompiled_header target)
  file(CONFIGURE OUTPUT ${target}.cc CONTENT "")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/${target}.cc)
  list(TRANSFORM ARGN PREPEND ${CMAKE_SOURCE_DIR}/ REGEX "^src/")
  target_precompile_headers(${target} PRIVATE ${ARGN})
  target_include_directories(${target} PRIVATE ${CMAKE_SOURCE_DIR}/src)
  target_link_libraries(${target} PRIVATE fmt::fmt nlohmann_json::nlohmann_json)
endfunction()

# ccache can then reuse the header after a checkout.
add_compile_options("SHELL:-Xclang -fno-pch-timestamp")

# Requests spend their CPU time in these modules. The others get an option that compiles faster.
set(HANSA_FAST_MODULES base base/.* net/http net/peer store/meta store/meta/sqlite store/meta/replica store/blob
    store/blob/.* catalog cluster/read_lease registry registry/auth registry/cel host/api host/api/distribution
    extensions/search extensions/search/.* sim sim/.*)
list(JOIN HANSA_FAST_MODULES "|" HANSA_FAST_MODULES)
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  set(HANSA_QUICK_OPTION -Oz)
elseif((HANSA_SANITIZE OR HANSA_MUTANTS) AND NOT HANSA_FUZZ)
  set(HANSA_QUICK_OPTION -O0)
endif()

foreach(goal speed size)
  hansa_add_precompiled_header(hansa_base_headers_for_${goal} ${HANSA_BASE_HEADERS})
  hansa_add_precompiled_header(hansa_catalog_headers_for_${goal} ${HANSA_CATALOG_HEADERS})
endforeach()
target_compile_options(hansa_base_headers_for_size PRIVATE ${HANSA_QUICK_OPTION})
target_compile_options(hansa_catalog_headers_for_size PRIVATE ${HANSA_QUICK_OPTION})

function(hansa_use_precompiled_header target module imports)
  set(goal speed)
  if(HANSA_QUICK_OPTION AND NOT module MATCHES "^(${HANSA_FAST_MODULES})$")
    set(goal size)
    target_compile_options(${target} PRIVATE ${HANSA_QUICK_OPTION})
  endif()
  set(headers base)
  if("catalog" IN_LIST imports)
    set(headers catalog)
  endif()
  target_precompile_headers(${target} REUSE_FROM hansa_${headers}_headers_for_${goal})
endfunction()
