conclave_pytest(test_idempotency test_idempotency.py 600)
