# What surrounds a task: resolvers, CNI plugins, Docker's options, the work directory, and other clusters of the host.
foreach(name test_resolvers test_docker_run test_work_directories test_networks test_dev_stacks test_lost_machines)
  conclave_pytest(${name} ../containers/${name}.py 600)
endforeach()
conclave_pytest(test_packets ../containers/test_packets.py 600)
conclave_pytest(test_encryption ../containers/test_encryption.py 1200)
conclave_pytest(test_firewalls ../containers/test_firewalls.py 900)
set_tests_properties(test_lost_machines PROPERTIES LABELS integration RUN_SERIAL ON)
conclave_pytest(test_dev_clusters test_dev_clusters.py 600)
