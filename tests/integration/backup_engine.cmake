# SPDX-License-Identifier: Apache-2.0
add_executable(backup_driver backup_driver.c)
target_link_libraries(backup_driver PRIVATE conclave_backup)
foreach(name test_backup_engine test_backup_servers)
  conclave_pytest(${name} ${name}.py 900)
  set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT "BACKUP_DRIVER=$<TARGET_FILE:backup_driver>")
endforeach()
conclave_pytest(test_backup_restic_alone test_backup_restic_alone.py 600)
