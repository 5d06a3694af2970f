conclave_fuzzer(fuzz_sbatch SOURCES fuzz_sbatch.c LIBS conclave_cli_slurm)
