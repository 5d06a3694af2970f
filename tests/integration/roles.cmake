# Limits and guarantees as an operator meets them. tests/conformance has the calls of Mesos.
conclave_pytest(roles test_roles.py 600)
conclave_pytest(lending test_lending.py 600)
conclave_pytest(evictions test_evictions.py 600)
