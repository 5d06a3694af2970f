/* SPDX-License-Identifier: Apache-2.0
 * The temporary stack of conclave backup test. Its services are derived from the original ones, and share nothing with
 * them except images, secrets and configs. */
#ifndef CONCLAVE_CLI_OFFSITE_TEST_STACK_H
#define CONCLAVE_CLI_OFFSITE_TEST_STACK_H

#include "cli/service/client.h"

struct test_service {
    const ServiceRow *original;
    struct compose_service put; /* the original definition, until test_stack_isolate */
    bool is_needed;
};

struct test_stack {
    const char *original, *name;
    struct test_service *services;
    size_t count;
    uint64_t wait_ms;   /* for the services to become healthy */
    bool leader_judges; /* from feature level 6 on */
    struct arena *arena;
};

/* Marks a service as needed, with everything that it depends on. Names outside the stack are ignored. */
void test_stack_need(struct test_stack *stack, const char *service);
/* Drops the jobs and the services that are not needed, and rewrites the definitions of the others. */
int test_stack_isolate(struct test_stack *stack, struct err *err);
/* Returns the temporary name of a volume, which begins with the stack's name. A mount's ":PATH" may follow. */
char *test_stack_volume(const struct test_stack *stack, const char *volume);

#endif
