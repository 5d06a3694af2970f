/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/reclaim.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/disk_room.h"
#include "agent/common/preparer.h"
#include "agent/lifecycle/disk_limits.h"
#include "base/array.h"
#include "base/clock.h"
#include "wire/resources_use.h"

#define BUSY_MS       10         /* between checks whether a measurement or deletion is done */
#define STEP_MS       50         /* between deletions for a request without a size, which may have enough by then */
#define WATCH_MS      200        /* between checks of a disk that is low on space */
#define SETTLE_MS     3000       /* for volume deletions and sandbox measurements to take effect */
#define IDLE_MS       5000       /* between measurements while nothing waits */
#define YOUNG_MS      60000      /* after a task has ended: users read its output, and its successor needs its image */
#define START_WAIT_MS 30000      /* the longest delay of a task start */
#define ALARM_MS      600000     /* unless space is freed before */
#define LOOKAHEAD_MS  1000       /* the time to find and kill a task that fills the disk */
#define FASTEST_WRITE (4u << 20) /* bytes per millisecond */
#define NEWS_BYTES    (1u << 20)
#define MARGIN_INODES 10000 /* a tenth of all inodes if that is less */
#define REQUESTS_MAX  64    /* the smallest are served first, and the others wait */

struct requests {
    uint64_t ids[REQUESTS_MAX];
    size_t count;
};

struct reclaim {
    const struct store *store;
    const struct room *room;
    const struct task_table *tasks;
    struct reclaimable *data;
    struct disk_eviction *eviction;
    void (*on_starts_allowed)(void *ctx);
    void *ctx;
    uv_timer_t timer;
    int cache_fd;        /* holds the rejections; or -1 */
    bool cache_separate; /* it is not on the work directory's file system */
    int exhausted_fd;    /* gives DISK_EXHAUSTED; or -1 */
    uint64_t exhausted_ms;
    struct requests rejected;

    bool measured; /* for the current step */
    bool changed;  /* a task has ended, or data was deleted, since the last measurement */
    uint64_t measured_ms, ended_ms;
    uint64_t crashed_ms;  /* when a copy with an image was last seen to have crashed; or 0 */
    uint64_t running_sum; /* changes with the running copies that have images */
    uint64_t last_free;   /* at the last step */
    bool was_low;         /* likewise */
    bool filling;         /* the free space is falling toward the reserve */

    uint64_t sampled_ms, sampled_free;
    uint64_t expected_bytes;      /* to be written within LOOKAHEAD_MS, at the rate between the last two samples */
    struct shortfall evicted_for; /* the target of the last eviction */
    bool evicted_ended;           /* the sandbox of an evicted task can now be deleted */

    uint64_t master_bytes;      /* reclaim_master_disk_set */
    uint64_t promised;          /* reclaim_promised_bytes */
    uint64_t unbacked_ms;       /* since when less than that is free; or 0 */
    uint64_t starts_waiting_ms; /* since when a start is delayed; or 0 */
    uint64_t starts_allowed_us; /* tasks that were ordered until then may start */

    bool unsized_waits; /* DISK_WANTED is given, since `unsized_room` was free */
    struct disk_room unsized_room;
    uint64_t settled_ms, settled_room; /* since when a request waits without progress, or 0; what was free then */
    uint64_t alarm_ms, alarm_room;     /* when it was raised, or 0; what was free when the work had cleaned up */
    uint64_t alarm_total;              /* the size of the file system when it was raised */
    char alarm[ROOM_TEXT_MAX];
};

struct step { /* the situation at one moment */
    uint64_t now_ms;
    struct disk_room room;
    struct requests requests; /* that are not rejected */
    bool pressure;            /* the disk is about to be full, and an eviction is possible */
};

static const struct point_demand emergency = {.emergency = true}, no_role = {.purpose = DISK_FOR_TASK};
static const struct point_demand writes = {.of_writes = true, .purpose = DISK_FOR_TASK};
static const struct point_demand spares = {.purpose = DISK_FOR_OTHER};

