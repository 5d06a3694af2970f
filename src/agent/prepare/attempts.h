/* SPDX-License-Identifier: Apache-2.0
 * Repeats a pull or a download after an error that may pass, with pauses that grow.
 *
 * Preparers that want the same thing stand in line at its lock in the cache. A failure is noted in cache/setbacks, so
 * those that have waited for it fail with it and ask nobody, and one that comes later keeps to the pause. */
#ifndef CONCLAVE_AGENT_PREPARE_ATTEMPTS_H
#define CONCLAVE_AGENT_PREPARE_ATTEMPTS_H

#include <stdint.h>

#include "agent/prepare/job.h"

enum failure_kind {
    FAILURE_OWN,      /* of this task alone, such as its limit of disk */
    FAILURE_LASTING,  /* every task would meet it again */
    FAILURE_PASSING,  /* the server is away or busy, or has sent something damaged */
    FAILURE_THROTTLED /* the server limits the rate of our requests, and has done so for some time */
};

struct failure {
    enum failure_kind kind;
    uint64_t pause_ms; /* that the server has asked for; 0: none */
};

struct attempts {
    const struct job *job;
    const char *key;        /* of what is wanted, whose lock the caller holds; NULL: no other task shares it */
    const char *server_key; /* under which throttling is noted for what this client gets from the server, or NULL */
    uint64_t since_ms;      /* wall time at which the caller began to wait for the lock */
    bool has_fallback;      /* the caller has another source, so nothing is repeated or waited for */
    int (*attempt)(void *ctx, struct failure *ret_failure, struct err *err);
    void *ctx;
};

/* Waits while the server throttles the client. Call it before taking the lock, at which other clients may stand too. */
void attempts_await_server(const struct attempts *a);
int attempts_run(const struct attempts *a, struct err *err);

#endif
