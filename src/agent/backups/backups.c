/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/backups/backups.h"

#include "agent/common/backup_files.h"
#include "base/clock.h"
#include "base/lease.h"
#include "base/log.h"
#include "base/files/tree.h"
#include "wire/protobuf.h"

#define FRAME(name) CONCLAVE__LINK__FRAME_TYPE__##name

#define ARENA_BYTES_MAX (64u << 20)
#define REPORT_MS       1500 /* every second tick */

/* The report shares a lane with those of restore points and images, so the leader sees a job's effects first. */
static void report_send(void *ctx) {
    struct agent_backups *b = ctx;
    Conclave__BackupLink__Report report = CONCLAVE__BACKUP_LINK__REPORT__INIT;
    Conclave__BackupLink__Status *statuses[AGENT_BACKUP_JOBS_MAX];
    for (size_t i = 0; i < b->count; i++)
        statuses[i] = backup_job_status(b->jobs[i]);
    report.orders = statuses;
    report.n_orders = b->count;
    report.asked_ms = clock_boot_ms();
    int rc = master_link_send(b->masters, LINK_BULK, FRAME(BACKUP_REPORT), &report.base);
    b->report_due_ms = rc ? 0 : clock_mono_ms() + REPORT_MS;
    if (rc == ERR_CLOSED) master_link_hurry(b->masters);
}

static struct backup_job *job_find(const struct agent_backups *b, uint64_t id) {
    for (size_t i = 0; i < b->count; i++)
        if (backup_job_status(b->jobs[i])->id == id) return b->jobs[i];
    return NULL;
}

static bool is_listed(const Conclave__BackupLink__Orders *orders, uint64_t id) {
    for (size_t i = 0; i < orders->n_orders; i++)
        if (orders->orders[i]->id == id) return true;
    return false;
}

static int orders_take(struct agent_backups *b, const Conclave__BackupLink__Orders *orders, struct err *err) {
    if (orders->n_orders > AGENT_BACKUP_JOBS_MAX) return err_set(err, ERR_LIMIT, "too many backup requests");
    if (!master_link_obeys(b->masters, orders->fence)) return 0;
    for (size_t i = b->count; i-- > 0;) {
        if (is_listed(orders, backup_job_status(b->jobs[i])->id)) continue;
        backup_job_close(b->jobs[i]);
        b->jobs[i] = b->jobs[--b->count];
    }
    for (size_t i = 0; i < orders->n_orders; i++) {
        const Conclave__BackupLink__Order *order = orders->orders[i];
        if (job_find(b, order->id)) continue;
        struct backup_job *job = backup_job_new(&b->host, order, report_send, b);
        if (!job) return err_set(err, ERR_NOMEM, "cannot allocate memory for a backup request");
        b->jobs[b->count++] = job;
        b->report_due_ms = 0;
    }
    agent_backups_tick(b);
    return 0;
}

static void lease_take(const struct agent_backups *b, const Conclave__BackupLink__Lease *lease) {
    if (!master_link_obeys(b->masters, lease->fence)) return;
    struct backup_job *job = job_find(b, lease->id);
    if (job) backup_job_lease(job, lease_until_ms(lease->asked_ms, clock_boot_ms(), lease->lease_ms));
}

int agent_backups_frame_take(struct agent_backups *b, uint16_t type, const uint8_t *payload, size_t len,
                             struct err *err) {
    ProtobufCMessage *message = NULL;
    struct arena arena;
    int rc;
    arena_init(&arena, ARENA_BYTES_MAX);
    if (type == FRAME(BACKUP_LEASE)) {
        rc = protobuf_parse(&conclave__backup_link__lease__descriptor, payload, len, 0, &arena, &message, err);
        if (rc == 0) lease_take(b, (const Conclave__BackupLink__Lease *)message);
    } else {
        rc = protobuf_parse(&conclave__backup_link__orders__descriptor, payload, len, 0, &arena, &message, err);
        if (rc == 0) rc = orders_take(b, (const Conclave__BackupLink__Orders *)message, err);
    }
    arena_done(&arena);
    return rc;
}

void agent_backups_tick(struct agent_backups *b) {
    for (size_t i = 0; i < b->count; i++)
        backup_job_run(b->jobs[i]);
    if (b->count && clock_mono_ms() >= b->report_due_ms) report_send(b);
}

void agent_backups_open(struct agent_backups *b, const struct backup_host *host, struct master_link *masters) {
    struct err err = {0};
    *b = (struct agent_backups){.host = *host, .masters = masters};
    if (tree_remove(host->store->work_fd, BACKUP_WORK_DIRECTORY, &err) != 0)
        log_event(LOG_WARN, "backup_files_not_deleted", "%s", err.text);
}

void agent_backups_close(struct agent_backups *b) {
    while (b->count)
        backup_job_close(b->jobs[--b->count]);
}
