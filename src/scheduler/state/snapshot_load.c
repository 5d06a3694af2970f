/* SPDX-License-Identifier: Apache-2.0
 * Reads a snapshot. Each record is decoded into a separate state as it arrives, in any order. References, sums,
 * histories and the hash are checked at the end, because they need all records. Then the tasks are counted in: the
 * completed ones in the order of their completion, the live ones by number, as they once came. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/format.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/level.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/snapshot.h"
#include "scheduler/state/state_private.h"
#include "scheduler/state/timeline.h"

/* ---- one record ---- */

#define REST_MAX (SNAPSHOT_RECORD_BYTES + SNAPSHOT_RECORD_MAX)

struct state_loader {
    struct state *state; /* made aside */
    struct buf rest;     /* a record (or the magic) whose end has not come yet */
    uint64_t at;         /* bytes of all before `rest` */
    uint64_t records;
    bool begun, ended; /* the magic, the end record have been taken */
    bool headed;       /* so have globals, leader, configuration and masters */
    int failed;        /* what went wrong first */
    struct err *err;   /* of the call */

    struct task **completed; /* as they came */
    size_t completed_count, completed_room;
};

static int corrupt(struct state_loader *r, const char *what) {
    return err_set(r->err, ERR_CORRUPT, "snapshot record %" PRIu64 " (byte %" PRIu64 "): %s", r->records, r->at, what);
}

static int read_into(struct state_loader *r, enum record_kind kind, void *record, const uint8_t *data, size_t len) {
    int rc = record_read(r->state, kind, record, data, len, r->err);
    return rc ? err_wrap(r->err, "snapshot record %" PRIu64 " (byte %" PRIu64 ")", r->records, r->at) : 0;
}

/* The number of a record that its table does not have yet, or 0. */
static uint64_t number_new(struct state_loader *r, const struct slab_table *table, uint64_t next, const uint8_t *data,
                           size_t len) {
    uint64_t number = record_number(data, len);
    if (number == 0 || number >= next) return (void)corrupt(r, "number"), 0;
    return slab_get(table, number) ? (void)corrupt(r, "number twice"), 0 : number;
}

static int config_take(struct state_loader *r, const uint8_t *data, size_t len) {
    int rc = read_into(r, RECORD_CONFIG, &r->state->config, data, len);
    if (rc || r->state->config.level <= level_max()) return rc;
    return err_set(r->err, ERR_INCOMPATIBLE,
                   "the snapshot has feature level %u (version %.40s), but this version (" CONCLAVE_VERSION
                   ") supports levels up to %u",
                   r->state->config.level, r->state->leader.version, level_max());
}

static int member_take(struct state_loader *r, const uint8_t *data, size_t len) {
    if (r->state->member_count == STATE_MEMBERS_MAX) return corrupt(r, "too many masters");
    member_put(r->state, 0, "", "", "");
    return read_into(r, RECORD_MEMBER, &r->state->members[r->state->member_count - 1], data, len);
}

/* What stands before the agents, frameworks and tasks is complete. */
static int head_end(struct state_loader *r) {
    if (r->headed) return 0;
    r->headed = true;
    if (r->state->cluster_set) state_name_cluster(r->state);
    const char *fault = globals_fault(r->state);
    return fault ? corrupt(r, fault) : 0;
}

static int agent_take(struct state_loader *r, const uint8_t *data, size_t len) {
    uint64_t number = number_new(r, &r->state->agents, r->state->agent_next, data, len);
    if (!number) return ERR_CORRUPT;
    struct agent *agent = agent_put(r->state, (uint32_t)number);
    int rc = read_into(r, RECORD_AGENT, agent, data, len);
    if (rc) return rc;
    const char *fault = agent_fault(r->state, agent);
    if (fault) return corrupt(r, fault);
    if (state_agent_by_id(r->state, agent->id) || state_agent_by_uuid(r->state, agent->uuid))
        return corrupt(r, "agent twice");
    agent_index(r->state, agent);
    return 0;
}

