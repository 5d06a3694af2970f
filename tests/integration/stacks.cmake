conclave_pytest(test_stacks ../containers/test_stacks.py 900)
