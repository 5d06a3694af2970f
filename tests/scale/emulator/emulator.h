/* SPDX-License-Identifier: Apache-2.0
 * The emulator plays agents and frameworks against real masters. tests/scale/rig.py drives it.
 *
 *   main.c        reads orders, one a line, and answers each with a line of JSON
 *   agents.c      machines. Each finds and follows the leader with the real agent's code, agent/link/master_link.c
 *   tasks.c       their tasks, which take no more than a record
 *   host.c        what master_link.c gets instead of a disk and of a socket of its own
 *   frameworks.c  what frameworks do with offers and updates
 *   session.c     their streams and calls, in protobuf */
#ifndef CONCLAVE_TESTS_EMULATOR_H
#define CONCLAVE_TESTS_EMULATOR_H

#include <uv.h>

#include "base/flags.h"
#include "base/rng.h"
#include "net/address.h"
#include "net/net.h"
#include "net/ports.h"
#include "net/tls.h"
#include "wire/json_write.h"

#define TICK_MS 10

struct emulator {
    uv_loop_t loop;
    struct net *net;
    struct tls *tls; /* of agents; NULL: none */
    struct address links[MASTERS_MAX], https[MASTERS_MAX];
    size_t master_count;
    uint64_t per_link; /* agents that share a connection */
    struct rng rng;
};

extern struct emulator emulator;

struct order {
    int argc;
    char **argv;
    struct json_writer *answer; /* inside an object */
};

/* Ends the process with status 1. */
_Noreturn void die(const char *what, const char *why);
/* Reads the order's flags. Texts are valid until the order is done. */
void order_flags(const struct order *order, const struct flag *table);
/* Returns zeroed memory, and a copy of a text. */
void *must_alloc(size_t size);
char *must_copy(const char *text);

static inline uint64_t now_ms(void) {
    return uv_now(&emulator.loop);
}

void order_agents(const struct order *order);
void order_agent(const struct order *order);
void order_churn(const struct order *order);
void order_exit(const struct order *order);
void order_tasks(const struct order *order);
void agents_count(struct json_writer *w);
void agents_tick(void);

void order_frameworks(const struct order *order);
void order_shares(const struct order *order);
void frameworks_count(struct json_writer *w);
void frameworks_tick(void);

#endif
