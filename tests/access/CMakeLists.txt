# Who gets in, and who stays out.
foreach(name principals matrix hostile browser)
  add_test(NAME access_${name} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  set_tests_properties(access_${name} PROPERTIES LABELS integration TIMEOUT 480 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
endforeach()
