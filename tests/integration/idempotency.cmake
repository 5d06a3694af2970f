conclave_pytest(test_idempotency test_idempotency.py 600)
conclave_pytest(test_every_lost_response ../campaigns/test_every_lost_response.py 1800)
