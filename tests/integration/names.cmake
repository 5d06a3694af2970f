# DNS at agents, asked by real resolvers in namespaces of the test's own.
add_test(NAME names COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/names.py")
set_tests_properties(names PROPERTIES LABELS integration TIMEOUT 240 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
