# The options of the two compilers (ADR 141).
set(oldest_GNU 16)
set(oldest_Clang 22)
if(NOT CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL "${oldest_${CMAKE_CXX_COMPILER_ID}}"
   OR NOT DEFINED oldest_${CMAKE_CXX_COMPILER_ID})
  message(FATAL_ERROR "Hansa needs GCC 16 or clang 22, but ${CMAKE_CXX_COMPILER} is version "
                      "${CMAKE_CXX_COMPILER_VERSION}. Remove the build directory, and use ./dev build or set CXX.")
endif()

add_compile_options(-Wall -Wextra -Wpedantic -Wconversion -Wnon-virtual-dtor -Wimplicit-fallthrough
                    $<$<BOOL:${HANSA_WERROR}>:-Werror> -fno-omit-frame-pointer -pthread)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  add_compile_options(-Wshadow -Wthread-safety)
  add_compile_options(-Wno-c2y-extensions)  # HANSA_TRY uses __COUNTER__.
  add_compile_options("SHELL:-Xclang -fno-pch-timestamp")  # ccache can then reuse the header after a checkout.
else()
  add_compile_options(-Wshadow=local)
  # These rest on the optimiser's guesses, and are raised inside the standard library for correct code.
  add_compile_options(-Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread
                      -Wno-free-nonheap-object -Wno-restrict)
  add_compile_options(-Wno-subobject-linkage)  # It takes each source of a merged unit for a header.
  add_compile_options(-fpch-preprocess)  # ccache needs it with precompiled headers.
  add_compile_options(--param=ggc-min-heapsize=1048576)  # In KiB. Collecting garbage earlier takes 8 % of the time.
endif()

# GCC 16 brings a newer libstdc++ than Debian has. A program that needs it runs neither from a package nor for a user
# who cannot read the compiler's directory, so GCC uses Debian's headers and library, as clang does.
file(GLOB debian_libstdcxx /usr/lib/gcc/${CMAKE_LIBRARY_ARCHITECTURE}/*/libstdc++.so)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND debian_libstdcxx)
  list(SORT debian_libstdcxx COMPARE NATURAL)
  list(GET debian_libstdcxx -1 libstdcxx)
  string(REGEX REPLACE ".*/([^/]+)/[^/]+$" "c++/\\1" headers ${libstdcxx})
  add_compile_options(-nostdinc++ -isystem/usr/include/${headers} -isystem/usr/include/${headers}/backward
                      -isystem/usr/include/${CMAKE_LIBRARY_ARCHITECTURE}/${headers})
  add_compile_options(-fabi-version=17 -fabi-compat-version=17)  # GCC 12's. Later ones cannot mangle its std::variant.
  add_link_options(-nostdlib++)
  string(APPEND CMAKE_CXX_STANDARD_LIBRARIES " ${libstdcxx} -lm")
endif()

include(CheckLinkerFlag)
foreach(linker "-fuse-ld=lld;-B/usr/lib/llvm-22/bin" -fuse-ld=mold -fuse-ld=lld)
  string(MAKE_C_IDENTIFIER "HANSA_HAS_${linker}" available)
  check_linker_flag(CXX "${linker}" ${available})
  if(${available})
    add_link_options(${linker})
    break()
  endif()
endforeach()
