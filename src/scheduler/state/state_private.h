/* SPDX-License-Identifier: Apache-2.0
 * The inside of struct state, for the files of the pure core only: records, their indexes, and the few functions
 * through which every change goes. Nobody else includes this.
 *
 * Each function below keeps the indexes, sums and counters in step, and marks the record as touched. After each
 * command, state_settle hashes the touched records again. A record must be touched *before* any encoded field changes,
 * so that a running snapshot can save its old content. */
#ifndef CONCLAVE_SCHEDULER_STATE_PRIVATE_H
#define CONCLAVE_SCHEDULER_STATE_PRIVATE_H

#include "base/bits.h"
#include "base/blobs.h"
#include "base/buf.h"
#include "base/map.h"
#include "base/slab.h"
#include "scheduler/state/command.h"
#include "scheduler/state/interned.h"
#include "scheduler/state/state.h"

#define TABLES_WITH_MODULES
#include "scheduler/state/tables.h"
#undef TABLES_WITH_MODULES

struct end_record { /* the last of a snapshot */
    END_RECORD(RECORD_FIELD_MEMBER)
};

struct scratch { /* for the encoding of one record */
    uint8_t *data;
    size_t cap;
};

/* The TaskStatus of the current command, as it arrived. The task is hashed with it when the command ends, which saves
 * rebuilding it from the compact form. */
struct told_status {
    const struct task *task; /* NULL: none */
    struct bytes status;     /* borrowed from the command */
};

/* A snapshot that is under way (state_snapshot_begin). Its records are those with numbers below `end`; each is written
 * once: by the walk, or before its first change or its end, whichever comes first. */
struct epoch {
    bool active;
    uint64_t round;                /* of slab_mark; counts from 1 */
    enum record_kind kind;         /* where the walk is: RECORD_AGENT to RECORD_LAST, then behind */
    uint64_t next;                 /* first number of `kind` that it has not passed */
    uint64_t end[RECORD_LAST + 1]; /* by kind */
    uint64_t records, written;     /* that there are, that are written */
    struct hash128 hash;           /* of the state when it began */
    struct buf ready;              /* records that changed, as they were; at most all that there are */
    size_t ready_at;               /* what is handed out of it */
};

struct holdings { /* holdings.c */
    struct map index;
    struct holding *first;
};

struct state {
    GLOBALS_RECORD(RECORD_FIELD_MEMBER)
    struct leader_record leader;
    struct bytes earlier_terms, removed_volumes; /* timeline.c; apply must not decide by them */
    struct config_record config;
    struct member_record members[STATE_MEMBERS_MAX]; /* by id */
    uint32_t member_count;
    char cluster_name[9]; /* from cluster_id */

    /* records */
    struct slab_table agents, frameworks, roles, tasks;
#define TABLE_MEMBER(number, name, fields, type, size, summary, member, ...) struct slab_table member;
    TABLES(TABLE_MEMBER)
#undef TABLE_MEMBER
    struct queue history; /* struct task.in_history, oldest first */
    struct queue removed; /* struct framework.in_removed, oldest first */

    /* derived */
    struct map revoked_agents; /* by certificate, which several may share */
    struct map agent_ids, agent_uuids, framework_ids, role_names, task_ids;
#define INDEX_MEMBER(name) struct map name;
    TABLE_INDEXES(INDEX_MEMBER)
#undef INDEX_MEMBER
    bool secrets_left; /* some secret has `left` set */
    struct holdings holdings;
    uint32_t quota_roles; /* quota.h */
    uint64_t quota_changes;
    struct slab_table volumes_moving; /* has the numbers of those in VOLUME_MOVING */
    struct slab_table host_paths;     /* likewise of those that are host paths */
    struct slab_table replicated;     /* and of those that are replicated */
    uint32_t agents_by_status[AGENT_STATUSES], frameworks_by_status[FRAMEWORK_STATUSES];
    uint64_t tasks_now[TASK_STATES];
    uint64_t tasks_live, tasks_completed;
    uint64_t tasks_kept;           /* completed ones that slots keep */
    struct hash128 hash;           /* of all records but the first ones (head_record) */
    uint64_t bytes, history_bytes; /* that the same records count for, and completed tasks among them (bounds.h) */

    struct epoch epoch;

