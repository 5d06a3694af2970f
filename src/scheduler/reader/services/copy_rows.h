/* SPDX-License-Identifier: Apache-2.0
 * The copies of a service and the runs of a job, as catalog.proto has them, and where a copy listens. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_COPY_ROWS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_COPY_ROWS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"
#include "scheduler/state/services/services.h"

struct whereabouts { /* of a copy; borrows from the state */
    const struct task *task;
    const struct version *version;
    const struct agent *agent;
    char address[256];
    uint16_t numbers[SPEC_PORTS_MAX]; /* of its ports, in the order of the version's names */
    uint32_t network_address;         /* on the networks of its stack; 0: it is on none */
    size_t port_count;
};

/* `task` is one of the slot's two copies. False if it is NULL. */
bool whereabouts_find(const struct state *state, const struct slot *slot, const struct task *task,
                      struct whereabouts *ret);
const char *whereabouts_protocol(const struct whereabouts *at, size_t port);
/* Writes the members `address` and `ports`. */
void whereabouts_write(struct json_writer *w, const struct whereabouts *at);

/* Writes elements of a list. The page counts slots. A job's newest run comes first. */
void copies_write(struct json_writer *w, const struct view *view, const struct service *service, struct page *page);
void run_write(struct json_writer *w, const char *key, const struct slot *run);
void member_ipv4(struct json_writer *w, const char *key, uint32_t address);
/* Writes the member `command`: the beginning of image and command, for a table. */
void spec_command_write(struct json_writer *w, const Conclave__Services__Spec *spec);

#endif
