# Groups the modules into translation units, and chooses how much each is optimised (ADR 68).
#
# Most compile time goes into templates that every unit instantiates and optimises again, so a few large units build
# much faster than many small ones. A file-local name must therefore be unique within its C++ namespace.
#
# A unit has one of three levels, and each preset sets the compiler option of each level. GCC is as quick with -Og as
# with -O0, because it then has far fewer functions to emit.
set(HANSA_OPTIMISE_hot "" CACHE STRING "the option for the code in which requests spend their time")
set(HANSA_OPTIMISE_warm "" CACHE STRING "the option for the other code that pushes and pulls run")
set(HANSA_OPTIMISE_cold "" CACHE STRING "the option for all other code")

# Declares a unit. Further arguments are patterns of module names. A module belongs to the first unit that matches.
macro(hansa_unit name level)
  list(APPEND HANSA_UNITS ${name})
  set(HANSA_UNIT_LEVEL_${name} ${level})
  string(JOIN "|" HANSA_UNIT_PATTERN_${name} ${ARGN})
endmacro()

hansa_unit(base hot base.* net/http net/peer)
hansa_unit(local_stores hot store/blob.* store/meta store/meta/sqlite store/meta/replica)
hansa_unit(clients warm net/.* store/object_store.*)
hansa_unit(shared_stores warm store/.*)
hansa_unit(catalog hot catalog.*)
hansa_unit(cluster warm bucket.* cluster cluster/join registry/maintenance host/node)
hansa_unit(registry hot cluster/read_lease registry.* host/api.*)
hansa_unit(host cold cluster/.* host/.* app)
hansa_unit(search hot extensions/search.*)
hansa_unit(ui cold extensions/ui)  # It stays alone, so that only the programs that serve the UI need Node.js.
hansa_unit(transfers cold extensions/mirror.* extensions/push_mirror.* extensions/migrate.* extensions/backup.*
           extensions/cache.*)
hansa_unit(sites cold extensions/sites)  # It uses both the transfers and the features.
hansa_unit(features cold extensions/.*)
hansa_unit(setup cold extensions)
hansa_unit(sim_ports hot sim/ports)
hansa_unit(sim warm sim.*)

function(hansa_unit_of module out)
  foreach(unit IN LISTS HANSA_UNITS)
    if(module MATCHES "^(${HANSA_UNIT_PATTERN_${unit}})$")
      set(${out} ${unit} PARENT_SCOPE)
      return()
    endif()
  endforeach()
  message(FATAL_ERROR "cmake/units.cmake has no unit for the module ${module}")
endfunction()

# Returns the static library that has the code of a module: that of its unit, or its own without HANSA_UNITY.
function(hansa_library_of module out)
  hansa_unit_of(${module} unit)
  if(NOT HANSA_UNITY)
    string(REPLACE "/" "_" unit ${module})
  endif()
  set(${out} unit_${unit} PARENT_SCOPE)
endfunction()

# Links the optimised units before all others. The linker keeps the first copy of each inline function and template,
# so otherwise optimised code would call the copies of an unoptimised unit.
function(hansa_prefer_optimised_code program)
  if(HANSA_UNITY)
    foreach(unit base local_stores catalog registry clients shared_stores cluster)
      target_link_options(${program} PRIVATE $<TARGET_OBJECTS:unit_${unit}>)
      target_link_libraries(${program} PRIVATE unit_${unit})
    endforeach()
  endif()
endfunction()
