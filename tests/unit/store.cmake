# The store on a simulated disk, and once on a real one.
set(CONCLAVE_STORE_LIB ../lib/sim_disk.c ../lib/store_node.c)
conclave_test(test_store SOURCES test_store.c ${CONCLAVE_STORE_LIB} LIBS conclave_consensus)
conclave_test(test_store_crash SOURCES test_store_crash.c ${CONCLAVE_STORE_LIB} LIBS conclave_consensus TIMEOUT 300)
conclave_test(test_store_scrub SOURCES test_store_scrub.c ${CONCLAVE_STORE_LIB} LIBS conclave_consensus TIMEOUT 300)
target_link_options(test_store_scrub PRIVATE
  "LINKER:--wrap=wal_mark_damaged,--wrap=store_snapshot_marked,--wrap=store_small_file")
conclave_test(test_store_transfer SOURCES test_store_transfer.c ${CONCLAVE_STORE_LIB} LIBS conclave_consensus)
conclave_test(test_store_damage SOURCES test_store_damage.c ${CONCLAVE_STORE_LIB} LIBS conclave_consensus TIMEOUT 300)
conclave_test(test_disk_file SOURCES test_disk_file.c LIBS conclave_consensus)
conclave_test(test_repair_rules SOURCES test_repair_rules.c LIBS conclave_consensus)
conclave_test(test_reinstall SOURCES test_reinstall.c ${CONCLAVE_STORE_LIB} LIBS conclave_consensus)
conclave_test(test_archive_found SOURCES test_archive_found.c LIBS conclave_consensus)
target_link_options(test_archive_found PRIVATE
  -Wl,--wrap=openat -Wl,--wrap=renameat -Wl,--wrap=unlinkat -Wl,--wrap=rename -Wl,--wrap=link)
