# Batches as their users meet them.
conclave_pytest(batch_api test_batch_api.py 600)
conclave_pytest(batch_runs test_batch_runs.py 900)
conclave_pytest(batch_queues test_batch_queues.py 600)
conclave_pytest(batch_elastic test_batch_elastic.py 600)
conclave_pytest(batch_machines test_batch_machines.py 600)
conclave_pytest(test_cpu_binding test_cpu_binding.py 300)
