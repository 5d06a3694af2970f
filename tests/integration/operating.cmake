# The operator's pages, typed on hosts with a real systemd; needs root, and the first time half a minute and a Debian mirror.
add_test(NAME operating COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/operating.py")
set_tests_properties(operating PROPERTIES LABELS integration TIMEOUT 900 SKIP_RETURN_CODE 77 ENVIRONMENT
  "CONCLAVE_BIN=$<TARGET_FILE:conclave>;CONCLAVE_NEXT_BIN=$<TARGET_FILE:conclave_next>;PYTHONDONTWRITEBYTECODE=1")

# The package, init and join on such hosts; and what is behind them, on plain processes.
foreach(name setting_up joining host_changes docker_and_ipv6 drill_guide)
  add_test(NAME ${name} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT
    "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
endforeach()

# Their masters run as the package starts them, with the default election timeout.
set_tests_properties(operating setting_up drill_guide PROPERTIES LABELS "integration;timed")

# One roll and one upgrade on two such hosts. `./dev containers upkeep` runs all steps.
add_test(NAME upkeep COMMAND /usr/bin/python3 -B "${PROJECT_SOURCE_DIR}/tests/containers/upkeep.py" --short)
set_tests_properties(upkeep PROPERTIES LABELS integration TIMEOUT 900 SKIP_RETURN_CODE 77 ENVIRONMENT
  "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
