# The ZooKeeper port of masters. Debian's Python has the client, kazoo.
add_test(NAME zookeeper COMMAND /usr/bin/python3 "${CMAKE_CURRENT_SOURCE_DIR}/zookeeper_port.py")
set_tests_properties(zookeeper PROPERTIES LABELS integration TIMEOUT 240
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
