# The preparer links this too, so it must not link conclave_wire.
conclave_directory(conclave_wire_secrets LIBS conclave_container_request)
