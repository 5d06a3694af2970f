add_subdirectory(base)
add_subdirectory(wire)
add_subdirectory(net)
add_subdirectory(backup)
add_subdirectory(consensus)
add_subdirectory(services)
add_subdirectory(scheduler)
# Optimisation at link time saves a busy master a twelfth of its CPU. Agent and CLI would only link more slowly.
block()
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION OFF)
  add_subdirectory(agent)
  add_subdirectory(cli)
endblock()

# The program's own object for base/version.c comes before the library's, and has the commit.
set(version_file "${CMAKE_CURRENT_BINARY_DIR}/version_with_commit.c")
add_custom_target(commit BYPRODUCTS "${version_file}" COMMENT "Looking up the commit" VERBATIM
  COMMAND "${CMAKE_COMMAND}" "-Dsource=${PROJECT_SOURCE_DIR}" "-Dfile=${version_file}" -P "${PROJECT_SOURCE_DIR}/cmake/Commit.cmake")

add_executable(conclave main.c "${version_file}")
target_link_libraries(conclave PRIVATE conclave_commands conclave_file_calls)
set_target_properties(conclave PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
add_custom_target(install_targets DEPENDS conclave COMMENT "all that is installed")
install(TARGETS conclave RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
# The names of Mesos and Slurm are outside of PATH, so that they take nothing from an installed Mesos or Slurm.
set(mesos_names mesos-master mesos-agent mesos-slave)
set(slurm_names sbatch squeue sacct scancel scontrol sinfo srun)
file(RELATIVE_PATH program_from_links /lib/conclave/mesos "/${CMAKE_INSTALL_BINDIR}/conclave")
foreach(system mesos slurm)
  install(CODE "
    set(links \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/lib/conclave/${system}\")
    file(MAKE_DIRECTORY \"\${links}\")
    foreach(name ${${system}_names})
      file(CREATE_LINK \"${program_from_links}\" \"\${links}/\${name}\" SYMBOLIC)
    endforeach()")
endforeach()
file(MAKE_DIRECTORY "${PROJECT_BINARY_DIR}/slurm")
foreach(name ${slurm_names})
  file(CREATE_LINK ../conclave "${PROJECT_BINARY_DIR}/slurm/${name}" SYMBOLIC)
endforeach()
install(DIRECTORY "${PROJECT_SOURCE_DIR}/docs/" DESTINATION ${CMAKE_INSTALL_DOCDIR})
# A checkout in which an example has run contains its secrets and local settings, which must not be packaged.
foreach(example backup floating-ip openstack proxy shop)
  install(DIRECTORY "${PROJECT_SOURCE_DIR}/examples/${example}" DESTINATION ${CMAKE_INSTALL_DATADIR}/conclave/examples
    PATTERN "*.sh" PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE
    PATTERN .env EXCLUDE PATTERN secrets EXCLUDE PATTERN __pycache__ EXCLUDE PATTERN README.md EXCLUDE)
endforeach()
# ./dev package puts the jar there. An ordinary build needs neither a JDK nor Spark's libraries.
install(FILES "${PROJECT_BINARY_DIR}/conclave-spark.jar" DESTINATION ${CMAKE_INSTALL_DATADIR}/conclave OPTIONAL)
install(FILES "${PROJECT_SOURCE_DIR}/LICENSE" DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(CODE "
  set(program \"$<TARGET_FILE:conclave>\")
  set(emulator \"${CMAKE_CROSSCOMPILING_EMULATOR}\")
  set(scratch \"${PROJECT_BINARY_DIR}/install-help\")
  set(man_dir \"${CMAKE_INSTALL_MANDIR}\")
  set(data_dir \"${CMAKE_INSTALL_DATADIR}\")
  include(\"${PROJECT_SOURCE_DIR}/cmake/InstallHelp.cmake\")")
