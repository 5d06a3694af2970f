conclave_fuzzer(fuzz_cp SOURCES fuzz_cp.c LIBS conclave_copier_core)
conclave_fuzzer(fuzz_listing SOURCES fuzz_listing.c "${PROJECT_SOURCE_DIR}/src/cli/compose/listing.c"
  LIBS conclave_cli_term)
