conclave_directory(conclave_backup LIBS conclave_base conclave_wire PkgConfig::UV PkgConfig::OPENSSL PkgConfig::CURL)
