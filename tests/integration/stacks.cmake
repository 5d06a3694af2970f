conclave_pytest(test_stacks ../containers/test_stacks.py 900)
conclave_pytest(test_stack_keys ../containers/test_stack_keys.py 120)
conclave_pytest(test_first_runs ../containers/test_first_runs.py 400)
conclave_pytest(test_saved_files test_saved_files.py 120)