static void on_step(uv_timer_t *timer);

static void step_within(struct reclaim *r, uint64_t ms) {
    if (!uv_is_active((uv_handle_t *)&r->timer) || uv_timer_get_due_in(&r->timer) > ms)
        (void)uv_timer_start(&r->timer, on_step, ms, 0);
}

/* This and each of the ..._serve functions return whether they have started a deletion. `target` is what must be free
 * on the work directory's file system. */
static bool free_up_to(struct reclaim *r, const struct step *s, struct shortfall target) {
    target.bytes -= MIN(target.bytes, s->room.bytes);
    target.inodes -= MIN(target.inodes, s->room.inodes);
    target.spare_caches |= r->cache_separate && !target.partial;
    return (target.bytes || target.inodes) && reclaimable_delete(r->data, &target);
}

/* ---- the agent's records, and the margin ---- */

static uint64_t margin_bytes(const struct step *s) {
    return MIN(ROOM_DISK_SHORT, s->room.total_bytes / 10);
}

static uint64_t margin_inodes(const struct step *s) {
    return MIN(MARGIN_INODES, s->room.total_inodes / 10);
}

static uint64_t floor_inodes(const struct step *s) {
    return MIN(UINT64_C(2) * ROOM_INODES_FULL, s->room.total_inodes / 10);
}

static bool is_full(const struct reclaim *r, const struct step *s) {
    return r->room->lacks[ROOM_DISK] || s->room.bytes < s->room.floor / 2 || s->room.inodes < floor_inodes(s) / 2;
}

/* Whether a copy with an image may have to stop before its replacement can start. */
static bool needs_image_holds(const struct reclaim *r, const struct step *s) {
    if (!is_full(r, s) && !room_full(r->room)) return false;
    for (const struct instance *task = NULL; (task = task_table_next(r->tasks, task));)
        if (task->copy && task->has_image) return true;
    return false;
}

/* A copy that was evicted for filling the disk moves to another machine. */
static bool has_crashed(const struct instance *task) {
    const struct workload *w = &task->workload;
    return task->copy && task->has_image && w->state == WORKLOAD_ENDED &&
           (w->kill == KILL_NONE || w->kill == KILL_HEALTH) && (task->restartable || task->lease_ms);
}

/* A measurement must see a copy's image in use, or it could not hold that image after a crash. */
static void image_holds_follow(struct reclaim *r, const struct step *s) {
    uint64_t sum = 0;
    for (const struct instance *task = NULL; (task = task_table_next(r->tasks, task));) {
        if (has_crashed(task)) r->crashed_ms = s->now_ms;
        if (task->copy && task->has_image && task->workload.state == WORKLOAD_RUNNING) sum += task->workload.up_ms + 1;
    }
    const struct image_needs needs = {.is_full = is_full(r, s) || room_full(r->room),
                                      .has_copies = sum != 0,
                                      .of_copies = needs_image_holds(r, s),
                                      .has_crash =
                                          r->crashed_ms && r->measured_ms < r->crashed_ms + IMAGE_CRASH_WINDOW_MS};
    r->changed |= reclaimable_hold_images(r->data, needs) || sum != r->running_sum;
    r->running_sum = sum;
}

/* Once the disk is no longer full, the holds yield to work that would otherwise fail, such as a new version's pull. */
static bool image_holds_yield(struct reclaim *r, const struct step *s) {
    return !needs_image_holds(r, s) && !is_full(r, s) && reclaimable_release_images(r->data);
}

/* If the floor is out of reach, a little space still lets the agent record what its running tasks do. */
static bool records_serve(struct reclaim *r, const struct step *s) {
    const struct shortfall bytes = {.bytes = s->room.floor, .partial = true, .points = &emergency};
    const struct shortfall inodes = {.inodes = floor_inodes(s), .partial = true, .points = &emergency};
    const struct shortfall least = {.bytes = MIN(NEWS_BYTES, s->room.floor)};
    return is_full(r, s) && (free_up_to(r, s, bytes) || free_up_to(r, s, inodes) || free_up_to(r, s, least));
}

