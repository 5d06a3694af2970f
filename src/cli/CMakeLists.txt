# One library from every source of this directory and those in it.
file(GLOB CONCLAVE_CLI_SOURCES CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" "${CMAKE_CURRENT_SOURCE_DIR}/*.c"
  "${CMAKE_CURRENT_SOURCE_DIR}/convert/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/volume/*.c")
conclave_library(conclave_cli
  SOURCES ${CONCLAVE_CLI_SOURCES}
  LIBS conclave_base conclave_proto conclave_wire conclave_net conclave_consensus conclave_scheduler conclave_agent PkgConfig::CURL)
