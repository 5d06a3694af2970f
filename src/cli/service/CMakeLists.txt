conclave_directory(conclave_cli_service LIBS conclave_wire_secrets conclave_cli_output conclave_cli_image conclave_compose conclave_marathon conclave_proxy
  conclave_core)
target_sources(conclave_cli_service PRIVATE points/client.c points/protection.c points/trash_notes.c)
target_sources(conclave_cli_service PRIVATE notes/down_notes.c notes/note_filter.c notes/path_notes.c notes/plain_notes.c
  notes/plan_notes.c notes/volume_notes.c)