static bool margin_serve(struct reclaim *r, const struct step *s) {
    struct shortfall target = {.partial = true, .sandbox_age_ms = SETTLE_MS};
    target.bytes = r->filling ? MAX(s->room.reserve, s->room.bytes + s->room.floor / 2) : 0;
    r->filling = false;
    if (s->room.bytes < s->room.reserve) target.points = &spares;
    if (s->room.bytes < s->room.low) target.points = s->room.bytes < s->room.floor ? &emergency : &writes;
    if (free_up_to(r, s, target)) return true;
    target.points = NULL;
    target.bytes = s->room.reserve;
    target.inodes = margin_inodes(s);
    target.sandbox_age_ms = YOUNG_MS;
    target.spare_caches = r->ended_ms && s->now_ms < r->ended_ms + YOUNG_MS;
    if (free_up_to(r, s, target)) return true;
    target.bytes = margin_bytes(s);
    target.spare_caches = true;
    return free_up_to(r, s, target);
}

/* A master rejects new work with more free space than the margins above keep. The agent cannot tell whether the master
 * shares its disk, so it deletes only what would end the shortage there, and no protected restore point. */
static bool master_serve(struct reclaim *r, const struct step *s) {
    struct shortfall target = {.bytes = r->master_bytes, .sandbox_age_ms = SETTLE_MS};
    target.spare_caches = r->ended_ms && s->now_ms < r->ended_ms + YOUNG_MS;
    if (free_up_to(r, s, target)) return true;
    target.bytes -= target.bytes / 12; /* just above the level at which the master's alarm ends */
    target.points = &no_role;
    return free_up_to(r, s, target);
}

/* ---- the disk requests of tasks ---- */

/* A prepared task waits in its preparer instead, after its image is locked. A task that joins its executor's network
 * cannot wait, because it points to that executor. */
static bool can_be_delayed(const struct instance *task) {
    return task->workload.state == WORKLOAD_ACCEPTED && !task->prepared && !task->network_of;
}

struct promises {
    uint64_t all, running, starting;
};

/* A request above `max` cannot be met, and must not make the sum unreachable for the other tasks. */
static struct promises promises_sum(const struct reclaim *r, uint64_t max) {
    struct promises sum = {0};
    for (const struct instance *task = NULL; (task = task_table_next(r->tasks, task));) {
        uint64_t bytes = disk_limits_unwritten(task);
        if (bytes > max) continue;
        sum.all += bytes;
        if (can_be_delayed(task)) sum.starting += bytes;
        if (task->workload.state == WORKLOAD_RUNNING || task->workload.state == WORKLOAD_STARTING) sum.running += bytes;
    }
    return sum;
}

static void starts_allow(struct reclaim *r) {
    r->starts_waiting_ms = 0;
    r->starts_allowed_us = clock_mono_us();
    r->on_starts_allowed(r->ctx);
    step_within(r, 1); /* Tasks start at the end of a loop iteration, so the loop must not go to sleep. */
}

static bool starts_are_of_role(const void *ctx, const char *role) {
    const struct reclaim *r = ctx;
    for (const struct instance *task = NULL; (task = task_table_next(r->tasks, task));)
        if (can_be_delayed(task) && disk_limits_unwritten(task) && strcmp(task->role ? task->role : "*", role) != 0)
            return false;
    return true;
}

static bool starts_serve(struct reclaim *r, const struct step *s) {
    if (!r->starts_waiting_ms) return false;
    const struct promises sum = promises_sum(r, s->room.bytes + r->store->reclaimable_bytes);
    const struct point_demand demand = {.purpose = DISK_FOR_TASK, .is_of_role = starts_are_of_role, .ctx = r};
    const struct shortfall targets[] = {{.bytes = sum.starting + sum.running + s->room.floor, .points = &no_role},
                                        {.bytes = sum.starting + s->room.floor, .points = &demand},
                                        {.bytes = sum.starting, .points = &demand}};
    for (size_t i = 0; sum.starting && i < ARRAY_SIZE(targets); i++)
        if (free_up_to(r, s, targets[i])) return true;
    starts_allow(r);
    return false;
}

