# The presets from which packages are built include this file after project(). The options apply to every target,
# including the programs and libraries that do not use conclave_options.

# A path in __FILE__ or in the debug information would make the programs depend on the location of the checkout.
string(APPEND CMAKE_C_FLAGS " \"-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=\"")
if(CMAKE_SYSROOT)
  string(APPEND CMAKE_C_FLAGS " \"-ffile-prefix-map=${CMAKE_SYSROOT}=\"")
endif()

# The linker writes PROGRAM.map beside each program. packaging/sbom.py reads from it which libraries were linked in.
string(APPEND CMAKE_EXE_LINKER_FLAGS " -Wl,-Map=%.map")
string(APPEND CMAKE_MODULE_LINKER_FLAGS " -Wl,-Map=%.map")
