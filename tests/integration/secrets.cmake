conclave_pytest(test_secrets_in_tasks ../containers/test_secrets_in_tasks.py 900)
