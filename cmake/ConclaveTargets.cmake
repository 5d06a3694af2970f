# The ways in which this project makes a target. Every flag hangs on a target; nothing is set globally.
include(GNUInstallDirs)

if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  set(branch_protection -fcf-protection)
else()
  # Masters on different processors must decide alike, so the others compute as amd64 does: char is signed, and a
  # product is rounded before it is added.
  set(CONCLAVE_LIKE_AMD64 -fsigned-char -ffp-contract=off)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
    set(branch_protection -mbranch-protection=standard)
  endif()
endif()

add_library(conclave_options INTERFACE)
target_compile_features(conclave_options INTERFACE c_std_23)
target_compile_definitions(conclave_options INTERFACE _GNU_SOURCE CONCLAVE_VERSION="${PROJECT_VERSION}")
target_include_directories(conclave_options INTERFACE "${PROJECT_SOURCE_DIR}/src")
target_compile_options(conclave_options INTERFACE
  -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith -Wvla -Wformat=2
  -Wconversion -Wno-sign-conversion -fno-common -fstack-protector-strong ${CONCLAVE_LIKE_AMD64}
  -fno-strict-aliasing # intrusive lists (base/queue.h): GCC 12 made an endless loop of one at -O2
  $<$<BOOL:${CONCLAVE_WERROR}>:-Werror>)
if(CONCLAVE_ASAN OR CONCLAVE_TSAN)
  # Optimising sanitized code doubles the time to compile it, so only the targets in which tests spend their time are
  # optimised. Reports need only line numbers, and both linkers are at least twice as fast as the usual one.
  set(CONCLAVE_BUSY_TARGETS conclave_base conclave_resources conclave_wire conclave_core conclave_command_make
    conclave_state_world test_state_record)
  list(JOIN CONCLAVE_BUSY_TARGETS "$<SEMICOLON>" busy)
  set(is_busy "$<AND:$<BOOL:${CONCLAVE_ASAN}>,$<IN_LIST:$<TARGET_PROPERTY:NAME>,${busy}>>")
  target_compile_options(conclave_options INTERFACE -g1 -fno-omit-frame-pointer
    "$<IF:$<OR:$<BOOL:${CONCLAVE_FUZZ}>,${is_busy}>,-O1,-O0>")
  target_link_options(conclave_options INTERFACE -fuse-ld=$<IF:$<C_COMPILER_ID:Clang>,lld,gold>)
endif()
if(CONCLAVE_ASAN)
  target_compile_options(conclave_options INTERFACE -fsanitize=address,undefined -fno-sanitize-recover=all)
  target_link_options(conclave_options INTERFACE -fsanitize=address,undefined)
elseif(CONCLAVE_TSAN)
  target_compile_options(conclave_options INTERFACE -fsanitize=thread)
  target_link_options(conclave_options INTERFACE -fsanitize=thread)
elseif(CMAKE_BUILD_TYPE STREQUAL "Release" OR CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
  target_compile_options(conclave_options INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 ${branch_protection} -fPIE)
  target_link_options(conclave_options INTERFACE $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie>
    -Wl,-z,relro,-z,now -Wl,-z,noexecstack)
endif()
if(CONCLAVE_FUZZ)
  target_compile_options(conclave_options INTERFACE -fsanitize=fuzzer-no-link)
  target_link_options(conclave_options INTERFACE -fsanitize=fuzzer-no-link)
  set(CONCLAVE_LIBFUZZER ON)
elseif(CONCLAVE_ASAN AND CMAKE_C_COMPILER_ID STREQUAL "Clang")
  # Counters of edges are enough to guide libFuzzer and cost other programs little, so one build serves both. CONCLAVE_FUZZ
  # also traces every comparison, which finds magic numbers sooner and makes each input several times as slow.
  target_compile_options(conclave_options INTERFACE -fsanitize-coverage=inline-8bit-counters,pc-table)
  set(CONCLAVE_LIBFUZZER ON)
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

add_custom_target(unit_targets COMMENT "the programs of all unit tests")

# conclave_test(NAME SOURCES ... LIBS ... LABEL unit|sim|integration): one cmocka program, one ctest test.
function(conclave_test name)
  cmake_parse_arguments(ARG "" "LABEL;TIMEOUT" "SOURCES;LIBS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_LIBS} PkgConfig::CMOCKA)
  add_test(NAME ${name} COMMAND ${name})
  if(NOT ARG_LABEL)
    set(ARG_LABEL unit)
  endif()
  if(ARG_LABEL STREQUAL unit)
    add_dependencies(unit_targets ${name})
  endif()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 120)
  endif()
  if(CONCLAVE_ASAN OR CONCLAVE_TSAN) # The limit only ends a test that hangs, and sanitizers make programs about three times as slow.
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 3")
  endif()
  if(CMAKE_CROSSCOMPILING) # An emulator makes them about ten times as slow.
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 10")
  endif()
  # ctest starts the programs of the highest cost first, so that no long one runs alone at the end.
  set_tests_properties(${name} PROPERTIES LABELS ${ARG_LABEL} TIMEOUT ${ARG_TIMEOUT} COST ${ARG_TIMEOUT})
endfunction()

add_custom_target(fuzz_targets COMMENT "every fuzz target")
add_dependencies(unit_targets fuzz_targets)

# conclave_fuzzer(NAME SOURCES ... LIBS ...): one fuzz target; its seeds are the files of tests/fuzz/corpus/NAME. Where the
# code is instrumented for it, it is a libFuzzer program. Every build has a unit test that feeds it each seed once, so that
# no target rots and an input that once broke something never does again.
function(conclave_fuzzer name)
  cmake_parse_arguments(ARG "" "" "SOURCES;LIBS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  add_dependencies(fuzz_targets ${name})
  target_link_libraries(${name} PRIVATE ${ARG_LIBS} conclave_options)
  set(seeds "${PROJECT_SOURCE_DIR}/tests/fuzz/corpus/${name}")
  if(CONCLAVE_LIBFUZZER)
    file(GLOB seeds CONFIGURE_DEPENDS "${seeds}") # libFuzzer refuses a directory that is missing
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_test(NAME ${name} COMMAND ${name} -runs=0 ${seeds})
  else()
    target_link_libraries(${name} PRIVATE conclave_fuzz_replay)
    add_test(NAME ${name} COMMAND ${name} "${seeds}")
  endif()
  set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 120)
endfunction()