static int framework_take(struct state_loader *r, const uint8_t *data, size_t len) {
    uint64_t number = number_new(r, &r->state->frameworks, r->state->framework_next, data, len);
    if (!number) return ERR_CORRUPT;
    struct framework *framework = framework_put(r->state, (uint32_t)number);
    int rc = read_into(r, RECORD_FRAMEWORK, framework, data, len);
    if (rc) return rc;
    const char *fault = framework_fault(r->state, framework);
    if (fault) return corrupt(r, fault);
    if (framework_find(r->state, framework->id)) return corrupt(r, "framework twice");
    framework_index(r->state, framework);
    return 0;
}

static int role_take(struct state_loader *r, const uint8_t *data, size_t len) {
    uint64_t number = number_new(r, &r->state->roles, r->state->role_next, data, len);
    if (!number) return ERR_CORRUPT;
    struct role *role = role_put(r->state, (uint32_t)number);
    int rc = read_into(r, RECORD_ROLE, role, data, len);
    if (rc) return rc;
    const char *fault = role_fault(r->state, role);
    if (fault) return corrupt(r, fault);
    if (role_find(r->state, role->name)) return corrupt(r, "role twice");
    role_index(r->state, role);
    return 0;
}

static void completed_note(struct state_loader *r, struct task *task) {
    if (r->completed_count == r->completed_room) {
        r->completed_room = 2 * r->completed_room + 64;
        struct task **grown = realloc(r->completed, r->completed_room * sizeof *grown);
        CHECK(grown);
        r->completed = grown;
    }
    r->completed[r->completed_count++] = task;
}

static int task_take(struct state_loader *r, const uint8_t *data, size_t len) {
    uint64_t number = number_new(r, &r->state->tasks, r->state->task_next, data, len);
    if (!number) return ERR_CORRUPT;
    struct task *task = task_put(r->state, number);
    int rc = read_into(r, RECORD_TASK, task, data, len);
    if (rc) return rc;
    const char *fault = task_own_fault(r->state, task);
    if (fault) return corrupt(r, fault);
    uint32_t bytes;
    task->hash = record_hash(r->state, RECORD_TASK, task, &bytes);
    if (bytes / BOUNDS_UNIT > UINT16_MAX) return corrupt(r, "size of a task");
    task->units = (uint16_t)(bytes / BOUNDS_UNIT);
    r->state->hash = hash128_add(r->state->hash, task->hash);
    r->state->bytes += bytes;
    if (task->completed) completed_note(r, task);
    return 0;
}

/* Reads a record of a table in tables.h. These records refer to each other, so tables_link validates them later. */
static int table_record_take(struct state_loader *r, enum record_kind kind, const uint8_t *data, size_t len) {
    uint64_t number = number_new(r, table_of(r->state, kind), table_end(r->state, kind), data, len);
    return number ? read_into(r, kind, tables_put(r->state, kind, number), data, len) : ERR_CORRUPT;
}

/* ---- the whole ---- */

#define AHEAD 16 /* tasks whose index entries are prefetched together */

struct named {
    struct task *task;
    uint64_t hash;
};

/* Adds a task to the index of ids, which holds the newest task of each id. Older tasks of that id must be completed.
 * Tasks are added in the order of their numbers, so one that is in the index already is older. */
static int task_name(struct state_loader *r, const struct named *named) {
    struct map *ids = &r->state->task_ids;
    const struct task *task = named->task, *older = task_find(r->state, task->framework, task->id);
    if (older && !older->completed) return corrupt(r, "two tasks of one id");
    if (older)
        map_change(ids, named->hash, older->number, task->number);
    else
        map_put(ids, named->hash, task->number);
    return 0;
}

/* The resources of the task before. Neighbours are mostly launched alike, and then share the bytes of theirs. */
struct last_taken {
    const uint8_t *shared; /* NULL: it had none, or some of its own */
    struct resources resources;
};

static const struct resources *taken_by(const struct task *task, struct last_taken *last) {
    static const struct resources nothing;
    struct bytes shared, own;
    if (!task->holds) return &nothing;
    task_resources_bytes(task, &shared, &own);
    if (own.len > 0 || shared.data != last->shared) {
        resources_done(&last->resources);
        last->resources = task_resources(task);
        last->shared = own.len > 0 ? NULL : shared.data;
    }
    return &last->resources;
}

