# Images, the fetcher, networks, volumes and limits. Each test runs in namespaces of its own.
set(flags_of_crash_matrix --tenth)
foreach(name fetcher image_tasks image_services networks host_rights limits crash_matrix executors task_groups look_inside volume_homes
  volume_files)
  add_test(NAME ${name} COMMAND python3 "${PROJECT_SOURCE_DIR}/tests/containers/${name}.py" ${flags_of_${name}})
  set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
endforeach()

# These enter their namespaces, and then run pytest.
foreach(name test_as_docker test_gpus)
  add_test(NAME ${name} COMMAND /usr/bin/python3 -B "${PROJECT_SOURCE_DIR}/tests/containers/${name}.py")
  set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
endforeach()