    /* memory */
    struct interned interned;
    struct blobs blobs; /* what tasks own: task_storage.c */
    struct command_arena arena;
    struct scratch *scratch; /* apart, so that readers of a const state may use it */
    struct scratch *packing; /* likewise, for statuses */
    struct touched_record *touched;
    size_t touched_count, touched_cap;
    struct bits restocking, restocked; /* roles with a quota whose reservations this command, and the last, changed */
    size_t settled_count;              /* records in `touched` that the last command changed */
    struct told_status told;
};

/* What one apply function works with. */
struct apply {
    struct state *state;
    uint64_t index;
    uint32_t n;
    uint64_t wall_ms;
    struct outcome *outcome;
    struct effects *effects;
    /* for the checks of services (apply_services.h) */
    struct service_sums *sums;
    const char *subject;     /* the name of the service that the sums leave out, or NULL */
    const void *uncontested; /* a specification whose ports and host names nobody else has, or NULL */
    bool restores;           /* the puts are those of a stack rollback, which may take back a removal */
};

/* ---- memory.c: texts and bytes that records own ---- */
char *text_copy(const char *text); /* CHECKs memory; NULL gives "" */
/* Replaces the content; the same bytes leave it alone. */
void text_set(char **text, const char *value);
void bytes_set(struct bytes *bytes, const uint8_t *data, size_t len);
void bytes_done(struct bytes *bytes);
/* Both make room for `room` bytes. scratch_reserve discards the content, and scratch_grow keeps the first `len`
 * bytes. */
uint8_t *scratch_reserve(struct scratch *scratch, size_t room);
uint8_t *scratch_grow(struct scratch *scratch, size_t len, size_t room);
void hash_store(struct hash128 hash, uint8_t ret[16]); /* low half first */

/* ---- state.c: life ---- */
/* Swaps two states, and cancels any snapshot that is under way in them. */
void state_swap(struct state *a, struct state *b);

/* ---- table_hooks.c: all tables of tables.h ---- */
void tables_init(struct state *state);
void tables_done(struct state *state);
void *tables_put(struct state *state, enum record_kind kind, uint64_t number); /* an empty record for the loader */
/* Both return NULL, or the first fault. */
const char *tables_link(struct state *state);
const char *tables_fault(const struct state *state, const char **ret_table);

/* ---- lookup.c: indexes ---- */
void state_name_cluster(struct state *state); /* cluster_name from cluster_id */
struct slab_table *table_of(const struct state *state, enum record_kind kind);
uint64_t table_end(const struct state *state, enum record_kind kind); /* the number that its next record gets */
uint64_t task_key_hash(uint32_t framework, const char *id);
struct agent *agent_get(const struct state *state, uint32_t number);
struct framework *framework_get(const struct state *state, uint32_t number);
struct framework *framework_find(const struct state *state, const char *id);
struct task *task_find(const struct state *state, uint32_t framework, const char *id);

/* ---- task_storage.c: what a task owns outside its record ---- */
/* Copies the id, the role's number, the name (without its NUL) and the resources into a new task. Call it only once. */
void task_launch_set(struct state *state, struct task *task, const char *id, uint32_t role, struct bytes name,
                     const struct resources *resources);
/* The canonical bytes of its resources (wire/resources.h): these two, one behind the other; borrowed. */
void task_resources_bytes(const struct task *task, struct bytes *ret_shared, struct bytes *ret_own);
/* Its TaskInfo, or its status as task_status.c keeps it; no bytes: nothing. */
void task_sent_set(struct state *state, struct task *task, const uint8_t *data, size_t len);
void task_sent_done(struct state *state, struct task *task);
struct bytes task_sent(const struct task *task);
void task_done(struct state *state, struct task *task); /* frees it all */

/* ---- ended_tasks.c: a live task whose latest state is terminal is counted, from then until it is completed ---- */
void ended_add(struct agent *agent, uint32_t framework);
void ended_drop(struct agent *agent, uint32_t framework);
bool ended_sound(const struct agent *agent); /* the counts are those of its tasks */

/* ---- task_status.c ---- */
/* Stores the status of an update. The task must be confirmed, and must already have the update's uuid. */
void task_status_set(struct state *state, struct task *task, const uint8_t *data, size_t len);
/* Makes a confirmed task's status independent of its agent's record. Call it before the task is completed. */
void task_status_complete(struct state *state, struct task *task);

