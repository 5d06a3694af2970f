conclave_pytest(test_sbatch test_sbatch.py 900)
