conclave_directory(conclave_body LIBS conclave_spec PkgConfig::YAML)
