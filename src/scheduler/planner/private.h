/* SPDX-License-Identifier: Apache-2.0
 * What the planner remembers, for the files of this directory. All times here are monotonic. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_PRIVATE_H
#define CONCLAVE_SCHEDULER_PLANNER_PRIVATE_H

#include "base/bits.h"
#include "base/ranking.h"
#include "base/slab.h"
#include "scheduler/planner/waits/drain_wait.h"
#include "scheduler/planner/groups.h"
#include "scheduler/planner/planner.h"
#include "scheduler/planner/precedence.h"
#include "scheduler/planner/room_requests.h"
#include "scheduler/planner/volume_affinity.h"
#include "scheduler/pool/demand.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/volumes/homes.h"

/* Work is counted, not timed, so that it is the same in the simulator. A check of one slot counts 1. */
#define WORK_SERVICE 3
#define WORK_MACHINE 10
#define WORK_COMMAND 60

#define RETRY_MS 500 /* after a refused command */
#define POLL_MS  250 /* for what only the leader knows, and no event tells */

struct reminder {
    struct ranked due;
    uint64_t service, slot; /* slot 0: the service itself */
};

struct stranded {       /* of a slot that waits for the machine of a replicated volume */
    uint64_t since_ms;  /* 0: it does not */
    uint64_t review_ms; /* when help is next considered */
    uint32_t room_on;   /* the agent on which room is being made for it; 0: none */
};

/* A slot has a note only while it has a reminder or a want of its own. */
struct slot_note {
    struct reminder reminder;
    struct want *want;
    uint64_t waiting_ms; /* since when its new copy has waited for a machine; 0: it does not */
    struct stranded stranded;
    struct drain_wait drains[2]; /* of its copy, and of its old one */
    uint32_t displaced_to;       /* the agent that was planned for the successor of its displaced copy; 0: none */
};

struct surplus { /* of one revision of a service; all zeros before the first check */
    uint64_t since_ms;
    uint64_t next_ms;  /* of the next pass over the slots */
    uint64_t limit;    /* copies with a higher position may go; 0: none may yet */
    uint64_t released; /* and so may that of this slot, to free resources */
    bool over;         /* all may go */
    bool starving;     /* the last pass has found a reason to free resources */
    struct surplus_pass {
        uint64_t at; /* the last slot that it has seen; 0: no pass is under way */
        uint32_t lacking, serving, kept;
        uint64_t limit;
        uint64_t starved, in_its_way; /* a remaining slot without a machine, and a surplus one in whose place it fits */
        bool leaving;                 /* a surplus copy is about to free its place */
    } pass;
};

struct grouped_copy {
    uint64_t version; /* 0: there is none */
    struct group_keys keys;
};

struct census {          /* of one revision of a global service */
    uint64_t next_ms;    /* of the next pass over machines and slots */
    struct bits allowed; /* empty slots for which the last pass has found a machine */
    struct census_pass {
        uint32_t agent; /* the last one that it has seen */
        uint64_t slot;  /* likewise; 0 while it looks at the machines */
        uint64_t items;
        uint64_t lacking, taken; /* machines without a copy, and those of them that have a slot */
        uint64_t last_held;      /* the highest position that is needed */
        struct bits allowed, spare;
    } pass;
};

struct cold_wait {
    uint64_t asked_ms;   /* when a slot last asked; 0: none has */
    uint64_t begun_ms;   /* when the first one did */
    uint64_t since_ms;   /* COLD_WAIT_MS counts from here */
    uint64_t vouched_ms; /* when `vouched` last changed */
    uint64_t begun_wall_s;
    uint64_t vouched; /* stands for the set of older copies that were found running */
    bool held;        /* the last answer */
};

struct pull_targets { /* the machines that pull the image for the service's next copies */
    struct slab_table by_slot;
    struct headcount by_agent;
    struct bits failed_agents;
    struct bits unfit_agents; /* those that have failed a start check of unfit_version */
    uint64_t unfit_version;
};

