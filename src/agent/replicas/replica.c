/* SPDX-License-Identifier: Apache-2.0
 * One side: it gives side.c the facts, and has the worker do what that decides. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/replicas/drbd_status.h"
#include "agent/replicas/kernel.h"
#include "agent/replicas/metadata.h"
#include "agent/replicas/replicas_private.h"
#include "agent/task/launch_key.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/number.h"
#include "base/rng.h"

/* ---- its beginning and end ---- */

struct replica *replica_new(struct replicas *owner, const struct replica_view *view) {
    char role_directory[TASK_NAME_MAX], key[REPLICA_KEY_BYTES];
    struct replica *s = calloc(1, sizeof *s);
    if (!s) return NULL;
    task_id_encode(view->role, role_directory);
    replica_key_make(role_directory, view->name, key);
    replica_place_set(&s->place, owner->options.store->work, key);
    s->owner = owner;
    s->created_ms = clock_mono_ms();
    s->device = (struct lane){.replica = s, .lock_name = LOCK_DEVICE, .lock_fd = -1};
    s->files = (struct lane){.replica = s, .lock_name = LOCK_FILES, .lock_fd = -1};
    s->heartbeat = (struct lane){.replica = s, .lock_name = LOCK_HEARTBEAT, .lock_fd = -1};
    memcpy(&s->report.view, view, sizeof *view);
    return s;
}

static void lane_unlock(struct lane *lane) {
    if (lane->lock_fd >= 0) (void)close(lane->lock_fd);
    lane->lock_fd = -1;
}

void replica_free(struct replica *s) {
    lane_unlock(&s->device);
    lane_unlock(&s->files);
    lane_unlock(&s->heartbeat);
    free(s);
}

int lane_lock(const struct replica_place *place, const char *lock_name) {
    char path[sizeof place->run + 16];
    (void)mkdir(REPLICAS_RUN, 0700);
    (void)mkdir(place->run, 0700);
    (void)snprintf(path, sizeof path, "%s/%s", place->run, lock_name);
    int fd = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) == 0) return fd;
    (void)close(fd);
    return errno = EAGAIN, -1;
}

static bool lane_is_free(struct lane *lane) {
    if (!lane->worker && lane->lock_fd < 0) lane->lock_fd = lane_lock(&lane->replica->place, lane->lock_name);
    return lane->lock_fd >= 0;
}

int replica_metadata_load(const struct store *store, const struct replica_place *place, struct replica_metadata *ret,
                          bool *ret_rebooted) {
    char path[sizeof place->directory + sizeof REPLICA_NOTE];
    struct buf file;
    (void)snprintf(path, sizeof path, "%s/" REPLICA_NOTE, place->directory);
    buf_init(&file, METADATA_FILE_BYTES);
    int rc = file_load(store->work_fd, path, &file, NULL);
    if (rc == ERR_LIMIT || (rc == 0 && !metadata_decode(file.data, file.len, store->boot_id, ret, ret_rebooted)))
        rc = ERR_CORRUPT;
    buf_done(&file);
    return rc;
}

static bool heartbeat_load(const struct replica *s, struct heartbeat_record *ret) {
    char path[sizeof s->place.directory + sizeof REPLICA_HEARTBEAT];
    struct buf file;
    (void)snprintf(path, sizeof path, "%s/" REPLICA_HEARTBEAT, s->place.directory);
    buf_init(&file, HEARTBEAT_FILE_BYTES);
    bool loaded = file_load(s->owner->options.store->work_fd, path, &file, NULL) == 0 &&
                  heartbeat_decode(file.data, file.len, ret);
    buf_done(&file);
    return loaded;
}

