# What strangers, slips of the hand and bad disks do to a cluster of real processes; and what its operator sees of it.
foreach(name hostile offers damage under_way tls unread descriptors browser put_back identity agent_start directory_gone
             nobody_else odd_values watch)
  add_test(NAME ${name} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT 120 ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
endforeach()
# These claim that the leader stays, at the usual election timeout.
set_tests_properties(hostile tls descriptors PROPERTIES LABELS "integration;timed")

# Large requests of a user with few rights.
conclave_pytest(large_inputs test_large_inputs.py 300)

# Masters in control groups with little memory; needs root.
add_test(NAME memory COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/memory.py")
set_tests_properties(memory PROPERTIES LABELS integration TIMEOUT 180 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")

# Masters on small file systems of their own; needs root.
add_test(NAME disk_full COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/disk_full.py")
add_test(NAME agent_disk COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/agent_disk.py")
add_test(NAME agent_room COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/agent_room.py")
add_test(NAME restore COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/restore.py")
set_tests_properties(agent_disk agent_room restore PROPERTIES LABELS integration TIMEOUT 120 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
set_tests_properties(disk_full PROPERTIES LABELS "integration;timed" TIMEOUT 120 SKIP_RETURN_CODE 77
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>")
