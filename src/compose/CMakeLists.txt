conclave_directory(conclave_compose LIBS conclave_services PkgConfig::YAML)
