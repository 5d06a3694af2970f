/* SPDX-License-Identifier: Apache-2.0
 * An emulated agent and its tasks. A task does what its command says: "sleep SECONDS" finishes after that time, and any
 * other runs until it is ended. As on a real agent, a task has one update under way, until that is acknowledged. */
#ifndef CONCLAVE_TESTS_EMULATOR_AGENT_H
#define CONCLAVE_TESTS_EMULATOR_AGENT_H

#include "agent/link/master_link.h"
#include "base/queue.h"
#include "emulator.h"
#include "wire/arena.h"
#include "wire/resources.h"
#include "wire/task_state.h"

#define FRAME(name) CONCLAVE__LINK__FRAME_TYPE__##name

struct agent {
    struct store store;
    struct master_link *masters;
    char host[24], zone[24];
    const struct resources *resources;
    uint64_t process;
    bool failing;        /* every task fails here at once */
    struct queue tasks;  /* struct task */
    struct host_use use; /* as if its tasks used all that they were given */
    uint64_t launches;
    char step[64];           /* the ID of the last step of a roll */
    unsigned unacknowledged; /* of its tasks */
};

struct task {
    struct queue on_agent, on_wheel;
    struct agent *agent;
    struct launch_id launch;
    uint64_t end_ms, again_ms; /* when it finishes, and when its update is sent again; UINT64_MAX: never */
    uint32_t cpu_milli, mem_mb;
    uint32_t linger_ms; /* the command "linger" uses up its grace period */
    bool killed;
    unsigned sends;      /* of the last update */
    uint8_t state, told; /* the latest, and that of the last update */
    bool of_batch;
    bool unacknowledged;
    const char *framework, *role; /* they follow the id */
    char id[];
};

struct task_counts {
    uint64_t running, busy; /* now; a busy task has an update under way */
    uint64_t launched, finished, failed, killed;
};

extern struct task_counts task_counts;

/* Follows a LAUNCH, KILL, ACK or TASK_LIST_WANTED, and passes over other frames. */
void tasks_order(struct agent *a, uint16_t type, const uint8_t *payload, size_t len);
/* Sends the updates that are not acknowledged, to a new leader. */
void tasks_report_again(struct agent *a);
/* Fills in `busy` and the digest. */
void tasks_hello(const struct agent *a, struct arena *arena, uint8_t digest[16], Conclave__Link__Hello *hello);
/* Ends a task that runs. */
void task_end(struct task *t, enum task_state state);
void tasks_tick(void);

struct reboot_counts {
    uint64_t reboots, tasks; /* the second were running at a reboot */
};

extern struct reboot_counts reboot_counts;

/* Follows a HOST_ORDER. */
void step_order(struct agent *a, const uint8_t *payload, size_t len);

#endif
