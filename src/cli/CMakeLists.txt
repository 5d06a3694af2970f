# One library from every source of this directory and those in it.
file(GLOB_RECURSE CONCLAVE_CLI_SOURCES CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" "${CMAKE_CURRENT_SOURCE_DIR}/*.c")
conclave_library(conclave_cli
  SOURCES ${CONCLAVE_CLI_SOURCES}
  LIBS conclave_base conclave_proto conclave_wire conclave_net conclave_consensus conclave_scheduler conclave_agent PkgConfig::CURL)
