# Bad days of the masters and of those who read from them: disks, other addresses, large outputs, a real Prometheus.
foreach(name master_disks master_health master_moves reachability reading prometheus scrub log_repair)
  conclave_pytest(test_${name} test_${name}.py 400)
endforeach()
conclave_pytest(test_reservations test_reservations.py 300)
