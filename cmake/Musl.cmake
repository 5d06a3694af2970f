# musl, the C library of the shim. Debian has it in musl-dev, below a triplet of its own.
set(musl_triplet ${CMAKE_SYSTEM_PROCESSOR}-linux-musl)
find_path(MUSL_HEADER_DIR bits/alltypes.h PATH_SUFFIXES ${musl_triplet} DOC "The headers of musl")
find_file(MUSL_ARCHIVE libc.a PATHS /usr/lib/${musl_triplet} NO_DEFAULT_PATH DOC "The static library of musl")
if(NOT MUSL_HEADER_DIR OR NOT MUSL_ARCHIVE)
  message(FATAL_ERROR "Conclave needs musl 1.2, but none was found: install musl-dev, or name its files in "
    "MUSL_HEADER_DIR and MUSL_ARCHIVE.")
endif()
get_filename_component(musl_objects "${MUSL_ARCHIVE}" DIRECTORY)

# A static program on musl, with any compiler. musl's headers hide those of glibc, and the kernel's are found as usual.
add_library(musl INTERFACE)
target_include_directories(musl SYSTEM INTERFACE "${MUSL_HEADER_DIR}")
target_compile_options(musl INTERFACE -fno-pie -U_FORTIFY_SOURCE)
target_link_options(musl INTERFACE -static -no-pie -nostdlib "${musl_objects}/crt1.o" "${musl_objects}/crti.o")
target_link_libraries(musl INTERFACE -Wl,--start-group "${MUSL_ARCHIVE}" -lgcc -Wl,--end-group "${musl_objects}/crtn.o")
