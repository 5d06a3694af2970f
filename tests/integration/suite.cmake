# The runner and the library of these tests.
conclave_pytest(test_suite test_suite.py 300)
