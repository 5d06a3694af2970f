conclave_directory(conclave_marathon LIBS conclave_body PkgConfig::JANSSON)
