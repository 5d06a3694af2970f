# A room is a directory; every source in it belongs to the room.
file(GLOB CONCLAVE_CORE_SOURCES CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}"
     "${CMAKE_CURRENT_SOURCE_DIR}/state/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/pool/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/apply/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/planner/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/networks/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/queue/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/state/*/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/apply/*/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/planner/*/*.c")
file(GLOB CONCLAVE_SCHEDULER_SOURCES CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}"
     "${CMAKE_CURRENT_SOURCE_DIR}/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/node/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/agents/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/frameworks/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/offers/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/events/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/reader/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/api/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/marathon/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/notify/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/backups/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/drills/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/sites/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/operations/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/operations/*/*.c"
     "${CMAKE_CURRENT_SOURCE_DIR}/reader/*/*.c" "${CMAKE_CURRENT_SOURCE_DIR}/api/*/*.c")

# The pure core: no clock, randomness, I/O or writable global (tools/lint looks for them in its objects).
conclave_library(conclave_core SOURCES ${CONCLAVE_CORE_SOURCES} LIBS conclave_spec conclave_overlay conclave_proto conclave_resources conclave_base)

# The shells around it.
conclave_library(conclave_scheduler SOURCES ${CONCLAVE_SCHEDULER_SOURCES}
  LIBS conclave_core conclave_host_step conclave_backup conclave_proxy conclave_marathon conclave_consensus conclave_wire_secrets conclave_operator conclave_net_api conclave_pattern conclave_wire conclave_net PkgConfig::UV PkgConfig::CURL)

# The same objects over the replica with test switches: for the simulator only.
if(CONCLAVE_TESTS)
  conclave_library(conclave_scheduler_test SOURCES $<TARGET_OBJECTS:conclave_scheduler>
    LIBS conclave_core conclave_host_step conclave_backup conclave_proxy conclave_marathon conclave_consensus_test conclave_wire_secrets conclave_operator conclave_net_api conclave_pattern conclave_wire conclave_net PkgConfig::UV PkgConfig::CURL)
endif()

# The web page. The script runs at every build, and touches only the files that have changed.
set(page_dir "${PROJECT_BINARY_DIR}/page-files")
set(page_files index.html main.js emulator.js style.css icon.svg)
list(TRANSFORM page_files PREPEND "${page_dir}/")
set(CONCLAVE_PAGE_WORK "${PROJECT_SOURCE_DIR}/build/page" CACHE PATH "Where the web page is bundled, once for all presets")
add_custom_target(page COMMAND bash "${PROJECT_SOURCE_DIR}/web/build.sh" "${CONCLAVE_PAGE_WORK}" "${page_dir}"
  BYPRODUCTS ${page_files} COMMENT "Bundling the web page" VERBATIM)
set_source_files_properties(api/api_page.c PROPERTIES
  COMPILE_DEFINITIONS "PAGE_DIR=\"${page_dir}\"" OBJECT_DEPENDS "${page_files}"
  COMPILE_OPTIONS -fno-lto) # Optimisation at link time does not see the symbols that its assembler defines.
