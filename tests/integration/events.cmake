# Events across killed masters, and history across snapshots.
add_test(NAME events COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/events.py")
set_tests_properties(events PROPERTIES LABELS integration TIMEOUT 240 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