struct service_note {
    uint64_t number;
    uint64_t held_by;  /* of the service, when it was last followed */
    uint64_t revision; /* these three decide the steps of all slots, so a change has them all looked at */
    uint32_t phase;
    bool proven;
    uint32_t gates; /* service_gates at the last visit */
    struct surplus surplus;
    struct headcount zones;            /* of its slots */
    struct version_groups *by_version; /* group_counts.c */
    bool counted;                      /* each slot has been looked at in this term, so those are whole */
    bool regrouped;                    /* they have changed since its wants were last tried */
    struct census census;
    struct cold_wait cold;
    struct pull_targets pulls;
    struct precedence precedence;
    struct room_request room;
    struct volume_launch volume_launch;
    uint64_t port_wait_version, port_wait_ms; /* port_wait.c: the version that waits, and since when */
    uint64_t unmet_version;                   /* port_wait.c: a dependency failed before all its conditions were met */
    uint64_t handover_ms;                     /* when handover_holds last searched */
    bool hands_over;                          /* its result */

    struct bits changed; /* slots to look at */
    bool walking;        /* and all behind `walked` */
    uint64_t walked;
    struct bits queued; /* slots that await their turn (slot_awaits_turn) */
    uint32_t turns;     /* passes over those that are due */
    uint64_t turn_at;

    struct bits launching; /* slots whose launch is under way */
    uint64_t scouting;     /* the last of them whose copy is to look an image up */
    uint32_t commands;     /* others that are under way; it is not visited meanwhile */
    uint32_t claiming;     /* commands that give a slot its volumes; no other slot may choose one meanwhile */
    struct queue groups;   /* struct want.in_service: shared by slots */
    struct queue singles;  /* likewise: of one slot */
    bool singles_turn;     /* wants_take_turn */
    bool barred;           /* one of those is kept from a machine for a time */
    uint64_t retry_ms, zone_ms, unbar_ms;
    struct reminder reminder;
};

struct handover { /* slot_reservations.c */
    uint64_t stack, service;
    uint32_t agent;
    struct resources_need need; /* including what the slot's copy uses there */
    uint64_t until_ms;          /* it expires then, unless its stack is still being changed */
    uint64_t taken_ms;          /* since when its slot has waited for a launch, or 0 */
    bool is_new;                /* the slots that already wait have not been offered it */
};

#define CREATIONS_MAX 16

struct creation { /* a proposed launch that will create replicated volumes */
    struct volume_launch launch;
    uint64_t bytes;
};

struct planner {
    struct planner_view view;
    struct planner_now now;
    bool leads;
    int64_t work; /* left in this piece */
    uint32_t under_way;

    struct slab_table services; /* struct service_note */
    struct slab_table slots;    /* struct slot_note */
    struct ranking reminders;
    struct bits due;      /* services to visit */
    struct bits mounting; /* services with a version that has volumes */
    bool volumes_changed;
    uint64_t volumes_ms; /* when the services are next told of that */
    uint64_t volumes_mark;
    struct creation creations[CREATIONS_MAX]; /* a ring of the latest */
    unsigned creation_count;
    uint32_t level;
    uint64_t due_at, audited;

    struct slab_table silent; /* by agent: when it was last seen without a link while it had a new copy */
    uint32_t probed;          /* all_machines_away goes on behind this agent */

    /* sequence.c */
    struct bits needed;       /* services on which one depends that is ending */
    uint64_t needed_until_ms; /* from when they are found anew */

    /* port_wait.c */
    struct bits port_wait_exempt; /* hashed names of services */

    /* precedence.c */
    struct bits contenders; /* services that may be constrained and lack a copy */

    /* room_requests.c */
    struct bits room_seekers; /* services with a slot that may be waiting for a machine */
    uint64_t room_at, room_ms;

    /* stranded.c */
    struct slab_table standby_needs; /* struct resources, by agent: what the writers of its secondaries need */
    bool standby_needs_known;

    /* zone_spread.c */
    bool zoned; /* an agent has had a zone in this term */
    bool zones_stale;
    uint64_t zones_ms;             /* when they may next be counted */
    uint32_t zone_count;           /* of the agents that take copies */
    struct slab_table zoned_slots; /* uint64_t: the zone that a slot counts for */
    struct zone_tally {
        uint32_t last, agents; /* that were counted; 0: no count is under way */
        bool any;              /* of them has a zone */
        struct headcount zones;
    } zone_tally;

    struct slab_table grouped_slots; /* struct grouped_copy[2]: what a slot's copy and its old one count for */

    struct slab_table handovers; /* struct handover, by the slot that has its reservation */
    uint64_t handovers_ms;       /* when they are reviewed next */

