# Elections of real masters on slow disks and over long distances.
conclave_pytest(test_slow_elections test_slow_elections.py 300)
set_tests_properties(test_slow_elections PROPERTIES LABELS integration RUN_SERIAL ON)
