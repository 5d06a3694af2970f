# An agent as a service; needs root, and the first time half a minute and a Debian mirror for the root of its hosts.
add_test(NAME service_restart COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/service_restart.py")
set_tests_properties(service_restart PROPERTIES LABELS integration TIMEOUT 300 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
# Services while something else is wrong, and files that go in and out of the cluster.
conclave_pytest(test_bad_days_of_services test_bad_days_of_services.py 600)