    /* These outlive the term. */
    bool reservations_stale; /* those behind `reservation_at` are derived anew */
    uint64_t reservation_at;
    bool reservations_loading; /* likewise those of all slots of the services behind `loaded` */
    uint64_t loaded, loaded_slot;
    struct slab_table suspicions; /* suspects.c, by service */
};

/* Has all slots of the service looked at. */
static inline void walk_begin(struct planner *p, struct service_note *note) {
    note->walking = true;
    note->walked = 0;
    (void)bits_add(&p->due, note->number);
}

/* reminders.c */
void service_note_mark(struct planner *p, struct service_note *note);
void service_retry_later(struct planner *p, struct service_note *note);
void slot_mark(struct planner *p, struct service_note *note, uint64_t slot);
struct slot_note *slot_note_make(struct planner *p, uint64_t service, uint64_t slot);
/* Sets when the slot is looked at again, and drops a note that has no use. UINT64_MAX: when it changes. */
void slot_remind(struct planner *p, uint64_t service, uint64_t slot, uint64_t at_ms);
void service_remind(struct planner *p, struct service_note *note, uint64_t at_ms);
/* False: it is not under way, and the service is visited again later. `command` is NULL if it could not be made. */
bool planner_propose(struct planner *p, struct service_note *note, const struct command *command,
                     struct planner_ticket ticket);

/* visit.c */
void service_visit(struct planner *p, struct service_note *note, const struct service *service);

/* wants.c */
/* Whether the slot's launch waits until another copy has found the digest of its version (builds.h). */
bool want_awaits_digest(const struct planner *p, const struct service_note *note, const struct slot *slot);
/* The slot waits for a machine: for `home`, or for any if that is NULL. Returns whether no machine takes it. */
bool want_join(struct planner *p, struct service_note *note, const struct slot *slot, const struct agent *home,
               uint32_t pulled_on);
void want_leave(struct planner *p, struct service_note *note, uint64_t slot);
bool want_has(const struct planner *p, const struct service_note *note, uint64_t slot);
bool want_is_parked(const struct planner *p, const struct service_note *note, uint64_t slot); /* no machine takes it */
/* Whether the slot has a want that would accept the agent, apart from constraints and resources. */
bool want_admits(struct planner *p, struct service_note *note, uint64_t slot, const struct agent *agent);
/* Returns a waiting slot, or 0. Repeated calls go through the service's wants in turn. */
uint64_t wants_take_turn(struct service_note *note);
/* Whether some machine would take the successor of the slot's copy. */
bool want_probe(struct planner *p, struct service_note *note, const struct slot *slot);
/* Ranks the agent as the slot's launch will after its old copy has stopped. `planned` other copies will go there. */
uint64_t want_forecast(struct planner *p, struct service_note *note, const struct slot *slot, const struct agent *agent,
                       uint32_t planned);
/* Returns how many slots wait that could go to any machine, and replace nothing. */
uint64_t wants_plain(const struct service_note *note);
void wants_retry(struct service_note *note);
/* Frees the groups without a slot, unless `keep`. True: one waits for a time, so the service has to be visited soon. */
bool wants_tidy(struct planner *p, struct service_note *note, bool keep);
void wants_drop(struct service_note *note);

/* pull_first.c */
void pull_targets_init(struct pull_targets *targets);
void pull_targets_done(struct pull_targets *targets);
/* Whether the step must wait for an image. It may propose a command. Ask again after POLL_MS. */
bool pull_holds(struct planner *p, struct service_note *note, const struct slot *slot, enum step step);
/* Keeps the image of the slot's next copy until that copy runs. True: call it again after POLL_MS. */
bool pull_follow(struct planner *p, struct service_note *note, uint64_t slot);
/* Returns the agent that has pulled the image for the slot's next copy, or 0. */
uint32_t pull_agent(const struct planner *p, const struct service_note *note, const struct slot *slot);

/* surplus.c */
typedef bool (*slot_parked)(const struct planner *p, const struct service_note *note, uint64_t slot);
/* Goes on judging which copies may go. Returns when it has to be called again; UINT64_MAX: never. */
uint64_t surplus_judge(struct planner *p, struct service_note *note, const struct service *service, slot_parked parked);
/* Whether the slot's STEP_retire waits. All slots are looked at when that may have changed. */
bool surplus_holds(const struct state *state, const struct service_note *note, const struct slot *slot);

