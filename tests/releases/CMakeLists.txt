# The guard of releases: what they stored and what they offered (docs/internals/TESTING.md, "Releases").
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS releases.tsv candidate.tsv)
set(commits "")
set(initialisers "")
foreach(table IN ITEMS releases candidate)
  string(COMPARE EQUAL ${table} candidate is_candidate)
  file(STRINGS ${table}.tsv rows REGEX "^[0-9a-f]")
  foreach(row IN LISTS rows)
    string(REPLACE "\t" ";" cells "${row}")
    list(POP_FRONT cells commit version level commands snapshots)
    set(log "${CMAKE_CURRENT_SOURCE_DIR}/kept/${commit}-random-log.tar.xz")
    if(is_candidate)
      if(NOT EXISTS "${log}") # Its generator has to be built first.
        continue()
      endif()
      set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${log}")
    else()
      list(APPEND commits ${commit})
    endif()
    string(APPEND initialisers "{\"${commit}\",${level},${commands},${snapshots},${is_candidate}},")
    file(ARCHIVE_EXTRACT INPUT "${log}" DESTINATION "${CMAKE_CURRENT_BINARY_DIR}")
  endforeach()
endforeach()

conclave_test(test_random_log SOURCES test_random_log.c LIBS conclave_state_world)
target_compile_definitions(test_random_log PRIVATE KEPT_DIR="${CMAKE_CURRENT_BINARY_DIR}" "RELEASES=${initialisers}")

conclave_test(test_stored_agent_files SOURCES test_stored_agent_files.c LIBS conclave_agent_drills conclave_agent_volumes)

# For keep_random_log.sh. A release has this file too, so the name differs from that of the target that the script adds.
add_executable(random_log_candidate EXCLUDE_FROM_ALL random_log_make.c)
target_link_libraries(random_log_candidate PRIVATE conclave_command_make)

foreach(name IN ITEMS surface stored_files)
  add_test(NAME releases_${name} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  set_tests_properties(releases_${name} PROPERTIES LABELS integration TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
endforeach()

add_test(NAME releases_convert COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/5b80e55/kept_files.py")
set_tests_properties(releases_convert PROPERTIES LABELS integration TIMEOUT 600
  ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")

# These are timed: a request may fail only while a master stops.
foreach(commit IN LISTS commits)
  foreach(order IN ITEMS masters_first mixed)
    add_test(NAME releases_rolling_${commit}_${order} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/rolling.py" ${commit} ${order})
    set_tests_properties(releases_rolling_${commit}_${order} PROPERTIES LABELS "integration;timed" TIMEOUT 600 SKIP_RETURN_CODE 77
      ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
  endforeach()
endforeach()

conclave_pytest(releases_stored_faults stored_faults.py 600)
conclave_pytest(releases_stored_masters stored_masters.py 600)
conclave_pytest(releases_meanings meanings.py 600)
conclave_pytest(releases_upgraded_stacks upgraded_stacks.py 600)
conclave_pytest(releases_mixed_clients mixed_clients.py 600)

# These need feature level 3.
list(SUBLIST commits 2 -1 recent_commits)
foreach(name IN ITEMS mixed_cli rolling_encrypted)
  foreach(commit IN LISTS recent_commits)
    conclave_pytest(releases_${name}_${commit} ${name}.py 600)
    set_property(TEST releases_${name}_${commit} APPEND PROPERTY ENVIRONMENT CONCLAVE_TEST_RELEASE=${commit})
  endforeach()
endforeach()

foreach(commit IN ITEMS 5b80e55 ${commits})
  add_test(NAME releases_manual_${commit} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/manual_lines.py" ${commit})
  set_tests_properties(releases_manual_${commit} PROPERTIES LABELS integration TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
endforeach()
