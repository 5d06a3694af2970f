# What the operator API and the old addresses of masters and agents have in common.
conclave_library(conclave_operator SOURCES call.c domain.c files.c process.c routes.c
  LIBS conclave_wire conclave_net PkgConfig::UV)
