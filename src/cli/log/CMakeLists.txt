conclave_directory(conclave_cli_log LIBS conclave_cli_service conclave_scheduler)
set_source_files_properties(stat.c PROPERTIES SKIP_PRECOMPILE_HEADERS ON) # It has a struct stat of its own.
