# The operator's tools: log, state, history, back-up, recovery.
add_test(NAME cli_log COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/cli_log.py")
set_tests_properties(cli_log PROPERTIES LABELS integration TIMEOUT 240 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
# Mistakes of operators, and the answers to them.
add_test(NAME operator COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/operator_mistakes.py")
set_tests_properties(operator PROPERTIES LABELS integration TIMEOUT 120 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
# What people type first, word by word.
add_test(NAME first_words COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/first_words.py")
set_tests_properties(first_words PROPERTIES LABELS integration TIMEOUT 180 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
# Habits from other tools, slips of the pen and awkward tasks.
add_test(NAME stumbles COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/stumbles.py")
set_tests_properties(stumbles PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
# A first day with services and jobs, on the cluster of conclave dev.
add_test(NAME service_journey COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/service_journey.py")
set_tests_properties(service_journey PROPERTIES LABELS "integration;timed" TIMEOUT 400 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
# conclave log tail -f, with masters that die, fall behind or are cut off.
add_test(NAME log_tail COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/log_tail.py")
set_tests_properties(log_tail PROPERTIES LABELS integration TIMEOUT 120 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
# What cmake --install leaves: completion in bash and zsh, and man pages.
add_test(NAME installed COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/installed.py" "${PROJECT_BINARY_DIR}")
set_tests_properties(installed PROPERTIES LABELS integration TIMEOUT 600 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
conclave_pytest(test_log_sentences test_log_sentences.py 600)
conclave_pytest(test_who_changed test_who_changed.py 300)
conclave_pytest(test_slow_failover_note test_slow_failover_note.py 300)
conclave_pytest(test_replicated_commands test_replicated_commands.py 300)
conclave_pytest(test_sizes test_sizes.py 600)
