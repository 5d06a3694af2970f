# The guard of releases: what they stored and what they offered (docs/TESTING.md, "Releases").
file(ARCHIVE_EXTRACT INPUT "${CMAKE_CURRENT_SOURCE_DIR}/kept/e321a4b-random-log.tar.xz" DESTINATION "${CMAKE_CURRENT_BINARY_DIR}")
conclave_test(test_random_log SOURCES test_random_log.c LIBS conclave_state_world)
target_compile_definitions(test_random_log PRIVATE KEPT_DIR="${CMAKE_CURRENT_BINARY_DIR}")

foreach(name IN ITEMS surface stored_files)
  add_test(NAME releases_${name} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  set_tests_properties(releases_${name} PROPERTIES LABELS integration TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
endforeach()

add_test(NAME releases_convert COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/5b80e55/kept_files.py")
set_tests_properties(releases_convert PROPERTIES LABELS integration TIMEOUT 600
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")

# These are timed: no request may fail, and conclave ps waits only 2 s for a leader.
foreach(order IN ITEMS masters_first mixed)
  add_test(NAME releases_rolling_${order} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/rolling.py" ${order})
  set_tests_properties(releases_rolling_${order} PROPERTIES LABELS "integration;timed" TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
endforeach()
