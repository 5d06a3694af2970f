add_executable(call_load call_load.c call_random.c exchange.c log_follower.c ../unit/wire_random.c)
target_link_libraries(call_load PRIVATE conclave_scheduler)

# The short form of ./dev calls. The area asan runs it beside the unit tests.
add_test(NAME generated_calls COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/calls.py" $<TARGET_FILE:call_load> --short)
set_tests_properties(generated_calls PROPERTIES LABELS asan TIMEOUT 300 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
