# llhttp: a packaged library where pkg-config knows one, else the C sources that Debian ships in node-llhttp, compiled
# here in strict mode. Nothing of it is copied into this tree.
pkg_check_modules(LLHTTP QUIET IMPORTED_TARGET GLOBAL libllhttp)
if(LLHTTP_FOUND)
  conclave_link_statically(LLHTTP libllhttp.a)
  add_library(conclave_llhttp ALIAS PkgConfig::LLHTTP)
else()
  find_path(LLHTTP_SOURCE_DIR llhttp.c PATHS /usr/share/llhttp /usr/local/share/llhttp NO_DEFAULT_PATH REQUIRED
    DOC "Directory with llhttp.c, api.c and http.c (Debian package node-llhttp)")
  find_path(LLHTTP_INCLUDE_DIR llhttp.h PATHS /usr/share/include /usr/local/share/include PATH_SUFFIXES llhttp REQUIRED
    DOC "Directory with llhttp.h (Debian package node-llhttp)")
  add_library(conclave_llhttp STATIC
    ${LLHTTP_SOURCE_DIR}/llhttp.c ${LLHTTP_SOURCE_DIR}/api.c ${LLHTTP_SOURCE_DIR}/http.c)
  target_include_directories(conclave_llhttp SYSTEM PUBLIC ${LLHTTP_INCLUDE_DIR})
  target_compile_definitions(conclave_llhttp PUBLIC LLHTTP_STRICT_MODE=1)
  target_compile_options(conclave_llhttp PRIVATE -w -fPIC)
endif()

conclave_library(conclave_net
  SOURCES address.c detected_address.c master_probe.c host_file.c http_accept.c http_answer.c http_client.c http_conn.c http_guard.c http_overlap.c http_reply.c http_request.c http_response.c http_scan.c http_share.c http_upload.c http_internal.c http_server.c join_token.c link.c link_bytes.c link_channel.c link_frame.c link_lane.c link_server.c net.c net_stream.c own_address.c probe.c read_set.c tls.c tls_authority.c tls_cert.c tls_clock.c tls_conn.c tls_identity.c
    tls_ticket.c credential.c handshake_gate.c sha256.c x25519.c zookeeper/zookeeper_conn.c zookeeper/zookeeper_server.c zookeeper/zookeeper_url.c
  LIBS conclave_base conclave_llhttp PkgConfig::UV PkgConfig::OPENSSL)

add_subdirectory(api)
add_subdirectory(operator)
