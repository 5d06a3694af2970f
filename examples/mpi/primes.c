/* SPDX-License-Identifier: Apache-2.0
 * primes [FILE...]: counts the primes below a million with MPI. It first waits for each file, so that a test can strike
 * while all ranks are connected. */
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int is_prime(int n) {
    for (int divisor = 2; divisor * divisor <= n; divisor++)
        if (n % divisor == 0) return 0;
    return 1;
}

int main(int argc, char **argv) {
    int rank, size, own = 0, all = 0;
    const char *agent = getenv("MESOS_AGENT_ENDPOINT");
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    dprintf(STDOUT_FILENO, "rank %d runs on %s\n", rank, agent ? agent : "no agent");
    for (int i = 1; i < argc; i++) {
        MPI_Barrier(MPI_COMM_WORLD);
        if (rank == 0) dprintf(STDOUT_FILENO, "all wait for %s\n", argv[i]);
        while (access(argv[i], F_OK) != 0)
            usleep(100000);
    }
    for (int n = 2 + rank; n < 1000000; n += size)
        own += is_prime(n);
    MPI_Allreduce(&own, &all, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    if (rank == 0) dprintf(STDOUT_FILENO, "%d ranks found %d primes\n", size, all);
    return MPI_Finalize();
}