/* Counts one task in, if its agent and its framework allow it. */
static int task_enter(struct state_loader *r, struct task *task, struct last_taken *last) {
    const char *fault = task_place_fault(r->state, task);
    if (fault) return corrupt(r, fault);
    const struct resources *taken = taken_by(task, last);
    if (task->holds && !(agent_counts(agent_get(r->state, task->agent), taken) &&
                         framework_fits(framework_get(r->state, task->framework), taken) &&
                         role_fits(r->state, task_role(task), taken)))
        return corrupt(r, "more is used than can be");
    task_join(r->state, task, taken);
    return 0;
}

static int completed_compare(const void *a, const void *b) {
    const struct task *x = *(struct task *const *)a, *y = *(struct task *const *)b;
    uint64_t of_x = task_completed_seq(x), of_y = task_completed_seq(y);
    return (of_x > of_y) - (of_x < of_y);
}

static int completed_enter(struct state_loader *r, struct last_taken *last) {
    struct task **completed = r->completed;
    int rc = 0;
    if (completed) qsort(completed, r->completed_count, sizeof *completed, completed_compare);
    for (size_t i = 0; completed && i < r->completed_count && rc == 0; i++) {
        bool same = i > 0 && completed_compare(&completed[i], &completed[i - 1]) == 0;
        rc = same ? corrupt(r, "two tasks in one place of the history") : task_enter(r, completed[i], last);
    }
    return rc;
}

/* Builds the index of task ids, and counts the live tasks in. The tasks are too many for the caches, so one walk does
 * both. It comes last, when their number is known, so the index never has to grow. */
static int tasks_walk(struct state_loader *r, struct last_taken *last) {
    struct named ahead[AHEAD];
    uint64_t number = 0;
    struct task *task = slab_next(&r->state->tasks, 0, &number);
    map_reserve(&r->state->task_ids, slab_count(&r->state->tasks));
    while (task) {
        size_t n = 0;
        for (; task && n < AHEAD; n++) {
            ahead[n] = (struct named){task, task_key_hash(task->framework, task->id)};
            map_prefetch(&r->state->task_ids, ahead[n].hash);
            task = slab_next(&r->state->tasks, number + 1, &number);
        }
        for (size_t i = 0; i < n; i++) {
            int rc = task_name(r, &ahead[i]);
            if (rc == 0 && !ahead[i].task->completed) rc = task_enter(r, ahead[i].task, last);
            if (rc) return rc;
        }
    }
    return 0;
}

static int tasks_enter(struct state_loader *r) {
    struct last_taken last = {0};
    int rc = completed_enter(r, &last);
    if (rc == 0) rc = tasks_walk(r, &last);
    resources_done(&last.resources);
    for (const struct agent *a = state_agent_next(r->state, 0); a && rc == 0; a = state_agent_next(r->state, a->number))
        if (agent_use_fault(a)) rc = corrupt(r, agent_use_fault(a));
    return rc;
}

static int removed_compare(const void *a, const void *b) {
    const struct framework *x = *(struct framework *const *)a, *y = *(struct framework *const *)b;
    return (x->removed_seq > y->removed_seq) - (x->removed_seq < y->removed_seq);
}

static void removed_enter(struct state_loader *r) {
    size_t count = 0, total = slab_count(&r->state->frameworks);
    struct framework **removed = malloc((total + 1) * sizeof *removed);
    CHECK(removed);
    uint64_t number = 0;
    for (struct framework *f = slab_next(&r->state->frameworks, 0, &number); f;
         f = slab_next(&r->state->frameworks, number + 1, &number))
        if (f->status == FRAMEWORK_REMOVED) removed[count++] = f;
    qsort(removed, count, sizeof *removed, removed_compare);
    for (size_t i = 0; i < count; i++)
        queue_push(&r->state->removed, &removed[i]->in_removed); /* state_check sees equal places */
    free(removed);
}

