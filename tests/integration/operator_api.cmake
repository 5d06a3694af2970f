# The operator API under load, faults and its bounds, and --webui-dir. tests/conformance has its calls one by one.
add_test(NAME operator_api COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/operator_api.py")
set_tests_properties(operator_api PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