/* ---- change.c, touch.c: changes ---- */
/* Puts the zeroed record of `number` into its table with empty queues; the caller fills it and then calls *_index. */
struct agent *agent_put(struct state *state, uint32_t number);
void agent_index(struct state *state, struct agent *agent);
/* Adds a revoked agent to the index of their certificates, or takes it out. */
void revoked_index(struct state *state, const struct agent *agent);
void revoked_unindex(struct state *state, const struct agent *agent);
struct framework *framework_put(struct state *state, uint32_t number);
void framework_index(struct state *state, struct framework *framework);
struct task *task_put(struct state *state, uint64_t number);
/* Adds a task whose record is filled in to the index of ids and to its queues; a completed one to the history. If it
 * holds resources, `taken`, they are added to the sums of its agent, framework and role, where there is room for them.
 * Its framework exists, and so does its agent unless the task is completed. */
void task_index(struct state *state, struct task *task, const struct resources *taken);
/* The same without its id in the index, and without touching the record. */
void task_join(struct state *state, struct task *task, const struct resources *taken);

/* The agent has no task that is not completed; its record ends. */
void agent_forget(struct state *state, struct agent *agent);
void agent_set_status(struct state *state, struct agent *agent, enum agent_status status);
void framework_set_status(struct state *state, struct framework *framework, enum framework_status status);

/* Gives the task a master-generated state, without uuid or status. `reason_text` may be NULL. An unacknowledged update
 * is discarded. It counts as new when the agent repeats it. */
void task_set_generated(struct state *state, struct task *task, uint32_t new_state, int mesos_reason,
                        const char *reason_text, uint64_t wall_ms);
/* State that the agent reported; clears reason and message, leaves uuid and status to the caller. */
void task_set_state(struct state *state, struct task *task, uint32_t new_state, uint64_t wall_ms);
/* Stops counting its resources; true if it did hold any until now. */
bool task_release(struct state *state, struct task *task);
/* Its launch is known to have reached the agent: TaskInfo is needed no more. */
void task_confirm(struct state *state, struct task *task);
/* Moves a task into the history. Its state must be terminal, and its resources released. */
void task_complete(struct state *state, struct task *task);
/* Whether its framework is removed, and the sweep has not reached the task yet. */
bool task_unswept(const struct state *state, const struct task *task);
void task_forget(struct state *state, struct task *task); /* completed: out of the history and the state */
/* Its slot keeps it no more. If it is completed it is forgotten. */
void task_leave_slot(struct state *state, struct task *task);
void framework_remove(struct state *state, struct framework *framework);
/* Drops the oldest records over the bounds of the configuration; does nothing if the last command ended nothing and the
 * bounds are the same. */
void history_trim(struct state *state, bool bounds_changed);

/* Before the record changes. */
void agent_touch(struct state *state, struct agent *agent);
void framework_touch(struct state *state, struct framework *framework);
void role_touch(struct state *state, struct role *role);
void task_touch(struct state *state, struct task *task);
/* The same for a record of a table in tables.h; and before one of those is dropped. Both return the record. */
void *tally_touch(struct state *state, enum record_kind kind, uint64_t number);
struct record_tally *record_tally_of(enum record_kind kind, void *record);
void *tally_forget(struct state *state, enum record_kind kind, uint64_t number);
/* Adds an empty, touched record to such a table, and returns it. */
void *record_put(struct state *state, enum record_kind kind, uint64_t number);
/* Drops a record that this command has not touched. The caller removes it from indexes and frees derived members. */
void record_drop(struct state *state, enum record_kind kind, uint64_t number);
/* The second half of record_drop, for a record that tally_forget has returned. */
void record_free(struct state *state, enum record_kind kind, void *record);
void state_settle(struct state *state);
/* Whether the agent's sum of used resources can hold these too. The sum may exceed what the agent has. */
bool agent_counts(const struct agent *agent, const struct resources *taken);
bool framework_fits(const struct framework *framework, const struct resources *wanted);

