# Two programs in one cluster: this one, and the one that knows the next feature level (another object for level.c).
add_executable(conclave_next ${PROJECT_SOURCE_DIR}/src/main.c ${PROJECT_SOURCE_DIR}/src/scheduler/state/level.c)
target_compile_definitions(conclave_next PRIVATE "CONCLAVE_LEVEL_MAX=(STATE_LEVEL_MAX + 1)")
target_link_libraries(conclave_next PRIVATE conclave_commands)
add_test(NAME levels COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/levels.py")
set_tests_properties(levels PROPERTIES LABELS integration TIMEOUT 120
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave_next>;CONCLAVE_OLD_BIN=$<TARGET_FILE:conclave>")