/* Returns the time of a file of the side, or 0. `field` is STATX_MTIME or STATX_BTIME. */
static uint64_t file_wall_ms(const struct replica *s, const char *name, unsigned field) {
    char path[sizeof s->place.directory + 16];
    struct statx st;
    (void)snprintf(path, sizeof path, "%s/%s", s->place.directory, name);
    if (statx(s->owner->options.store->work_fd, path, 0, field, &st) != 0 || !(st.stx_mask & field)) return 0;
    const struct statx_timestamp time = field == STATX_BTIME ? st.stx_btime : st.stx_mtime;
    return time.tv_sec > 0 ? (uint64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000 : 0;
}

static void failure_log(struct replica *s, const char *text) {
    if (strcmp(text, s->logged) != 0)
        log_event(LOG_WARN, "replica_failed", "directory=%s %s", s->place.directory, text);
    (void)snprintf(s->logged, sizeof s->logged, "%s", text);
}

static bool start_fails(struct replica *s, const char *why) {
    s->owner->changed |= strcmp(why, s->report.error) != 0;
    (void)snprintf(s->report.error, sizeof s->report.error, "%s", why);
    failure_log(s, why);
    return false;
}

bool replica_start(struct replica *s) {
    const struct store *store = s->owner->options.store;
    struct replica_metadata metadata;
    struct heartbeat_record heartbeat;
    struct side_start start = {.self = store->uuid};
    if (s->started) return true;
    if (!lane_is_free(&s->device)) {
        if (errno != EAGAIN) return start_fails(s, "cannot write to " REPLICAS_RUN);
        if (clock_mono_ms() < s->created_ms + STUCK_IO_MS) return false;
        /* Stuck I/O can block drbdsetup forever, and a restart of the agent must not hide that. */
        return start_fails(s, "a DRBD command from before the agent restarted has not finished; "
                              "if this persists, reboot this machine");
    }
    int rc = replica_metadata_load(store, &s->place, &metadata, &start.rebooted);
    if (rc && rc != ERR_NOT_FOUND && rc != ERR_CORRUPT) return start_fails(s, "cannot read the replica metadata");
    if (rc == 0) start.metadata = &metadata;
    if (rc == ERR_CORRUPT) start.rebooted = !replica_number(s->place.run);
    if (heartbeat_load(s, &heartbeat)) start.heartbeat = &heartbeat;
    random_bytes(start.random, sizeof start.random);
    side_init(&s->side, &start, clock_mono_ms());
    s->side.stored.number = 0; /* So it is written again: a worker may have been killed before it had synced. */
    s->damaged = rc == ERR_CORRUPT;
    s->current_wall_ms = file_wall_ms(s, REPLICA_CURRENT, STATX_MTIME);
    if (!s->current_wall_ms) s->current_wall_ms = file_wall_ms(s, REPLICA_IMAGE, STATX_MTIME); /* of an older agent */
    s->started = true;
    return true;
}

void replica_order(struct replica *s, const struct replica_order *order) {
    uint8_t random[16];
    random_bytes(random, sizeof random);
    enum disk_trust before = s->side.wanted.trust;
    side_order(&s->side, order, random);
    if (s->side.wanted.trust == TRUST_ROLLED_BACK && before != TRUST_ROLLED_BACK)
        log_event(LOG_WARN, "replica_rolled_back", "directory=%s the data on disk is older than previously reported",
                  s->place.directory);
    if (s->damaged) s->side.wanted.chosen = order->chosen; /* It may have taken that choice long ago. */
    s->damaged = false;
}

/* ---- its minor and port ---- */

static bool port_is_free(uint32_t port) {
    struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    bool bound = bind(fd, (struct sockaddr *)&any, sizeof any) == 0;
    (void)close(fd);
    return bound;
}

static bool number_is_free(const struct replica *s, uint32_t number, const char *status) {
    struct side_facts facts;
    for (size_t i = 0; i < s->owner->n; i++) {
        const struct replica *other = s->owner->sides[i];
        if (other != s && other->side.wanted.number == number) return false;
    }
    return drbd_status_read(status, number, &facts) && !facts.exists && port_is_free(number);
}

/* A new side begins at a random number, because the peer of a deleted one may still call that one's port. */
static void number_choose(struct replica *s, const char *status) {
    uint32_t *wanted = &s->side.wanted.number, first = *wanted - REPLICA_PORT_FIRST;
    if (first >= REPLICA_PORTS) random_bytes(&first, sizeof first);
    for (uint32_t i = 0; i < REPLICA_PORTS && !s->number_tested; i++) {
        uint32_t number = REPLICA_PORT_FIRST + (first % REPLICA_PORTS + i) % REPLICA_PORTS;
        s->number_tested = number_is_free(s, number, status);
        if (s->number_tested) *wanted = number;
    }
}

/* ---- facts ---- */

static bool facts_read(struct replica *s, struct side_facts *ret) {
    const struct replicas_options *o = &s->owner->options;
    const char *status = kernel_status();
    uint32_t number = replica_number(s->place.run);
    char device[32];
    if (!status || !drbd_status_read(number ? status : "", number, ret)) return false;
    if (number)
        s->side.wanted.number = number;
    else
        number_choose(s, status);
    if (ret->exists) {
        (void)snprintf(device, sizeof device, "drbd%" PRIu32, number);
        ret->device_bytes = kernel_device_bytes(device);
        ret->file_system_errors =
            ret->primary && (kernel_file_system_has_errors(device) || replica_needs_check(s->place.run));
        ret->backing_bytes = kernel_loop_find(number, REPLICA_IMAGE, device) ? kernel_device_bytes(device) : 0;
    }
    struct plain_facts plain = o->plain_look(o->ctx, &s->side.wanted.order.view);
    ret->in_use = plain.in_use;
    ret->plain_kept = plain.plain_kept;
    ret->open = replica_is_open(AT_FDCWD, s->place.run);
    ret->halts = s->owner->halts;
    return true;
}

/* Call this only while the files lane is idle: on some kernels, reading write_cache waits for a blocked writer. */
static bool has_needless_flushes(const struct replica *s, const struct side_facts *f) {
    uint32_t number = s->side.wanted.number;
    if (s->needs_flushes || !side_accepts_io(f)) return false;
    return !replica_writes_through(number) || (f->open && kernel_file_system_sends_flushes(number));
}

/* This is independent of the device lane, because stuck I/O also blocks drbdsetup. */
static void io_sample(struct replica *s) {
    struct side_facts f;
    uint64_t now_ms = clock_mono_ms();
    if (now_ms < s->side.stuck_io.sampled_ms + STUCK_IO_SAMPLE_MS) return;
    uint32_t number = replica_number(s->place.run);
    const char *status = number ? kernel_status() : "";
    if (!status || !drbd_status_read(status, number, &f)) return;
    if (f.io.pending && !kernel_completed_requests(number, &f.io.completed)) return;
    bool was_stuck = stuck_io_detected(&s->side.stuck_io);
    side_observe_io(&s->side, &f, now_ms);
    if (!was_stuck && stuck_io_detected(&s->side.stuck_io))
        log_event(LOG_ERROR, "replica_io_stuck", "directory=%s pending=%" PRIu32 " at_disk=%" PRIu32 " writes=%s",
                  s->place.directory, f.io.pending, f.io.at_disk, f.suspended ? "suspended" : "allowed");
}

static void facts_log(const struct replica *s, const struct side_facts *f) {
    static const char *const disks[] = {"unknown", "none", "inconsistent", "outdated", "consistent", "up-to-date"};
    static const char *const links[] = {"none", "listens", "connected"};
    const struct side_facts *before = &s->facts;
    if (f->link == before->link && f->disk == before->disk && f->peer_disk == before->peer_disk &&
        f->primary == before->primary && f->suspended == before->suspended)
        return;
    log_event(LOG_INFO, "replica_state", "directory=%s role=%s link=%s disk=%s peer_disk=%s writes=%s",
              s->place.directory, f->primary ? "primary" : "secondary", links[f->link], disks[f->disk],
              disks[f->peer_disk], f->suspended ? "suspended" : "allowed");
}

/* ---- actions ---- */

/* A change of less than a hundredth is not worth a report. */
static void size_take(struct side *side, const char *line) {
    uint64_t bytes = side->bytes;
    (void)number_parse(line, strlen(line), UINT64_MAX, &bytes);
    if ((bytes > side->bytes ? bytes - side->bytes : side->bytes - bytes) > side->bytes / 100) side->bytes = bytes;
}

static void action_end(struct lane *lane, bool succeeded, const char *line) {
    struct replica *s = lane->replica;
    enum side_action action = lane->action;
    lane->worker = NULL;
    lane->action = ACT_NOTHING;
    side_done(&s->side, action, succeeded ? NULL : line, clock_mono_ms());
    if (!succeeded && action != ACT_MEASURE) failure_log(s, line);
    if (succeeded && action == ACT_MEASURE) size_take(&s->side, line);
    if (!succeeded && action == ACT_ATTACH) s->number_tested = false;
    if (action == ACT_ATTACH || action == ACT_DISABLE_FLUSHES)
        s->needs_flushes = strcmp(line, WORKER_FLUSHES_REQUIRED) == 0;
    if (succeeded && action == ACT_WIPE) s->current_wall_ms = 0;
    s->removed |= succeeded && action == ACT_REMOVE;
    s->owner->changed |= action != ACT_HEARTBEAT;
}

static void on_ended(void *ctx, bool succeeded, const char *line) {
    struct lane *lane = ctx;
    action_end(lane, succeeded, line);
    replicas_run(lane->replica->owner);
}

/* The users of a plain directory stopped when its conversion created the side. A half-synced image is worthless. */
static void remains_describe(const struct replica *s, enum side_action action, struct point_file *ret) {
    const struct replicas_options *o = &s->owner->options;
    const struct replica_metadata *m = &s->side.wanted;
    struct replica_remains remains = {.view = &m->order.view, .stays = action == ACT_WIPE};
    if (action == ACT_OPEN || action == ACT_EMPTY) {
        remains.current_wall_ms = file_wall_ms(s, ".", STATX_BTIME);
    } else if (action == ACT_REMOVE || (action == ACT_WIPE && m->discarded)) {
        if (s->facts.disk == DISK_INCONSISTENT && !m->salvageable && side_discards(&m->order, s->side.self)) return;
        remains.is_image = true;
        remains.is_discarded = m->discarded;
        remains.current_wall_ms = s->current_wall_ms;
    } else {
        return;
    }
    o->trash_describe(o->ctx, &remains, ret);
}

static void action_begin(struct lane *lane, enum side_action action) {
    struct replica *s = lane->replica;
    const struct replicas_options *o = &s->owner->options;
    struct worker_job job = {.action = action, .heartbeat = s->side.heartbeat.writing, .advertised = o->advertised};
    struct err err = {0};
    memcpy(&job.metadata, action == ACT_SAVE ? &s->side.wanted : &s->side.stored, sizeof job.metadata);
    memcpy(job.self, o->store->uuid, sizeof job.self);
    memcpy(job.boot_id, o->store->boot_id, sizeof job.boot_id);
    memcpy(job.key, s->place.key, sizeof job.key);
    (void)snprintf(job.work, sizeof job.work, "%s", o->store->work);
    task_id_encode(s->report.view.role, job.role_directory);
    remains_describe(s, action, &job.trash);
    job.has_current_data = side_has_current_data(&s->side);
    if (action == ACT_ATTACH && side_discards(&job.metadata.order, s->side.self))
        job.keeps_points = o->has_discarded(o->ctx, &job.metadata.order.view);
    bool routine = action == ACT_SAVE || action == ACT_HEARTBEAT || action == ACT_MEASURE;
    log_event(routine ? LOG_DEBUG : LOG_INFO, "replica_action", "directory=%s action=%s epoch=%" PRIu64,
              s->place.directory, side_action_name(action), s->report.view.epoch);
    lane->action = action;
    int rc = worker_start(o->loop, &job, lane->lock_fd, on_ended, lane, &lane->worker, &err);
    lane_unlock(lane);
    if (rc) action_end(lane, false, err.text);
}

static void report_set(struct replica *s, const struct replica_report *report) {
    s->owner->changed |= replica_reports_differ(report, &s->report);
    s->owner->stamps_changed |=
        !hash128_equal(hash128_of(report, sizeof *report), hash128_of(&s->report, sizeof *report));
    memcpy(&s->report, report, sizeof *report);
}

/* Returns false if the state of the device cannot be read now. */
static bool device_step(struct replica *s) {
    struct side_facts facts;
    struct replica_report report;
    if (!lane_is_free(&s->device)) return false;
    bool files_busy = !lane_is_free(&s->files);
    if (!facts_read(s, &facts)) return false;
    facts.files_busy = files_busy;
    facts.needless_flushes = !files_busy && has_needless_flushes(s, &facts);
    facts_log(s, &facts);
    s->facts = facts;
    side_observe(&s->side, &facts, clock_mono_ms());
    side_report(&s->side, &report);
    if (side_has_current_data(&s->side))
        s->current_wall_ms = clock_wall_ms();
    else
        report.current_wall_ms = s->current_wall_ms;
    report_set(s, &report);
    if (s->side.violation) failure_log(s, report.error);
    enum side_action action = side_next(&s->side);
    if (action)
        action_begin(&s->device, action);
    else if (!files_busy && (action = side_next_on_files(&s->side)) != ACT_NOTHING)
        action_begin(&s->files, action);
    resync_limit_step(s);
    return true;
}

void replica_step(struct replica *s) {
    struct replica_report report;
    if (s->removed) return;
    enum side_action action = side_next_heartbeat(&s->side, !lane_is_free(&s->heartbeat), clock_mono_ms());
    if (action) action_begin(&s->heartbeat, action);
    io_sample(s);
    if (device_step(s)) return;
    memcpy(&report, &s->report, sizeof report);
    side_report_disk(&s->side, &report);
    report_set(s, &report);
}
