# Runs during `cmake --install`: the program writes its man pages and completion scripts, and they are installed.
# src/CMakeLists.txt sets the variables.
file(REMOVE_RECURSE "${scratch}")
file(MAKE_DIRECTORY "${scratch}")
execute_process(COMMAND ${emulator} "${program}" manual "${scratch}/man1" OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND ${emulator} "${program}" completion bash OUTPUT_FILE "${scratch}/conclave" COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND ${emulator} "${program}" completion zsh OUTPUT_FILE "${scratch}/_conclave" COMMAND_ERROR_IS_FATAL ANY)

cmake_path(ABSOLUTE_PATH man_dir BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}/")
cmake_path(ABSOLUTE_PATH data_dir BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}/")
set(zsh_dir site-functions)
if(data_dir STREQUAL "/usr/share") # Debian's zsh searches site-functions only below /usr/local
  set(zsh_dir vendor-completions)
endif()
file(INSTALL "${scratch}/man1" DESTINATION "${man_dir}")
file(INSTALL "${scratch}/conclave" DESTINATION "${data_dir}/bash-completion/completions")
file(INSTALL "${scratch}/_conclave" DESTINATION "${data_dir}/zsh/${zsh_dir}")
file(REMOVE_RECURSE "${scratch}")
