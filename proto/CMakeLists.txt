# Message code made by protoc-c in the build directory: proto/mesos/v1 (the Mesos v1 interface) and proto/conclave (ours).
# Included as "mesos/v1/scheduler.pb-c.h" and "conclave/log.pb-c.h" by whoever links conclave_proto.
find_program(PROTOC_C_EXECUTABLE protoc-c REQUIRED)

file(GLOB CONCLAVE_PROTOS CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}"
  "${CMAKE_CURRENT_SOURCE_DIR}/mesos/v1/*.proto" "${CMAKE_CURRENT_SOURCE_DIR}/conclave/*.proto")
list(TRANSFORM CONCLAVE_PROTOS PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/" OUTPUT_VARIABLE CONCLAVE_PROTO_FILES)

set(CONCLAVE_PROTO_CODE)
# Output that has not changed keeps its time, so that a change of one schema recompiles only the sources that use it.
set(staged "${CMAKE_CURRENT_BINARY_DIR}/staged")
file(MAKE_DIRECTORY "${staged}")
foreach(proto IN LISTS CONCLAVE_PROTOS)
  string(REGEX REPLACE "\\.proto$" ".pb-c" stem "${proto}")
  set(made "${CMAKE_CURRENT_BINARY_DIR}/${stem}")
  # Every file waits for every .proto: imports are few, and a stale header is worse than a second of work.
  add_custom_command(
    OUTPUT "${made}.c" "${made}.h"
    COMMAND "${PROTOC_C_EXECUTABLE}" "-I${CMAKE_CURRENT_SOURCE_DIR}" "--c_out=${staged}" "${proto}"
    COMMAND "${CMAKE_COMMAND}" -E copy_if_different "${staged}/${stem}.c" "${made}.c"
    COMMAND "${CMAKE_COMMAND}" -E copy_if_different "${staged}/${stem}.h" "${made}.h"
    DEPENDS ${CONCLAVE_PROTO_FILES}
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}"
    COMMENT "protoc-c ${proto}"
    VERBATIM)
  list(APPEND CONCLAVE_PROTO_CODE "${made}.c" "${made}.h")
endforeach()

add_library(conclave_proto STATIC ${CONCLAVE_PROTO_CODE})
target_include_directories(conclave_proto SYSTEM PUBLIC "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(conclave_proto PUBLIC PkgConfig::PROTOBUF_C PRIVATE conclave_options)
target_compile_options(conclave_proto PRIVATE -w) # made code is not ours to warn about
# Clients still send deprecated fields, so we read and write them; the mark itself stays in the descriptors.
target_compile_definitions(conclave_proto PUBLIC PROTOBUF_C__NO_DEPRECATED)