static int end_take(struct state_loader *r, const uint8_t *data, size_t len) {
    struct end_record end = {0};
    uint8_t hash[16];
    r->ended = true;
    int rc = read_into(r, RECORD_END, &end, data, len);
    if (rc) return rc;
    if (end.records != r->records) return corrupt(r, "records are missing");
    quotas_link(r->state);
    const char *fault = roles_link(r->state);
    if (!fault) fault = tables_link(r->state);
    if (!fault) fault = stocks_link(r->state);
    rc = fault ? corrupt(r, fault) : tasks_enter(r);
    if (rc) return rc;
    for (const struct role *role = NULL; (role = state_role_next(r->state, role ? role->number : 0));)
        if (role->uses == 0) return corrupt(r, "a role that nobody uses");
    removed_enter(r);
    state_settle(r->state);
    hash_store(state_hash(r->state), hash);
    /* A hash of another kind says nothing here. The file's checksums and the invariants still hold the state. */
    bool comparable = (end.hash_kind ? end.hash_kind : SNAPSHOT_HASH_KIND_UNNAMED) == STATE_HASH_KIND;
    if (comparable && memcmp(end.hash, hash, sizeof hash) != 0) return corrupt(r, "state hash mismatch");
    return state_check_orders(r->state, r->err);
}

/* Globals, leader and configuration come first, in this order, and then the masters. */
static bool order_sound(const struct state_loader *r, enum record_kind kind) {
    if (r->records < RECORD_CONFIG) return kind == r->records + 1;
    return kind > RECORD_CONFIG && (kind != RECORD_MEMBER || !r->headed);
}

/* Takes one whole record. */
static int record_take(struct state_loader *r, enum record_kind kind, const uint8_t *data, size_t len) {
    if (r->ended) return corrupt(r, "bytes after the end");
    if (!record_fields(kind)) return err_set(r->err, ERR_INCOMPATIBLE, "snapshot record of unknown kind %d", (int)kind);
    if (!order_sound(r, kind)) return corrupt(r, "order of records");
    int rc = kind > RECORD_MEMBER ? head_end(r) : 0;
    if (rc) return rc;
    switch (kind) {
    case RECORD_GLOBALS:
        rc = read_into(r, kind, r->state, data, len);
        break;
    case RECORD_LEADER:
        rc = read_into(r, kind, &r->state->leader, data, len);
        if (rc == 0) timeline_load(r->state);
        break;
    case RECORD_CONFIG:
        rc = config_take(r, data, len);
        break;
    case RECORD_MEMBER:
        rc = member_take(r, data, len);
        break;
    case RECORD_AGENT:
        rc = agent_take(r, data, len);
        break;
    case RECORD_FRAMEWORK:
        rc = framework_take(r, data, len);
        break;
    case RECORD_ROLE:
        rc = role_take(r, data, len);
        break;
    case RECORD_TASK:
        rc = task_take(r, data, len);
        break;
    case RECORD_END:
        rc = end_take(r, data, len);
        break;
    default:
        rc = table_record_take(r, kind, data, len);
        break;
    }
    r->records++;
    return rc;
}

static int magic_check(struct state_loader *r, const uint8_t *magic) {
    const struct format state_format = {"the state in the snapshot", "format", .oldest = 4,
                                        .newest = (uint32_t)(SNAPSHOT_MAGIC[SNAPSHOT_MAGIC_BYTES - 1] - '0'),
                                        .converted = 2};
    char format = (char)magic[SNAPSHOT_MAGIC_BYTES - 1];
    if (memcmp(magic, SNAPSHOT_MAGIC, SNAPSHOT_MAGIC_BYTES - 1) != 0 || format < '1' || format > '9')
        return err_set(r->err, ERR_CORRUPT, "not a state snapshot");
    return format_check(&state_format, (uint32_t)(format - '0'), r->err);
}

/* Reads all complete records at the start of the bytes. *ret_used is the number of bytes that were read. *ret_wanted is
 * the size of the next piece: the magic, a record's header, or a whole record. */
