# Programs that start processes or threads, for the builds with sanitizers. tools/dev/lanes.py runs them. Every
# build lists them, so that tests can be selected before one with a sanitizer is made.

# conclave_sanitized(AREAS NAME COMMAND...): a program that also fails if a sanitizer reports in any process below it.
function(conclave_sanitized areas name)
  add_test(NAME sanitized_${name} COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/no_reports.py" ${ARGN})
  set_tests_properties(sanitized_${name} PROPERTIES LABELS "${areas}" TIMEOUT 600
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/lib")
endfunction()

conclave_sanitized("asan-clusters;tsan" busy_cluster
  /usr/bin/python3 -B -m pytest -v -rA -p no:cacheprovider "${CMAKE_CURRENT_SOURCE_DIR}/test_busy_cluster.py")

# These use the same directories as in the area integration, so ./dev test runs the two areas one after the other.
foreach(name page_api offers services_api)
  conclave_sanitized(asan-clusters ${name} python3 -B "${PROJECT_SOURCE_DIR}/tests/integration/${name}.py")
endforeach()

set(with_threads test_disk_file test_reader)
foreach(name IN LISTS with_threads)
  conclave_sanitized(tsan ${name} $<TARGET_FILE:${name}>)
endforeach()
add_custom_target(tsan_targets COMMENT "every program of the area tsan")
add_dependencies(tsan_targets conclave ${with_threads})