/* What a task has just written counts twice until its sandbox is measured, so the shortage must last for a while. */
static bool is_unbacked(const struct reclaim *r, const struct step *s) {
    return r->unbacked_ms && s->now_ms >= r->unbacked_ms + SETTLE_MS;
}

static bool running_serve(struct reclaim *r, const struct step *s) {
    uint64_t bytes = is_unbacked(r, s) ? promises_sum(r, s->room.bytes + r->store->reclaimable_bytes).running : 0;
    return bytes && (free_up_to(r, s, (struct shortfall){.bytes = bytes + s->room.floor, .points = &no_role}) ||
                     free_up_to(r, s, (struct shortfall){.bytes = bytes, .points = &no_role}));
}

/* ---- requests from operations ---- */

static bool requests_have(const struct requests *list, uint64_t id) {
    for (size_t i = 0; i < list->count; i++)
        if (list->ids[i] == id) return true;
    return false;
}

/* Reopens the cache directory, which an operator may have deleted, unless that would drop a pending rejection. */
static void cache_reopen(struct reclaim *r) {
    if (r->rejected.count) return;
    if (r->cache_fd >= 0) (void)close(r->cache_fd);
    r->cache_fd = openat(r->store->work_fd, CACHE_DIRECTORY, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (r->cache_fd < 0) (void)mkdirat(r->store->work_fd, CACHE_DIRECTORY, 0700);
    r->cache_separate = r->cache_fd >= 0 && !disk_is_same(r->cache_fd, r->store->work_fd);
}

/* A rejection lasts as long as its request. */
static void requests_read(struct reclaim *r, struct step *s) {
    struct requests all = {0}, rejected = {0};
    cache_reopen(r);
    all.count = disk_requests_list(r->cache_fd, all.ids, REQUESTS_MAX);
    for (size_t i = 0; i < r->rejected.count; i++)
        if (!requests_have(&all, r->rejected.ids[i])) disk_request_set_rejected(r->cache_fd, r->rejected.ids[i], false);
    for (size_t i = 0; i < all.count; i++) {
        struct requests *list = requests_have(&r->rejected, all.ids[i]) ? &rejected : &s->requests;
        list->ids[list->count++] = all.ids[i];
    }
    r->rejected = rejected;
    if (!r->unsized_waits) r->unsized_room = s->room;
    r->unsized_waits = r->exhausted_fd < 0 && disk_signal_stands(r->cache_fd, DISK_WANTED);
    if (!s->requests.count && !r->unsized_waits) r->settled_ms = 0;
}

/* Returns whether no more space is to be expected. */
static bool has_settled(struct reclaim *r, const struct step *s) {
    if (!r->settled_ms || s->room.bytes > r->settled_room + NEWS_BYTES) {
        r->settled_ms = s->now_ms;
        r->settled_room = s->room.bytes;
    }
    return s->now_ms - r->settled_ms >= SETTLE_MS;
}

static void alarm_raise(struct reclaim *r, const struct step *s) {
    r->alarm_ms = s->now_ms;
    r->alarm_total = s->room.total_bytes;
}

static bool request_is_of_role(const void *ctx, const char *role) {
    const struct disk_request *request = ctx;
    return disk_request_has_role(request->fd, request->id, role);
}

static struct point_demand demand_of(const struct disk_request *request) {
    return (struct point_demand){
        .purpose = disk_request_purpose(request->fd, request->id), .is_of_role = request_is_of_role, .ctx = request};
}

static bool requests_serve(struct reclaim *r, const struct step *s) {
    uint64_t available = r->cache_separate ? disk_room_of(r->cache_fd).bytes : s->room.bytes;
    for (size_t i = 0; i < s->requests.count; i++) {
        uint64_t id = s->requests.ids[i];
        if (disk_request_bytes(id) <= available) continue;
        const struct disk_request request = {r->cache_fd, id};
        const struct point_demand demand = demand_of(&request);
        const struct shortfall lack = {
            .bytes = disk_request_bytes(id) - available, .only_caches = r->cache_separate, .points = &demand};
        if (reclaimable_delete(r->data, &lack)) return true;
        if (disk_request_need(id) == DISK_REQUIRED) {
            if (!has_settled(r, s)) continue;
            if (image_holds_yield(r, s)) return true;
            alarm_raise(r, s);
        }
        disk_request_set_rejected(r->cache_fd, id, true);
        r->rejected.ids[r->rejected.count++] = id;
    }
    return false;
}

/* If some space was freed, that may be enough. If it is not, the operation asks again. */
static bool unsized_serve(struct reclaim *r, const struct step *s) {
    const struct disk_request request = {.fd = r->cache_fd};
    const struct point_demand demand = demand_of(&request);
    struct shortfall piece = {.partial = true, .points = r->cache_separate ? NULL : &demand};
    if (!r->unsized_waits) return false;
    if (s->room.few_inodes)
        piece.inodes = floor_inodes(s) / 2 + 1;
    else
        piece.bytes = s->room.floor / 4 + 1;
    if (reclaimable_delete(r->data, &piece)) return true;
    if (!disk_room_is_more(s->room, r->unsized_room)) {
        if (!has_settled(r, s)) return false;
        if (image_holds_yield(r, s)) return true;
        alarm_raise(r, s);
    }
    r->exhausted_fd = disk_signal_give(r->cache_fd, DISK_EXHAUSTED);
    r->exhausted_ms = s->now_ms;
    r->unsized_waits = false;
    r->settled_ms = 0;
    return false;
}

/* ---- eviction ---- */

static struct shortfall pressure_target(const struct reclaim *r, const struct step *s) {
    return (struct shortfall){.bytes = s->room.floor + MIN(r->expected_bytes, margin_bytes(s)),
                              .inodes = margin_inodes(s)};
}

/* Schedules the next step for the earliest time at which a fast writer could cause pressure. */
static void pressure_observe(struct reclaim *r, struct step *s) {
    if (s->now_ms >= r->sampled_ms + STEP_MS / 2) {
        uint64_t written = r->sampled_free - MIN(r->sampled_free, s->room.bytes);
        r->expected_bytes = written / (s->now_ms - r->sampled_ms) * LOOKAHEAD_MS;
        r->sampled_ms = s->now_ms;
        r->sampled_free = s->room.bytes;
    }
    const struct shortfall target = pressure_target(r, s);
    bool below = s->room.bytes < target.bytes || s->room.inodes < target.inodes;
    uint64_t safe_ms =
        below ? 0 : (s->room.bytes - MIN(s->room.bytes, s->room.floor + margin_bytes(s))) / FASTEST_WRITE;
    if (safe_ms >= LOOKAHEAD_MS || !disk_eviction_applies(r->eviction)) return;
    step_within(r, MAX(safe_ms, STEP_MS));
    s->pressure = below && disk_eviction_is_ready(r->eviction);
}

/* The sandbox is deleted even if the kill has ended the pressure, because the task's successor may write as fast. */
static bool evicted_serve(struct reclaim *r, const struct step *s) {
    r->evicted_ended = r->evicted_ended && free_up_to(r, s, r->evicted_for);
    return r->evicted_ended;
}

static bool pressure_serve(struct reclaim *r, const struct step *s) {
    const struct shortfall target = pressure_target(r, s);
    if (!s->pressure) return false;
    if (free_up_to(r, s, target)) return true;
    /* Restore points give way before a task is killed, but only once the shortage is no longer a prediction. */
    const struct shortfall actual = {.bytes = MIN(target.bytes, s->room.low), .points = &emergency};
    if (free_up_to(r, s, actual)) return true;
    bool points_suffice =
        s->room.inodes >= target.inodes && reclaimable_has_points(r->data, target.bytes - s->room.bytes);
    if (!points_suffice && disk_eviction_step(r->eviction, &s->room, target.bytes, target.inodes)) {
        r->evicted_for = target;
        r->evicted_for.partial = r->evicted_for.spare_caches = true;
    }
    step_within(r, BUSY_MS);
    return false;
}

/* ---- steps ---- */

static void observe(struct reclaim *r, struct step *s) {
    uint64_t fallen = r->last_free > s->room.bytes + NEWS_BYTES ? r->last_free - s->room.bytes : 0;
    r->last_free = s->room.bytes;
    r->filling |= fallen && s->room.bytes < s->room.reserve + MIN(fallen, s->room.reserve);
    if (!r->promised || s->room.bytes >= r->promised + s->room.floor)
        r->unbacked_ms = 0;
    else if (!r->unbacked_ms)
        r->unbacked_ms = s->now_ms;
    if (r->exhausted_fd >= 0 && s->now_ms >= r->exhausted_ms + WATCH_MS / 2) {
        (void)close(r->exhausted_fd);
        r->exhausted_fd = -1;
    }
    image_holds_follow(r, s);
    requests_read(r, s);
    pressure_observe(r, s);
}

static void measure(struct reclaim *r, const struct step *s, bool complete) {
    reclaimable_measure(r->data, complete);
    r->measured = complete;
    r->measured_ms = s->now_ms;
    r->changed = false;
    step_within(r, BUSY_MS);
}

/* Each deletion follows a measurement, so that it is based on what tasks have locked and left at that time. */
static void on_step(uv_timer_t *timer) {
    struct reclaim *r = timer->data;
    struct step s = {.now_ms = clock_mono_ms()};
    if (r->starts_waiting_ms && s.now_ms >= r->starts_waiting_ms + START_WAIT_MS) starts_allow(r);
    if (reclaimable_is_busy(r->data)) {
        step_within(r, r->unsized_waits ? STEP_MS : BUSY_MS);
        return;
    }
    s.room = disk_room_of(r->store->work_fd);
    observe(r, &s);
    bool urgent =
        r->starts_waiting_ms || s.requests.count || r->unsized_waits || r->filling || s.pressure || r->evicted_ended;
    bool low = is_unbacked(r, &s) || s.room.bytes < MAX(margin_bytes(&s), r->master_bytes) ||
               s.room.inodes < margin_inodes(&s);
    bool outdated = s.now_ms >= r->measured_ms + IDLE_MS;
    if (urgent || low || r->unbacked_ms || s.room.bytes < ROOM_DISK_SHORT) step_within(r, WATCH_MS);
    if (r->measured) {
        r->measured = false;
        if (evicted_serve(r, &s) || records_serve(r, &s) || starts_serve(r, &s) || requests_serve(r, &s) ||
            unsized_serve(r, &s) || running_serve(r, &s) || margin_serve(r, &s) || pressure_serve(r, &s) ||
            master_serve(r, &s)) {
            r->changed = true;
            r->settled_ms = 0;
            step_within(r, r->unsized_waits ? STEP_MS : BUSY_MS);
        }
    } else if (urgent || (low && (r->changed || outdated || !r->was_low))) {
        measure(r, &s, true);
    } else if (r->changed && outdated) {
        measure(r, &s, false); /* for store->reclaimable_bytes */
    }
    r->was_low = low;
}

/* What the failed work gives back is no cure, so the room counts from a while later. It cannot give back more
 * than the size that the file system had. */
static const char *alarm_judge(struct reclaim *r) {
    if (!r->alarm_ms) return NULL;
    const struct disk_room room = disk_room_of(r->store->work_fd);
    uint64_t age_ms = clock_mono_ms() - r->alarm_ms;
    if (age_ms < 2 * (uint64_t)SETTLE_MS) {
        r->alarm_room = MIN(room.bytes, r->alarm_total);
        (void)snprintf(r->alarm, sizeof r->alarm,
                       "a pull, download or volume ran out of disk space, and deleting unused images, files and "
                       "sandboxes cannot free enough; %" PRIu64 " MB are free",
                       room.bytes >> 20);
    } else if (age_ms > ALARM_MS || room.bytes > r->alarm_room + room.reserve) {
        r->alarm_ms = 0;
    }
    return r->alarm_ms ? r->alarm : NULL;
}

const char *reclaim_tick(struct reclaim *r) {
    r->promised = promises_sum(r, UINT64_MAX).all;
    reclaimable_recount(r->data);
    if (!uv_is_active((uv_handle_t *)&r->timer)) on_step(&r->timer);
    return alarm_judge(r);
}

void reclaim_master_disk_set(struct reclaim *r, uint64_t bytes) {
    r->master_bytes = bytes;
}

uint64_t reclaim_promised_bytes(const struct reclaim *r) {
    return r->promised;
}

void reclaim_task_added(struct reclaim *r, const struct instance *task) {
    r->promised += disk_limits_unwritten(task);
    if (disk_eviction_is_candidate(task)) step_within(r, STEP_MS);
}

bool reclaim_may_start(struct reclaim *r, const struct instance *task) {
    if (!can_be_delayed(task) || !disk_limits_unwritten(task) || task->ordered_us <= r->starts_allowed_us) return true;
    const struct disk_room room = disk_room_of(r->store->work_fd);
    if (room.bytes >= MAX(r->promised, disk_limits_unwritten(task)) + room.floor) return true;
    if (r->starts_waiting_ms) return false;
    r->starts_waiting_ms = clock_mono_ms();
    r->measured = false;
    step_within(r, 0);
    return false;
}

/* The next tick corrects `promised` for what the task had written. */
void reclaim_task_ended(struct reclaim *r, const struct instance *task) {
    uint64_t requested = r->promised ? resources_limits(&task->resources).disk_bytes : 0;
    r->promised -= MIN(r->promised, requested);
    r->ended_ms = clock_mono_ms();
    if (has_crashed(task)) r->crashed_ms = r->ended_ms;
    r->changed = true;
    if (task->workload.kill == KILL_DISK && disk_eviction_is_candidate(task)) {
        r->evicted_ended = true;
        r->measured = false;
    }
    if (r->room->lacks[ROOM_DISK] || r->evicted_ended) step_within(r, 0);
}

struct reclaim *reclaim_new(const struct reclaimable_options *options, const struct disk_eviction_options *eviction,
                            void (*on_starts_allowed)(void *ctx), void *ctx) {
    struct reclaim *r = malloc(sizeof *r);
    struct reclaimable *data = r ? reclaimable_new(options) : NULL;
    struct disk_eviction *evictor = data ? disk_eviction_new(eviction) : NULL;
    if (!evictor) {
        if (data) reclaimable_close(data);
        free(r);
        return NULL;
    }
    *r = (struct reclaim){.store = options->store,
                          .room = options->room,
                          .tasks = options->tasks,
                          .data = data,
                          .eviction = evictor,
                          .on_starts_allowed = on_starts_allowed,
                          .ctx = ctx,
                          .cache_fd = -1,
                          .exhausted_fd = -1,
                          .changed = true};
    (void)uv_timer_init(options->loop, &r->timer);
    r->timer.data = r;
    cache_reopen(r);
    return r;
}

static void on_closed(uv_handle_t *handle) {
    free(handle->data);
}

void reclaim_close(struct reclaim *r) {
    if (r->exhausted_fd >= 0) (void)close(r->exhausted_fd);
    if (r->cache_fd >= 0) (void)close(r->cache_fd);
    reclaimable_close(r->data);
    disk_eviction_close(r->eviction);
    uv_close((uv_handle_t *)&r->timer, on_closed);
}