static int pieces_take(struct state_loader *r, const uint8_t *data, size_t len, size_t *ret_used, size_t *ret_wanted) {
    size_t at = 0;
    int rc = 0;
    *ret_wanted = SNAPSHOT_MAGIC_BYTES;
    if (!r->begun && len >= SNAPSHOT_MAGIC_BYTES) {
        rc = magic_check(r, data);
        if (rc) return rc;
        r->begun = true;
        at = SNAPSHOT_MAGIC_BYTES;
    }
    while (rc == 0 && r->begun) {
        *ret_wanted = SNAPSHOT_RECORD_BYTES;
        if (len - at < SNAPSHOT_RECORD_BYTES) break;
        size_t record = load_u32(data + at + 1);
        if (record > SNAPSHOT_RECORD_MAX) return corrupt(r, "length");
        *ret_wanted = SNAPSHOT_RECORD_BYTES + record;
        if (len - at < SNAPSHOT_RECORD_BYTES + record) break;
        rc = record_take(r, (enum record_kind)data[at], data + at + SNAPSHOT_RECORD_BYTES, record);
        if (rc == ERR_INCOMPATIBLE && r->err) {
            struct err cause = *r->err;
            rc = err_set(r->err, rc, "%.200s: use the newer version that wrote this snapshot", cause.text);
        }
        at += SNAPSHOT_RECORD_BYTES + record;
        r->at += SNAPSHOT_RECORD_BYTES + record;
    }
    *ret_used = at;
    return rc;
}

/* Completes the piece that an earlier call left unfinished. */
static int rest_fill(struct state_loader *r, const uint8_t **data, size_t *len) {
    while (r->rest.len > 0 && *len > 0) {
        size_t used = 0, wanted = 0;
        int rc = pieces_take(r, r->rest.data, r->rest.len, &used, &wanted);
        if (rc) return rc;
        size_t n = wanted - r->rest.len < *len ? wanted - r->rest.len : *len;
        if (buf_append(&r->rest, *data, n)) return err_set(r->err, ERR_NOMEM, "not enough memory to read the snapshot");
        *data += n;
        *len -= n;
        rc = pieces_take(r, r->rest.data, r->rest.len, &used, &wanted);
        if (rc) return rc;
        if (used > 0) buf_clear(&r->rest); /* it was filled up to exactly one piece */
    }
    return 0;
}

static int loader_take(struct state_loader *r, const uint8_t *data, size_t len) {
    size_t used = 0, wanted = 0;
    int rc = rest_fill(r, &data, &len);
    if (rc == 0 && len > 0) rc = pieces_take(r, data, len, &used, &wanted);
    if (rc) return rc;
    if (buf_append(&r->rest, data + used, len - used))
        return err_set(r->err, ERR_NOMEM, "not enough memory to read the snapshot");
    return 0;
}

struct state_loader *state_loader_new(void) {
    struct state_loader *loader = calloc(1, sizeof *loader);
    CHECK(loader);
    loader->state = state_new();
    buf_init(&loader->rest, REST_MAX);
    return loader;
}

int state_loader_data(struct state_loader *loader, const uint8_t *data, size_t len, struct err *err) {
    CHECK(!loader->failed);
    loader->err = err;
    loader->failed = loader_take(loader, data, len);
    return loader->failed;
}

int state_loader_end(struct state_loader *loader, struct err *err) {
    CHECK(!loader->failed);
    loader->err = err;
    if (loader->rest.len > 0 || !loader->ended) loader->failed = corrupt(loader, "cut off");
    return loader->failed;
}

void state_loader_swap(struct state_loader *loader, struct state *state) {
    CHECK(!loader->failed && loader->ended);
    state_swap(state, loader->state);
}

const struct leader_record *state_loader_leader(const struct state_loader *loader) {
    return state_leader(loader->state);
}

void state_loader_free(struct state_loader *loader) {
    if (!loader) return;
    state_free(loader->state);
    buf_done(&loader->rest);
    free(loader->completed);
    free(loader);
}

int state_restore(struct state *state, const uint8_t *data, size_t len, struct err *err) {
    struct state_loader *loader = state_loader_new();
    int rc = state_loader_data(loader, data, len, err);
    if (rc == 0) rc = state_loader_end(loader, err);
    if (rc == 0) state_loader_swap(loader, state);
    state_loader_free(loader);
    return rc;
}
