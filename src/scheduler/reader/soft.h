/* SPDX-License-Identifier: Apache-2.0
 * What an answer needs besides the state: who is connected, what is offered, and what this master is called. No log has
 * it and it ends with the leader's term, so the state thread copies it for each answer, a slice at a time. */
#ifndef CONCLAVE_SCHEDULER_READER_SOFT_H
#define CONCLAVE_SCHEDULER_READER_SOFT_H

#include "scheduler/agents/standbys.h"
#include "scheduler/agents/agents.h"
#include "scheduler/node/keys.h"
#include "scheduler/node/leader.h"
#include "scheduler/node/members.h"
#include "scheduler/offers/offers.h"
#include "scheduler/offers/planning.h"
#include "scheduler/frameworks/sessions.h"

#define SOFT_CONTAINMENTS 16 /* different ones that are remembered */

struct soft_sources { /* borrowed; the last four may be NULL where nobody leads */
    const struct leader *lead;
    uint64_t started_wall_ms;
    struct sessions *sessions;
    struct agents *agents;
    struct offers *offers;
    const struct planning *planning;
};

enum soft_parts { SOFT_AGENTS = 1, SOFT_FRAMEWORKS = 2, SOFT_MEMBERS = 8 };

struct soft_agent {
    uint32_t number;
    bool here, offerable;          /* has said hello to this leader; can start tasks */
    bool flapping;                 /* agents_link_flaps */
    bool disk_full;                /* agents_disk_is_full */
    uint8_t stall;                 /* enum agent_stall */
    uint8_t containment;           /* place in soft.containments; 0: not told */
    uint32_t machine_reserved_for; /* a framework whose large task waits for the agent; 0: none */
    struct host_use use;
    uint64_t disk_bytes; /* as in struct free_space */
    struct resources offered;
    struct resources kept;       /* for slots between two copies */
    uint64_t slots_reserved_for; /* as in struct pool_agent */
};

struct soft_framework {
    uint32_t number;
    bool connected;
    struct resources offered;
    struct offer *offers;
    size_t offer_count;
    struct pool_client *roles; /* by their index */
    uint32_t role_count;
};

struct soft_standby { /* a machine that keeps the image of a version (planner/standby_images.h) */
    uint64_t version;
    uint32_t agent;
    enum prepull_state state;
    char *failure; /* why the pull has failed or was skipped, or NULL */
};

struct soft {
    bool current;                     /* this master leads; all lists are empty when it does not */
    bool braked;                      /* it gives no silent agent up, because too many are silent */
    uint64_t brake_percent, brake_ms; /* this master's flags */
    uint64_t term, started_wall_ms;
    uint64_t cluster_ms;   /* cluster time when the copy began, as far as this master knows it */
    uint64_t wall_ms;      /* and this master's clock */
    uint64_t node, leader; /* ids; 0: no leader is known */
    struct member_view members[REPLICA_MEMBERS_MAX];
    unsigned member_count;
    struct masters_health health;    /* indexed like `members` */
    bool standby_cuts[STANDBY_CUTS]; /* the active ones */
    char master_id[96], http[REPLICA_ADDRESS_MAX], leader_http[REPLICA_ADDRESS_MAX], hostname[256];
    struct fault_domain domain; /* as this master's flags have it */
    struct keys keys;           /* of secrets: their ids only */
    char containments[SOFT_CONTAINMENTS][48];
    struct soft_agent *agents; /* by number */
    struct soft_framework *frameworks;
    struct avoided *avoided; /* with the agents; by job */
    size_t avoided_count;
    struct prepull *prepulls; /* with the agents; sorted by service */
    size_t prepull_count;
    struct soft_standby *standbys; /* with the agents; sorted by version */
    size_t standby_count;
    uint32_t agent_count, agent_room, framework_count, framework_room;
    uint64_t agents_ms;   /* private: when the copying of `agents` ended */
    unsigned parts;       /* private: still to be copied */
    uint64_t next_number; /* private: of the record or offer that comes next */
};

/* `parts`: what is wanted besides the facts of the master. ERR_NOMEM. */
int soft_begin(struct soft *s, const struct soft_sources *from, unsigned parts);
/* Copies on until `until_us`; true: all is there. What was copied in an older term must be thrown away. */
bool soft_more(struct soft *s, const struct soft_sources *from, uint64_t until_us);
void soft_done(struct soft *s);
/* Copying the agents of a large cluster for each answer would keep the state thread busy. So one answer may leave them
 * to the next: `to` takes them from `from` if it wants agents, and if they are of its term and recent. That means 1 ms
 * for each 50 agents, and never with fewer than 2,000. `to` must be just begun. */
void soft_inherit(struct soft *to, struct soft *from);

/* Never NULL: whoever is not in the lists is not connected, and is offered nothing. */
const struct soft_agent *soft_agent(const struct soft *s, uint32_t number);
const struct soft_framework *soft_framework(const struct soft *s, uint32_t number);
/* Returns the machines that the job keeps away from. */
const struct avoided *soft_avoided(const struct soft *s, uint64_t job, size_t *ret_count);
/* Returns the pre-pulls that delay a stop of one of the service's copies, or that were skipped. */
const struct prepull *soft_prepulls(const struct soft *s, uint64_t service, size_t *ret_count);
const struct soft_standby *soft_standbys(const struct soft *s, uint64_t version, size_t *ret_count);

#endif
