# The preparer and the fetcher are programs of their own, carried inside the binary. So only tasks that need
# libarchive load it. They do not link conclave_wire.
conclave_library(conclave_prepare_common SOURCES attempts.c cache.c job.c paths.c tool.c
  LIBS conclave_agent_common conclave_container_request PkgConfig::MD)

add_executable(conclave_fetcher fetcher.c budget.c damage.c download.c extract.c layer_apply.c layer_unpack.c)
target_link_libraries(conclave_fetcher PRIVATE conclave_prepare_common PkgConfig::ARCHIVE PkgConfig::CURL PkgConfig::OPENSSL)
if(CONCLAVE_ASAN OR CONCLAVE_TSAN)
  target_compile_definitions(conclave_fetcher PRIVATE CONCLAVE_SANITIZED)
endif()

add_executable(conclave_preparer preparer.c apparmor.c bundle.c cni.c etc_files.c image_store.c image_defaults.c named_volume.c oci_process.c
  fetcher_program.c gpu_files.c host_mounts.c image_blobs.c image_credentials.c image_disk.c image_layers.c image_manifest.c image_pull.c image_pushed.c image_registry.c
  image_space.c image_stack.c link_local.c mount_guard.c relay_request.c root_view.c seccomp.c secret_files.c shipped_files.c stack_network.c start_check.c storage.c storage_fill.c subpaths.c sysctl.c
  volume_origin.c volumes.c)
target_link_libraries(conclave_preparer PRIVATE conclave_prepare_common conclave_volume_disk conclave_network_kernel
  conclave_wire_secrets PkgConfig::JANSSON)
add_dependencies(conclave_preparer conclave_fetcher)
set_source_files_properties(fetcher_program.c PROPERTIES
  COMPILE_DEFINITIONS "FETCHER_PATH=\"${CMAKE_CURRENT_BINARY_DIR}/conclave_fetcher\""
  OBJECT_DEPENDS "${CMAKE_CURRENT_BINARY_DIR}/conclave_fetcher")

foreach(program conclave_fetcher conclave_preparer)
  target_link_options(${program} PRIVATE -s -Wl,--as-needed)
endforeach()
