# Java schedulers on libmesos.so, with the oldest and the newest jar of Mesos.
foreach(jar 1.4.3-shaded 1.11.0)
  add_test(NAME libmesos-${jar} COMMAND python3 "${PROJECT_SOURCE_DIR}/tests/java/libmesos.py" mesos-${jar})
  set_tests_properties(libmesos-${jar} PROPERTIES LABELS integration TIMEOUT 600
    ENVIRONMENT "CONCLAVE_BIN=$<TARGET_FILE:conclave>;MESOS_NATIVE_JAVA_LIBRARY=;PYTHONDONTWRITEBYTECODE=1")
endforeach()

# The cluster manager for Spark 4.
conclave_pytest(test_spark_plugin test_spark_plugin.py 900)
