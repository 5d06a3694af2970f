# The HTTP API of three masters with agents, request by request.
add_test(NAME test_api COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/api.py")
set_tests_properties(test_api PROPERTIES LABELS integration TIMEOUT 180 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")

# Services and jobs over HTTP.
add_test(NAME services_api COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/services_api.py")
set_tests_properties(services_api PROPERTIES LABELS integration TIMEOUT 240
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")

# What the web page asks of any master.
add_test(NAME page_api COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/page_api.py")
set_tests_properties(page_api PROPERTIES LABELS integration TIMEOUT 180
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")

# Many clients that read the whole state at once.
add_test(NAME long_reads COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/long_reads.py" $<TARGET_FILE:register_load>)
set_tests_properties(long_reads PROPERTIES LABELS integration TIMEOUT 180 RUN_SERIAL ON
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
