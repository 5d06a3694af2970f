# The rules of the Mesos wire and their cases. Debian's Python has the protobuf library.
add_test(NAME conformance COMMAND /usr/bin/python3 "${PROJECT_SOURCE_DIR}/tests/conformance/run.py")
add_test(NAME conformance_table COMMAND /usr/bin/python3 "${PROJECT_SOURCE_DIR}/tests/conformance/run.py" --table)
set_tests_properties(conformance conformance_table PROPERTIES LABELS integration TIMEOUT 600
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
