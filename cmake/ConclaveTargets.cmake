# The ways in which this project makes a target. Every flag hangs on a target; nothing is set globally.
include(GNUInstallDirs)
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

add_library(conclave_options INTERFACE)
target_compile_features(conclave_options INTERFACE c_std_11)
target_compile_definitions(conclave_options INTERFACE _GNU_SOURCE CONCLAVE_VERSION="${PROJECT_VERSION}")
target_include_directories(conclave_options INTERFACE "${PROJECT_SOURCE_DIR}/src")
target_compile_options(conclave_options INTERFACE
  -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith -Wvla -Wformat=2
  -Wconversion -Wno-sign-conversion -fno-common -fstack-protector-strong
  -fno-strict-aliasing # intrusive lists (base/queue.h): GCC 12 made an endless loop of one at -O2
  $<$<BOOL:${CONCLAVE_WERROR}>:-Werror>)
if(CONCLAVE_ASAN)
  # With sanitizers, -O2 -g takes twice as long to compile. Their reports need only line numbers. gold links twice as fast.
  target_compile_options(conclave_options INTERFACE -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer -O1 -g1)
  target_link_options(conclave_options INTERFACE -fsanitize=address,undefined $<$<C_COMPILER_ID:GNU>:-fuse-ld=gold>)
elseif(CONCLAVE_TSAN)
  target_compile_options(conclave_options INTERFACE -fsanitize=thread -g)
  target_link_options(conclave_options INTERFACE -fsanitize=thread)
elseif(CMAKE_BUILD_TYPE STREQUAL "Release" OR CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
  target_compile_options(conclave_options INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 -fcf-protection -fPIE)
  target_link_options(conclave_options INTERFACE $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie>
    -Wl,-z,relro,-z,now -Wl,-z,noexecstack)
endif()
if(CONCLAVE_FUZZ)
  target_compile_options(conclave_options INTERFACE -fsanitize=fuzzer-no-link)
  target_link_options(conclave_options INTERFACE -fsanitize=fuzzer-no-link)
endif()
if(CONCLAVE_COVERAGE)
  target_compile_options(conclave_options INTERFACE --coverage)
  target_link_options(conclave_options INTERFACE --coverage)
endif()

# conclave_library(NAME SOURCES ... LIBS ...): a static library of ours.
function(conclave_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;LIBS" ${ARGN})
  add_library(${name} STATIC ${ARG_SOURCES})
  target_link_libraries(${name} PUBLIC conclave_options ${ARG_LIBS})
  if(CONCLAVE_TIDY)
    set_target_properties(${name} PROPERTIES C_CLANG_TIDY "clang-tidy;--quiet")
  endif()
endfunction()

# conclave_directory(NAME [EXCEPT FILE...] LIBS ...): the library of all sources in the current directory.
function(conclave_directory name)
  cmake_parse_arguments(ARG "" "" "EXCEPT;LIBS" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" "${CMAKE_CURRENT_SOURCE_DIR}/*.c")
  list(REMOVE_ITEM sources ${ARG_EXCEPT})
  conclave_library(${name} SOURCES ${sources} LIBS ${ARG_LIBS})
endfunction()

# conclave_test(NAME SOURCES ... LIBS ... LABEL unit|sim|integration): one cmocka program, one ctest test.
function(conclave_test name)
  cmake_parse_arguments(ARG "" "LABEL;TIMEOUT" "SOURCES;LIBS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_LIBS} PkgConfig::CMOCKA)
  add_test(NAME ${name} COMMAND ${name})
  if(NOT ARG_LABEL)
    set(ARG_LABEL unit)
  endif()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 120)
  endif()
  if(CONCLAVE_ASAN) # The limit only ends a test that hangs, and sanitizers make programs about three times as slow.
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 3")
  endif()
  set_tests_properties(${name} PROPERTIES LABELS ${ARG_LABEL} TIMEOUT ${ARG_TIMEOUT})
endfunction()

add_custom_target(fuzz_targets COMMENT "every libFuzzer program")

# conclave_fuzzer(NAME SOURCES ... LIBS ...): one fuzz target; its seeds are the files of tests/fuzz/corpus/NAME. With
# CONCLAVE_FUZZ a libFuzzer program; otherwise a unit test that feeds it every seed once, so that no target rots and an
# input that once broke something never does again.
function(conclave_fuzzer name)
  cmake_parse_arguments(ARG "" "" "SOURCES;LIBS" ${ARGN})
  if(CONCLAVE_FUZZ)
    add_executable(${name} ${ARG_SOURCES})
    target_compile_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzz_targets ${name})
  else()
    add_executable(${name} ${ARG_SOURCES} "${PROJECT_SOURCE_DIR}/tests/fuzz/replay.c")
    add_test(NAME ${name} COMMAND ${name} "${PROJECT_SOURCE_DIR}/tests/fuzz/corpus/${name}")
    set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 60)
  endif()
  target_link_libraries(${name} PRIVATE ${ARG_LIBS} conclave_options)
endfunction()

pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(RAFT REQUIRED IMPORTED_TARGET raft)
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl>=3.0)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl)
if(CONCLAVE_TESTS)
  pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
endif()
