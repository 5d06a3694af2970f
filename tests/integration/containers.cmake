# Images, the fetcher, networks, volumes and limits. Each test runs in namespaces of its own.
foreach(name fetcher image_tasks image_services networks host_rights)
  add_test(NAME ${name} COMMAND python3 "${PROJECT_SOURCE_DIR}/tests/containers/${name}.py")
  set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;PYTHONDONTWRITEBYTECODE=1")
endforeach()
