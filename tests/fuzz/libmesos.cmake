foreach(name master_string messages replies)
  conclave_fuzzer(fuzz_libmesos_${name} SOURCES fuzz_libmesos_${name}.c LIBS conclave_mesos_client)
endforeach()
