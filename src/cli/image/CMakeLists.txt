conclave_directory(conclave_cli_image LIBS conclave_cli_client PkgConfig::OPENSSL PkgConfig::LZ4)
