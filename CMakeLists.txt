cmake_minimum_required(VERSION 3.22)
project(torc VERSION 0.10.0 LANGUAGES C)
if(NOT CMAKE_SYSTEM_NAME STREQUAL Linux)
  message(FATAL_ERROR "Torc runs only on Linux. See 'macOS and Windows' in docs/install.md")
endif()

# Folders are the architecture: base <- ring <- replication <- node; client and bench beside. Each is
# its own static library that links only what lies below it, so a wrong include does not build.

set(CMAKE_C_STANDARD 17)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON) # libtorc.so is made of base and ring
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

# Inside another project (FetchContent, add_subdirectory) only libtorc is built, without tests.
option(TORC_PROGRAMS "Build torc-node and the tools, not only libtorc" ${PROJECT_IS_TOP_LEVEL})
if(PROJECT_IS_TOP_LEVEL)
  include(CTest)
  set(TORC_TESTING ${BUILD_TESTING})
endif()

# A warning must not stop a user's build. So it is an error only in a build with tests, by the compiler of our CI.
set(is_like_ci OFF)
if(TORC_TESTING AND "${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}" MATCHES "^GNU 12\\.2\\.")
  set(is_like_ci ON)
endif()
option(TORC_WERROR "Warnings are errors" ${is_like_ci})

if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()
# Asserts stay on in release: no NDEBUG.
set(TORC_DEBUG_LEVEL "" CACHE STRING "Of a release's debug information; 1 has only lines, and is quicker")
set(CMAKE_C_FLAGS_RELEASE "-O2 -g${TORC_DEBUG_LEVEL}")
set(CMAKE_C_FLAGS_QUICK "-O1 -g1") # a release that compiles sooner, for `./dev up`
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O1 -g")

set(TORC_SANITIZE "" CACHE STRING "Sanitizers for everything, e.g. address,undefined or thread")
option(TORC_COVERAGE "Instrument for coverage" OFF)
option(TORC_TINY_LIMITS "Limits so small that tests reach every one of them" OFF)
option(TORC_FUZZ "Build libFuzzer targets (clang only)" OFF)
set(is_release OFF)
if(CMAKE_BUILD_TYPE MATCHES "^(Release|Quick)$")
  set(is_release ON)
endif()
include(CMakeDependentOption)
cmake_dependent_option(TORC_HARDEN "Stack protector, FORTIFY and full RELRO" ${is_release}
                       "PROJECT_IS_TOP_LEVEL;NOT TORC_SANITIZE" OFF)

add_compile_definitions(_GNU_SOURCE)
add_compile_options(-Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes
                    -Wvla -fno-omit-frame-pointer)
# Otherwise position-independent code inlines no public function, even within its own file.
add_compile_options(-fno-semantic-interposition)
# On x86, gcc clears a struct of a hundred bytes with `rep stos`, which is slow to start.
include(CheckCCompilerFlag)
check_c_compiler_flag(-mstringop-strategy=libcall TORC_HAS_STRINGOP_STRATEGY)
if(TORC_HAS_STRINGOP_STRATEGY)
  add_compile_options(-mstringop-strategy=libcall)
endif()
if(TORC_WERROR)
  add_compile_options(-Werror)
endif()
# Debian's flags with hardening=+all. Some compilers define _FORTIFY_SOURCE themselves.
if(TORC_HARDEN)
  add_compile_options(-fstack-protector-strong -fstack-clash-protection -Wformat -Werror=format-security
                      "SHELL:-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2")
  add_link_options(LINKER:-z,relro,-z,now)
  add_compile_options(-fno-plt) # all symbols are bound at the start, so a call needs no stub
endif()
if(TORC_SANITIZE)
  add_compile_options(-fsanitize=${TORC_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${TORC_SANITIZE})
endif()
if(TORC_SANITIZE MATCHES thread)
  add_compile_definitions(TORC_THREAD_SANITIZER) # gcc and clang have no macro for it in common
endif()
if(TORC_COVERAGE)
  add_compile_options(--coverage)
  add_link_options(--coverage)
endif()
if(TORC_TINY_LIMITS)
  add_compile_definitions(TORC_TINY_LIMITS)
endif()
if(TORC_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
include(cmake/optimize.cmake)

include_directories(BEFORE ${PROJECT_SOURCE_DIR}) # a project that contains this one may have headers of the same names
# Hundreds of tests link the node's libraries, and mold does that in a fraction of the time.
if(TORC_TESTING AND NOT TORC_FUZZ)
  include(CheckLinkerFlag)
  check_linker_flag(C -fuse-ld=mold TORC_HAS_MOLD)
  if(TORC_HAS_MOLD)
    set(TORC_QUICK_LINK -fuse-ld=mold)
  endif()
endif()
include(GNUInstallDirs)
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash>=0.8) # before, XXH3 gave other hashes
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl>=3.0)

add_subdirectory(base)
add_subdirectory(ring)
if(TORC_PROGRAMS)
  pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
  add_subdirectory(ring/diagnosis)
  pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8>=10.30)
  pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd>=1.4.5)
  pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
  pkg_check_modules(UTF8PROC REQUIRED IMPORTED_TARGET libutf8proc)
  find_library(LIBSTEMMER stemmer REQUIRED)
  include(cmake/lua.cmake)
  add_subdirectory(rdb)
  add_subdirectory(replication)
  add_subdirectory(node)
endif()
if(TORC_OPTIMIZE)
  return()
endif()
add_subdirectory(client)
if(TORC_PROGRAMS)
  add_subdirectory(bench)
endif()
if(TORC_TESTING AND TORC_PROGRAMS)
  pkg_check_modules(CHECK REQUIRED IMPORTED_TARGET check)
  add_subdirectory(tests)
endif()
