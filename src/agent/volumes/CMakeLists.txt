# The preparer links the first library too, so it must do without conclave_wire (../prepare/CMakeLists.txt).
conclave_library(conclave_volume_disk SOURCES locks.c place.c rules.c LIBS conclave_agent_files conclave_container_request
  conclave_resources)
conclave_library(conclave_agent_volumes SOURCES chores.c claims.c orders.c volumes.c
  LIBS conclave_volume_disk conclave_agent_store conclave_net PkgConfig::UV)
