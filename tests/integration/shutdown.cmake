# A host that shuts down, reboots, or boots with an old clock.
conclave_pytest(test_shutdown test_shutdown.py 600)
