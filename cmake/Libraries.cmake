# The libraries of others (docs/internals/ARCHITECTURE.md, "Libraries"). One program is to run on every distribution, so it loads
# only what all of them have: glibc, OpenSSL, libcurl and libarchive. The small libraries are linked into it.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

# conclave_link_statically(NAME ARCHIVE...): makes PkgConfig::NAME stand for the first ARCHIVE that exists. A system
# that has none links the shared library, which gives a program for that system alone.
function(conclave_link_statically name)
  find_library(${name}_ARCHIVE NAMES ${ARGN} HINTS ${${name}_LIBRARY_DIRS} ${${name}_LIBDIR} DOC "A static library")
  if(${name}_ARCHIVE)
    set_target_properties(PkgConfig::${name} PROPERTIES INTERFACE_LINK_LIBRARIES "${${name}_ARCHIVE}")
  else()
    message(STATUS "${ARGV1} was not found, so the program will need the shared library")
  endif()
endfunction()

pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv>=1.44.2)
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c)
pkg_check_modules(TRE REQUIRED IMPORTED_TARGET tre)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(MD REQUIRED IMPORTED_TARGET libmd)
# Debian's tre.pc passes on the options with which the library itself was compiled.
set_target_properties(PkgConfig::TRE PROPERTIES INTERFACE_COMPILE_OPTIONS "")
conclave_link_statically(UV libuv.a libuv_a.a)
conclave_link_statically(LZ4 liblz4.a)
conclave_link_statically(PROTOBUF_C libprotobuf-c.a)
conclave_link_statically(TRE libtre.a)
conclave_link_statically(YAML libyaml.a)
conclave_link_statically(JANSSON libjansson.a)
conclave_link_statically(MD libmd.a)
target_link_libraries(PkgConfig::UV INTERFACE Threads::Threads ${CMAKE_DL_LIBS})
find_library(XXHASH_ARCHIVE libxxhash.a DOC "A static library")
if(XXHASH_ARCHIVE) # Debian 13's liblz4.a leaves its checksums to it.
  target_link_libraries(PkgConfig::LZ4 INTERFACE "${XXHASH_ARCHIVE}")
endif()

# consensus/raft works on the members of libraft's structs, which other versions do not have.
pkg_check_modules(RAFT QUIET raft=0.15.0)
if(NOT RAFT_FOUND)
  pkg_check_modules(OTHER_RAFT QUIET raft)
  set(found "none was found")
  if(OTHER_RAFT_FOUND)
    set(found "this system has ${OTHER_RAFT_VERSION}")
  endif()
  message(FATAL_ERROR "Conclave needs libraft 0.15.0, but ${found}: build with ./dev build, which fetches it, or name "
    "its prefix in CMAKE_PREFIX_PATH.")
endif()
# The files are looked for around raft.pc and not where it says, so that an unpacked package serves as it is.
pkg_get_variable(raft_pc_dir raft pcfiledir)
find_library(RAFT_ARCHIVE NAMES libraft.a raft PATHS "${raft_pc_dir}/.." ${RAFT_LIBRARY_DIRS}
  NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH REQUIRED)
find_path(RAFT_HEADER_DIR raft.h PATHS "${raft_pc_dir}/../../include" "${raft_pc_dir}/../../../include"
  ${RAFT_INCLUDEDIR} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH REQUIRED)
add_library(PkgConfig::RAFT INTERFACE IMPORTED)
target_include_directories(PkgConfig::RAFT INTERFACE "${RAFT_HEADER_DIR}")
target_link_libraries(PkgConfig::RAFT INTERFACE "${RAFT_ARCHIVE}")

pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl>=3.0)
pkg_check_modules(ARCHIVE REQUIRED IMPORTED_TARGET libarchive)

# Debian's libcurl has versions on its symbols and Red Hat's has none, so a program that was linked against Debian's
# would print a warning at each start on RHEL. It is linked against a stand-in instead, which has only the name of the
# library and of its functions. A function that is added here must be in curl 7.76.
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl>=7.76)
set(curl_functions easy_cleanup easy_getinfo easy_init easy_perform easy_setopt easy_strerror
    easy_duphandle free url url_cleanup url_get url_set
  multi_add_handle multi_cleanup multi_info_read multi_init multi_perform multi_poll multi_remove_handle
  global_init share_init share_setopt slist_append slist_free_all version_info)
list(TRANSFORM curl_functions REPLACE ".+" "void curl_\\0(void) {}\n")
string(CONCAT curl_source ${curl_functions})
file(CONFIGURE OUTPUT curl_names.c CONTENT "${curl_source}")
add_library(curl_names MODULE "${PROJECT_BINARY_DIR}/curl_names.c")
target_link_options(curl_names PRIVATE LINKER:-soname,libcurl.so.4)
# With the usual suffix, CMake would put its directory into the programs' search path.
set_target_properties(curl_names PROPERTIES SUFFIX .stub EXPORT_COMPILE_COMMANDS OFF)
set_target_properties(PkgConfig::CURL PROPERTIES INTERFACE_LINK_LIBRARIES "${PROJECT_BINARY_DIR}/libcurl_names.stub")
add_dependencies(PkgConfig::CURL curl_names)

include(${CMAKE_CURRENT_LIST_DIR}/Musl.cmake)

if(CONCLAVE_TESTS)
  pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
endif()
