# Who gets in, and who stays out.
foreach(name principals matrix hostile browser)
  add_test(NAME access_${name} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  set_tests_properties(access_${name} PROPERTIES LABELS integration TIMEOUT 480 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
endforeach()

conclave_pytest(test_contexts test_contexts.py 300)
conclave_pytest(test_logs_permission test_logs_permission.py 300)
conclave_pytest(test_authority test_authority.py 300)
conclave_pytest(test_job_identity test_job_identity.py 600)
conclave_pytest(test_any_master test_any_master.py 600)

add_test(NAME every_command COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/every_command.py")
set_tests_properties(every_command PROPERTIES LABELS integration TIMEOUT 900 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