/* ---- roles.c ---- */
struct role *role_get(const struct state *state, uint32_t number);
struct role *role_find(const struct state *state, const char *name);
uint32_t role_depth(const char *name); /* how many records it may need: its own, and of those above */
/* These count a role's uses up and down. The first use creates its record, and the end of the last one drops it. */
struct role *role_use(struct state *state, const char *name);
void role_leave(struct state *state, uint32_t number);
/* What the tasks under a role hold counts for it and for all above it. */
bool role_fits(const struct state *state, uint32_t number, const struct resources *wanted);
void role_hold(struct state *state, uint32_t number, const struct resources *taken);
void role_release(struct state *state, uint32_t number, const struct resources *taken);
/* The agent of a task that holds these is no longer active; or it is again, or the task has ended. */
void role_away(struct state *state, uint32_t number, const struct resources *taken, bool away);
/* For a state that is loaded: a record from its bytes, and then the uses by roles and frameworks. NULL, or what is
 * wrong. */
struct role *role_put(struct state *state, uint32_t number);
void role_index(struct state *state, struct role *role);
const char *roles_link(struct state *state);

/* ---- stock.c ---- */

/* Derives the agent's stock anew. Call it after a change of its total, status, reservations or volumes. */
void agent_restock(struct state *state, struct agent *agent);
/* The same in less time, after a conversion whose `from` was free has changed the records. */
void agent_convert(struct state *state, struct agent *agent, const struct resources *from, const struct resources *to);
/* Follows each change of `used`. */
void agent_use_follow(struct agent *agent);
/* The agent's record ends. */
void agent_unstock(struct state *state, struct agent *agent);
/* Returns NULL, or why an agent cannot have this stock. Its roles count as new. */
const char *stock_refusal(const struct state *state, const struct resources *stock);
/* Counts in or out what a task of the role holds of reservations. */
void role_hold_reserved(struct state *state, uint32_t number, const struct resources *taken, bool holds);
/* For a state that is loaded, after its volumes and before its tasks. NULL, or what is wrong. */
const char *stocks_link(struct state *state);
/* These derive all of it anew. NULL, or what is wrong. */
const char *stock_fault(const struct state *state, const struct agent *agent);
const char *role_reserved_fault(const struct state *state, const struct role *role);

/* ---- services/locks.c ---- */

void lock_join(struct state *state, const struct lock *lock);
void lock_drop(struct state *state, uint64_t task); /* this command has not made it */
/* Leases may have been granted that the state does not know of. No lock is taken until the longest one has ended. */
void locks_close(struct state *state);
void locks_begin_incarnation(struct state *state);
const char *locks_link(struct state *state);
const char *locks_fault(const struct state *state);

/* ---- operations.c ---- */

void operation_join(struct state *state, struct operation_record *operation);
void operation_drop(struct state *state, const struct operation_record *operation); /* this command has not made it */
const char *operations_link(struct state *state);
const char *operations_fault(const struct state *state);

/* ---- principals.c, audit.c ---- */
void principal_index(struct state *state, const struct principal *principal);
void principal_drop(struct state *state, uint64_t number);
/* NULL, or what is wrong with these fields of a principal. */
const char *principal_fault(const char *name, const char *kind, const char *rights);
const char *principals_link(struct state *state);
/* Records the command that was just applied, if it is an operator's change. */
void audit_note(const struct apply *a, const struct command *command);

/* ---- network_change.c ---- */
/* Each gives away what is free. The address of a copy must lie in a block of its agent. */
struct address_block *block_add(struct state *state, const struct agent *agent, uint32_t base);
void lease_to_copy(struct state *state, const struct task *task, uint32_t address);
void lease_to_service(struct state *state, const char *stack, const char *service, uint32_t address);
/* Both drop records that this command has not changed. The blocks must have no leases. */
void lease_drop(struct state *state, const struct lease *lease);
void blocks_drop(struct state *state, struct agent *agent);
/* Both return NULL, or what is wrong. The first lets the records of a snapshot join, after those of services have. */
const char *networks_link(struct state *state);
const char *networks_fault(const struct state *state);

/* ---- snapshot.c ---- */
/* The record changes or goes: a snapshot that is under way and has not written it yet does so now. */
void epoch_save(struct state *state, enum record_kind kind, uint64_t number);

/* ---- join_tokens.c ---- */

/* Drops the tokens that have expired by that time. */
void join_tokens_expire(struct state *state, uint64_t wall_ms);

/* ---- maintenance.c ---- */

