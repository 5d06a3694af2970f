# One precompiled header for the sources of the program and its tests. Parsing the headers of the system and the code
# that protoc-c makes is otherwise a large part of each compilation. It would hide an #include that a source lacks, so
# clang-tidy and the preset release do without it. A source whose names clash with it sets SKIP_PRECOMPILE_HEADERS.
option(CONCLAVE_PRECOMPILE "Share one precompiled header among the targets" OFF)

if(CONCLAVE_PRECOMPILE)
  file(CONFIGURE OUTPUT precompiled.c CONTENT "typedef int conclave_precompiled;\n")
  add_library(conclave_precompiled OBJECT "${PROJECT_BINARY_DIR}/precompiled.c")
  target_link_libraries(conclave_precompiled PRIVATE conclave_options conclave_proto)
  target_precompile_headers(conclave_precompiled PRIVATE
    <errno.h> <fcntl.h> <inttypes.h> <limits.h> <stdarg.h> <stdbool.h> <stdio.h> <stdlib.h> <string.h> <sys/stat.h>
    <unistd.h> <uv.h>
    <conclave/admin.pb-c.h> <conclave/link.pb-c.h> <conclave/log.pb-c.h> <mesos/v1/scheduler.pb-c.h>)
endif()

# conclave_precompile(DIRECTORY): gives the header to the targets in and below DIRECTORY that can take it. A compiler
# accepts it only with the options that it was made with, so a target or source with options of its own is left out.
function(conclave_precompile directory)
  get_directory_property(targets DIRECTORY "${directory}" BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    get_target_property(options ${target} COMPILE_OPTIONS)
    if(options OR NOT type MATCHES "^(EXECUTABLE|STATIC_LIBRARY|OBJECT_LIBRARY)$"
       OR (CONCLAVE_ASAN AND target IN_LIST CONCLAVE_BUSY_TARGETS))
      continue()
    endif()
    target_precompile_headers(${target} REUSE_FROM conclave_precompiled)
    # On another system a library may bring options that do not fit. GCC then parses the headers, and warns.
    target_compile_options(${target} PRIVATE -Wno-error=invalid-pch)
    target_compile_definitions(${target} PRIVATE $<TARGET_PROPERTY:conclave_proto,INTERFACE_COMPILE_DEFINITIONS>)
    target_include_directories(${target} SYSTEM PRIVATE "${PROJECT_BINARY_DIR}/proto")
    get_target_property(sources ${target} SOURCES)
    list(FILTER sources INCLUDE REGEX "\\.c$")
    foreach(source IN LISTS sources)
      cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY "${directory}")
      get_source_file_property(options "${source}" DIRECTORY "${directory}" COMPILE_OPTIONS)
      if(options)
        set_source_files_properties("${source}" DIRECTORY "${directory}" PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
      endif()
    endforeach()
  endforeach()
  get_directory_property(children DIRECTORY "${directory}" SUBDIRECTORIES)
  foreach(child IN LISTS children)
    conclave_precompile("${child}")
  endforeach()
endfunction()
