include("${PROJECT_SOURCE_DIR}/cmake/RootLabel.cmake")

# Which planted bugs there are, and which corrections of the guard are off.
add_library(conclave_switches STATIC mutants/switches.c)
target_compile_definitions(conclave_switches PUBLIC CONCLAVE_TEST_SWITCHES)
target_link_libraries(conclave_switches PUBLIC conclave_options PkgConfig::RAFT)

# conclave_plant(NAME FILE LIBS ...): planted bugs. In a program that is linked with NAME, each function __wrap_SYMBOL of
# the file stands before SYMBOL.
function(conclave_plant name file)
  add_library(${name} INTERFACE)
  target_sources(${name} INTERFACE "${CMAKE_CURRENT_SOURCE_DIR}/${file}")
  target_link_libraries(${name} INTERFACE conclave_switches ${ARGN})
  file(STRINGS ${file} declarations REGEX "^[a-z].*__real_[a-z_]+\\(")
  foreach(line IN LISTS declarations)
    string(REGEX REPLACE ".*__real_([a-z_]+)\\(.*" "\\1" symbol "${line}")
    target_link_options(${name} INTERFACE "LINKER:--wrap=${symbol}")
  endforeach()
endfunction()
conclave_plant(conclave_mutants mutants/consensus.c)
conclave_plant(conclave_replica_mutants mutants/replica.c conclave_mutants)
conclave_plant(conclave_state_mutants mutants/state.c)

# conclave_pytest(NAME FILE TIMEOUT): a file of pytest as an integration program. It can import the modules of tests/lib.
function(conclave_pytest name file timeout)
  add_test(NAME ${name} COMMAND /usr/bin/python3 -B -m pytest -v -rA -p no:cacheprovider "${CMAKE_CURRENT_SOURCE_DIR}/${file}")
  set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT ${timeout}
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/lib")
endfunction()

# Builds with sanitizers make these programs only when they are named, because no area runs them there.
if(CONCLAVE_ASAN OR CONCLAVE_TSAN)
  set(on_demand EXCLUDE_FROM_ALL)
endif()

add_subdirectory(unit)
add_subdirectory(sim)
add_subdirectory(integration ${on_demand})
add_subdirectory(access)
add_subdirectory(manual)
add_subdirectory(releases)
add_subdirectory(platforms)
add_subdirectory(campaigns)
add_subdirectory(calls)
add_subdirectory(sanitized)
add_subdirectory(fuzz)
add_subdirectory(bench ${on_demand})
add_subdirectory(scale ${on_demand})
add_subdirectory(mutants ${on_demand})