/* Adds a record that is filled in to the index of names. NULL, or what is wrong with it. */
const char *maintenance_index(struct state *state, const struct maintenance *machine);
void maintenance_drop(struct state *state, const struct maintenance *machine);
const char *maintenance_link(struct state *state);
uint64_t machine_name_hash(const char *hostname, const char *ip);
bool machine_names_equal(const char *hostname, const char *ip, const char *other_hostname, const char *other_ip);
/* Whether the agent has the marks of this machine, or none if it is NULL. */
bool agent_marked_as(const struct agent *agent, const struct maintenance *machine);
/* NULL, or how an agent contradicts the schedule. */
const char *maintenance_fault(const struct state *state);

/* ---- secrets.c ---- */
void *secret_put(struct state *state, uint64_t number); /* empty and touched */
/* Makes a record that is filled in the newest version of its name. */
void secret_join(struct state *state, struct secret *secret);
void secret_drop(struct state *state, uint64_t number);
/* Counts a version of a service in (1) or out (-1) for the secrets that it mounts. */
void secrets_count(struct state *state, const struct version *version, int by);
/* Has secrets_sweep look at the secret. */
void secret_leave(struct state *state, uint64_t number);
/* Drops what has lost its use. That waits for the end of the command, whose later puts may name it again. */
void secrets_sweep(struct state *state);
/* Each returns NULL, or what is wrong. The first lets the records of a snapshot join, before its services do. */
const char *secrets_link(struct state *state);
const char *secrets_fault(const struct state *state);

/* ---- members.c: masters ---- */
/* Appends a record; its id is above all others, and there is room. */
void member_put(struct state *state, uint64_t id, const char *peer, const char *http, const char *link);
void member_drop(struct state *state, uint32_t i);
void members_done(struct state *state);
/* NULL, or what is wrong. */
const char *members_fault(const struct state *state);

/* ---- invariants.c: what a record must be by itself and beside the records it names ---- */
/* NULL, or what is wrong (static text). */
const char *globals_fault(const struct state *state);
const char *agent_fault(const struct state *state, const struct agent *agent);
/* Returns a fault if a task was launched that the agent should not have got, or NULL. All its tasks must have
 * joined. */
const char *agent_use_fault(const struct agent *agent);
const char *framework_fault(const struct state *state, const struct framework *framework);
const char *role_fault(const struct state *state, const struct role *role);
/* These check a task's own fields, their consistency with its agent and framework, and both. */
const char *task_own_fault(const struct state *state, const struct task *task);
const char *task_place_fault(const struct state *state, const struct task *task);
const char *task_fault(const struct state *state, const struct task *task);
/* The part of state_check about the histories and the totals of all tasks. */
int state_check_orders(const struct state *state, struct err *err);

/* ---- record.c: the bytes of records ---- */
/* Writes the record into state->scratch->data and returns its length. `hashed`: each Mesos message is replaced by its
 * hash. */
size_t record_bytes(const struct state *state, enum record_kind kind, const void *record, bool hashed);
/* Returns the record's hash. *ret_bytes is its counted size (bounds.h). */
struct hash128 record_hash(const struct state *state, enum record_kind kind, const void *record, uint32_t *ret_bytes);
/* Fills a record, new (task_put) or not, from bytes that may be anything; the scratch buffers are used. ERR_CORRUPT,
 * ERR_INCOMPATIBLE: a field that this program does not have. What was taken until then stays. */
int record_read(struct state *state, enum record_kind kind, void *record, const uint8_t *data, size_t len,
                struct err *err);
uint64_t record_number(const uint8_t *data, size_t len); /* the first field, 0: none */
/* Gives each field of a zeroed record its default, so texts become "". */
void record_begin(struct state *state, enum record_kind kind, void *record);
/* Free what a record owns, not the record. */
void leader_record_done(struct leader_record *leader);
void member_record_done(struct member_record *member);
void agent_done(struct agent *agent);
void framework_done(struct framework *framework);
void role_done(struct role *role);
void record_fields_done(enum record_kind kind, void *record); /* of a table in tables.h; only the stored fields */
/* The globals, the leader, the configuration and the masters, by their place from 0; false: there are no more. */
bool head_record(const struct state *state, uint32_t i, enum record_kind *ret_kind, const void **ret);

#endif
