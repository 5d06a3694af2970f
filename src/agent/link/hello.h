/* SPDX-License-Identifier: Apache-2.0
 * What an agent tells the leader about itself: its Hello, its condition and the list of its tasks. */
#ifndef CONCLAVE_AGENT_LINK_HELLO_H
#define CONCLAVE_AGENT_LINK_HELLO_H

#include "agent/engine/engine.h"
#include "agent/link/floating_ips.h"
#include "agent/link/master_link.h"
#include "agent/stall/verdict.h"
#include "agent/store/admission.h"
#include "base/domain_name.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"

#define ATTRIBUTES_MAX 64

struct shortage_report;

struct attribute { /* text; a value that is a number is sent as a scalar */
    char *name, *value;
};

/* How the agent presents itself. All pointers are borrowed. */
struct host_alarm {
    const char *code; /* NULL: it is not raised */
    char text[200], next[400];
};
enum { HOST_MOUNT_MISSING, HOST_MOUNT_CHANGED, HOST_ORPHANS, HOST_ALARMS };

struct agent_profile {
    const char *hostname;
    const char *endpoint; /* HOST:PORT where others reach its HTTP server. */
    uint16_t port;        /* The port on which that server listens. */
    const struct attribute *attributes;
    size_t attribute_n;
    struct fault_domain domain;
    const struct resources *offered; /* They may change. The owner then drops the link, and a new Hello follows. */
    const struct containment *containment;
    const struct host_admission *admission;  /* may be NULL */
    const struct shortage_report *shortages; /* may be NULL */
    const uint8_t *cluster_id;               /* The 16 bytes that the agent is pinned to, or NULL. */
    struct host_floating_ips floating_ips;
    uint32_t tasks_max;
    struct host_alarm alarms[HOST_ALARMS];
    bool ephemeral;
    bool runs_drills, runs_host_steps;
    bool address_lost; /* The host no longer has the address in `endpoint`. */
    uint64_t process;  /* A random number. It tells this process from one on a copy of the work directory. */
};

/* Appends a packed Hello. With a NULL `engine` it has no digest of the tasks. */
int hello_make(const struct agent_profile *profile, const struct store *store, const struct engine *engine,
               bool watch_only, struct buf *ret);
/* Returns the AgentInfo of that Hello, or NULL without memory. */
Mesos__V1__AgentInfo *hello_info(const struct agent_profile *profile, struct arena *arena);
/* Appends a packed Condition: what keeps this agent from work. `fabric` and `stall` may be NULL. */
int condition_make(const struct agent_profile *profile, const struct engine *engine, const struct fabric *fabric,
                   const struct stall_verdict *stall, struct buf *ret);
/* Sends all tasks of the engine, in as many frames as it takes. */
void task_list_send(struct master_link *masters, const struct engine *engine);

#endif
