/* SPDX-License-Identifier: Apache-2.0
 * What the leader knows about one deployment during its term, and how it takes a step. Private to api/deployments. */
#ifndef CONCLAVE_SCHEDULER_API_DEPLOYMENTS_RUN_H
#define CONCLAVE_SCHEDULER_API_DEPLOYMENTS_RUN_H

#include "scheduler/api/deployments/intent.h"
#include "scheduler/state/services/deployments.h"

#define NO_ENTRY UINT32_MAX

struct step_response {
    int status, cause; /* of HTTP, and an enum err_cause */
    const char *text;  /* the body */
};

struct run {
    struct deployer *deployer;
    const struct state *state;
    const struct deployment_record *record; /* valid during a turn */
    uint64_t now_ms;                        /* in cluster time */
    const Intent *intent;                   /* NULL while the client is staging */
    struct map entries;                     /* the index plus 1, by service name */
    bool has_definitions;
    bool is_split;               /* the definitions do not fit into one command */
    bool is_checked;             /* and each of them has passed its dry run */
    enum deployment_phase phase; /* is ahead of the record's if the phases between had nothing to do */
    uint32_t position;           /* within the phase; a new leader may repeat that work */
    uint64_t progress, since_ms; /* a fingerprint of what it waits for, and when that last changed */
    bool has_waited;             /* in this turn, so its phase is to be recorded */

    /* private to deployer.c and run.c */
    const struct call *base;
    void (*wake)(struct deployer *deployer); /* is called when a step has its result */
    struct arena arena;
    struct flight *flight;
    uint64_t due_ms, rejected_ms;
};

typedef void step_handler(struct run *r, const struct step_response *response);

struct run_step {
    enum api_id operation;
    struct api_args args;
    const void *message; /* the body, or NULL */
    struct buf *json;    /* the body instead, which is taken over */
    bool is_privileged;  /* it only undoes an earlier step, so it works even if the user has lost a permission */
    bool is_trial;       /* it changes nothing, and records no progress */
    const uint32_t *entries;
    size_t entry_count;
    unsigned marks; /* that the entries get */
    bool advances;  /* the cursor */
    struct call_step extras;
    step_handler *on_response; /* NULL: a rejection fails the deployment */
};

/* Each of these takes one step. The run gets its next turn after the result, and must not take another one before. */
void run_call(struct run *r, const struct run_step *step);
void run_mark(struct run *r, const uint32_t *entries, size_t count, unsigned marks, const Report *report);
void run_report(struct run *r, const Report *report, bool advances);
void run_fail(struct run *r, int status, const Report *report, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void run_reject(struct run *r, const struct step_response *response);

/* Takes no step in this turn. Returns for how long `progress` has been the same. */
uint64_t run_wait(struct run *r, uint64_t progress);
/* Lets the next turn come no sooner than this. */
void run_delay(struct run *r, uint64_t ms);
/* Returns memory that lasts until the response to the next call. */
void *run_step_memory(struct run *r, size_t size);
bool run_agent_is_connected(const struct run *r, const struct agent *agent);
struct agents *run_agents(const struct run *r);

uint32_t run_entry_find(const struct run *r, const char *name); /* or NO_ENTRY */
unsigned run_marks(const struct run *r, uint32_t entry);
/* Returns NULL if the service does not exist, or is being removed. */
const struct service *run_service(const struct run *r, uint32_t entry);
/* Returns the arguments of a change that must find the service as the client saw it, or as the last step left it. */
struct api_args run_conditional(const struct run *r, uint32_t entry);

/* ---- for deployer.c ---- */

bool run_has_stepped(const struct run *r);
bool run_awaits_response(const struct run *r);
/* Handles the result of the last step, if it has arrived. */
void run_response_take(struct run *r);
/* Frees the step's memory, or lets a step that is in flight end on its own. */
void run_step_drop(struct run *r);

/* ---- phases. Each function returns true if its phase is complete, and otherwise has taken a step or waits. ---- */

bool phase_advance(struct run *r);
bool switch_advance(struct run *r);
bool actions_advance(struct run *r, bool early);

/* Sends a dry run of the definitions, or of one of them if they are split. Returns true if none is left. */
bool switch_trial_advance(struct run *r);
/* Returns the definition of an entry, which is borrowed for this turn. */
const char *run_definition(const struct run *r, uint32_t entry);
/* Returns whether no copy is left, and the service can start from the beginning. */
bool service_has_stopped(const struct service *service);
struct start_facts service_start_facts(const struct state *state, const struct service *service);

#endif
