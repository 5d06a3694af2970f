# The preparer links this too, so it must not use conclave_wire.
conclave_directory(conclave_network_kernel LIBS conclave_base)