/* sequence.c */
/* Whether the slot's launch waits for what its version depends on. Ask again after POLL_MS. */
bool cold_start_holds(struct planner *p, struct service_note *note, const struct slot *slot);
/* Whether a stopped service keeps its copies and its record, until the stopped ones that depend on it have ended. */
bool end_holds(struct planner *p, const struct service *service);
/* Whether a removed service keeps its copies until the proxy has loaded the service that takes over its routes. */
bool handover_holds(struct planner *p, struct service_note *note, const struct service *service);

/* stranded.c */
/* Call it for a slot whose launch is due, and that has a home. True: call it again after POLL_MS. */
bool stranded_help(struct planner *p, struct service_note *note, const struct slot *slot, const struct home *home);
struct displacement;
/* Proposes those moves of the plan that have not begun. */
void displacement_propose(struct planner *p, const struct displacement *plan, const struct slot *waiting);
/* Whether one more copy, after `planned` others of the version, would leave too little for a failover to the agent. */
bool takes_standby_room(struct planner *p, const struct version *version, const struct agent *agent, uint32_t planned);
void standby_needs_clear(struct planner *p);

/* early_switch.c */
/* Returns STEP_switch, STEP_switch_worker or STEP_none for a slot that passes slot_may_switch. The result changes only
 * with a report about one of its copies. */
enum step early_switch_step(const struct state *state, const struct slot *slot);

/* global.c */
/* Goes on counting, and sets *count at the end. Returns when it has to be called again; UINT64_MAX: never. */
uint64_t census_take(struct planner *p, struct service_note *note, const struct service *service, uint32_t *count);
void census_clear(struct census *census);
/* Returns what becomes of the step that is due, which changes only for a global service. */
enum step global_step(const struct planner *p, const struct service_note *note, const struct slot *slot, enum step due);

/* slot_reservations.c */
void reservation_follow(struct planner *p, uint64_t slot);
void reservation_task_follow(struct planner *p, const struct task *task);
void reservations_run(struct planner *p);
/* The slot is about to ask for a machine, and takes what its stack's deployment has freed. */
void handover_take(struct planner *p, const struct slot *slot);
/* On a follower: the slot has changed, and may have launched a copy with a handover. */
void handover_infer(struct planner *p, const struct slot *slot);
/* On a follower: ends the handovers of stacks that are no longer being changed. */
void handovers_prune(struct planner *p);
bool handovers_due(const struct planner *p);
void handovers_clear(struct planner *p);

/* zone_spread.c */
void zones_reset(struct planner *p); /* no service has a note */
void zones_agent_changed(struct planner *p, const struct agent *agent);
bool zones_due(const struct planner *p);
/* Returns false while it is not yet known whether agents have zones. No copy may be placed then. */
bool zones_run(struct planner *p);
/* The slot counts for the zone of this agent, or for none if that is NULL. */
void zone_slot_set(struct planner *p, struct service_note *note, uint64_t slot, const struct agent *agent);
/* The same with the agent of its newest copy. The slot may have been dropped. */
void zone_slot_follow(struct planner *p, struct service_note *note, uint64_t slot);
/* Returns by how many the agent's zone has more of the service's other copies than the emptiest zone. */
uint32_t zone_crowding(const struct planner *p, struct service_note *note, uint64_t slot, const struct agent *agent);

/* group_counts.c */
/* The slot counts as the state has it, unless its launch is under way. It may have been dropped. */
void group_slot_follow(struct planner *p, struct service_note *note, uint64_t slot);
/* The slot's launch is proposed. */
void group_slot_set(struct planner *p, struct service_note *note, const struct slot *slot, const struct agent *agent);
/* Whether the rules allow one more copy of the version on the agent; *ret_crowding is as groups_refuse has it. */
bool group_admits(struct service_note *note, const struct version *version, const struct agent *agent,
                  uint32_t *ret_crowding);
void group_counts_done(struct service_note *note);

/* suspects.c */
void suspects_init(struct planner *p);
void suspects_follow(struct planner *p, const struct touched_record *touched);
/* Whether the job's run should keep away from the agent, because earlier ones have failed there. */
bool suspects_avoid(const struct planner *p, const struct slot *run, uint32_t agent);

#endif
