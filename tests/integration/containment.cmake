# What a task may do to its host, in namespaces of the test's own.
add_test(NAME containment COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/containment.py")
set_tests_properties(containment PROPERTIES LABELS integration TIMEOUT 120
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
conclave_pytest(test_inner_groups test_inner_groups.py 300)
