conclave_library(conclave_pattern SOURCES pattern.c LIBS conclave_base PkgConfig::TRE)

# These stand alone: the pure core links them without the other codecs.
conclave_library(conclave_resources
  SOURCES canonical.c canonical_message.c names.c nested_call.c networks.c rights.c resources.c resources_bytes.c resources_lists.c resources_need.c
          resources_put.c resources_text.c resources_use.c task_state.c
  LIBS conclave_base conclave_proto)
conclave_library(conclave_container_request SOURCES container_request.c container_values.c docker_parameters.c resources_task.c task_container.c uri.c
          task_labels.c
  LIBS conclave_base conclave_proto conclave_resources m)
conclave_library(conclave_wire
  SOURCES arena.c cluster_view.c health_check.c json_base64.c json_lex.c json_number.c json_parse.c json_print.c json_write.c message_field.c
          container_id.c executor_info.c legacy_json.c message_write.c
          prometheus.c protobuf.c recordio.c report.c resources_compose.c resources_mesos.c task_fields.c task_view.c
          volume_stream.c
  LIBS conclave_base conclave_container_request conclave_resources conclave_proto m)
