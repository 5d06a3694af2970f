# Conclave: one binary, built from small libraries whose arrows point down only (docs/internals/ARCHITECTURE.md, "Directories").
# The lower bound is the CMake of Debian 12, on which the packages are built.
cmake_minimum_required(VERSION 3.25...4.4)
project(conclave VERSION 0.6.0 LANGUAGES C DESCRIPTION "A highly available cluster scheduler on a replicated log")

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "Debug, Release or RelWithDebInfo" FORCE)
endif()

option(CONCLAVE_ASAN "Build with AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(CONCLAVE_TSAN "Build with ThreadSanitizer" OFF)
option(CONCLAVE_COVERAGE "Build with gcov instrumentation" OFF)
option(CONCLAVE_FUZZ "Instrument for long runs of libFuzzer (clang only)" OFF)
option(CONCLAVE_TIDY "Run clang-tidy while compiling" OFF)
option(CONCLAVE_WERROR "Treat warnings as errors" OFF)
option(CONCLAVE_TESTS "Build the tests" ON)

list(APPEND CMAKE_MODULE_PATH "${PROJECT_SOURCE_DIR}/cmake")
include(Libraries)
include(ConclaveTargets)
include(Precompiled)

add_subdirectory(src)
add_subdirectory(proto)
add_subdirectory(java)
if(CONCLAVE_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()

if(CONCLAVE_PRECOMPILE)
  conclave_precompile("${PROJECT_SOURCE_DIR}/src")
  if(CONCLAVE_TESTS)
    conclave_precompile("${PROJECT_SOURCE_DIR}/tests")
  endif()
endif()
