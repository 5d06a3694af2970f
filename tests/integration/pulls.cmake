# Pulls, downloads, and the builds of a tag.
conclave_pytest(test_pulls ../containers/test_pulls.py 900)
conclave_pytest(test_layers ../containers/test_layers.py 900)
conclave_pytest(test_builds ../containers/test_builds.py 900)
conclave_pytest(test_pull_first ../containers/test_pull_first.py 900)
conclave_pytest(test_start_checks ../containers/test_start_checks.py 900)
conclave_pytest(test_failover_stacks ../containers/test_failover_stacks.py 900)
conclave_pytest(test_site_changes ../containers/test_site_changes.py 900)
conclave_pytest(test_run_write ../containers/test_run_write.py 900)
