conclave_library(conclave_dns SOURCES cache.c channel.c dns.c domain.c forwarder.c listener.c masters_name.c message.c
  resolv_conf.c LIBS conclave_wire conclave_net PkgConfig::UV)
