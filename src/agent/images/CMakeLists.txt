conclave_directory(conclave_agent_images LIBS conclave_agent_task conclave_agent_common conclave_wire conclave_net PkgConfig::UV PkgConfig::OPENSSL PkgConfig::LZ4)
