add_subdirectory(kernel)
add_subdirectory(firewall)
conclave_directory(conclave_agent_network
  LIBS conclave_network_firewall conclave_network_kernel conclave_agent_host conclave_agent_store conclave_overlay
    conclave_dns conclave_net PkgConfig::UV)
