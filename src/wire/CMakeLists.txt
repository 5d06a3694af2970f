conclave_library(conclave_pattern SOURCES pattern.c LIBS conclave_base PkgConfig::TRE)

# These stand alone: the pure core links them without the other codecs.
conclave_library(conclave_resources
  SOURCES apps/names.c canonical.c canonical_message.c names.c nested_call.c networks.c rights.c resources/sets.c resources/bytes.c resources/lists.c resources/need.c
          resources/ports.c resources/put.c resources/text.c resources/use.c resources/terms.c resources/reserved.c
          resources/conversion.c resources/system_paths.c task_state.c
  LIBS conclave_base conclave_proto)
conclave_library(conclave_container_request SOURCES container_request.c container_values.c docker_parameters.c resources/task.c task_container.c uri.c
          replica.c task_labels.c pushed_image.c
  LIBS conclave_base conclave_proto conclave_resources m)
file(GLOB health_sources CONFIGURE_DEPENDS health/*.c)
conclave_library(conclave_wire
  SOURCES ${health_sources}
          arena.c failover.c health_check.c json/base64.c json/lex.c json/number.c json/parse.c json/print.c json/write.c message_field.c
          container_id.c executor_info.c legacy_json.c builder/message_builder.c message_write.c
          prometheus.c protobuf.c recordio.c order.c report.c resources/compose.c resources/mesos.c task_fields.c task_view.c
          resources/mesos_terms.c resources/mounts.c resources/operation.c volume_stream.c
  LIBS conclave_base conclave_container_request conclave_resources conclave_proto m)

add_subdirectory(host_step)
add_subdirectory(overlay)
add_subdirectory(secrets)
