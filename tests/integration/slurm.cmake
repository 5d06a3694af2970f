conclave_pytest(test_sbatch test_sbatch.py 900)
conclave_pytest(test_sbatch_steps test_sbatch_steps.py 900)
