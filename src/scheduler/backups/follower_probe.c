/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/follower_probe.h"

#include <stdio.h>

#include "backup/target.h"
#include "backup/worker.h"
#include "base/clock.h"
#include "wire/protobuf.h"

#define PROBE_MS   25000
#define NOTE_BYTES (BACKUP_CREDENTIALS_MAX + 2 * BACKUP_URL_MAX)

void probe_note_send(const struct leader *lead, uint64_t master, uint8_t mark, const ProtobufCMessage *message) {
    struct buf note;
    buf_init(&note, NOTE_BYTES);
    if (buf_append_byte(&note, mark) == 0 && protobuf_print(message, &note) == 0)
        replica_note(lead->replica, master, note.data, note.len);
    buf_done(&note);
}

static void status_send(const struct follower_probe *probe) {
    const struct leader *lead = probe->context->lead;
    probe_note_send(lead, lead->leader_id, PROBE_STATUS_MARK, &probe->status.base);
}

static void failure_set(struct follower_probe *probe, Conclave__Backup__Failure failure, const char *error) {
    (void)snprintf(probe->error, sizeof probe->error, "%s", error);
    probe->status.state = ORDER_STATE(FAILED);
    probe->status.has_failure = true;
    probe->status.failure = failure;
    probe->status.error = probe->error;
}

static void on_result(void *ctx, const Conclave__Backup__Result *result) {
    struct follower_probe *probe = ctx;
    probe->worker = NULL;
    probe->status.state = ORDER_STATE(DONE);
    if (result->has_failure) failure_set(probe, result->failure, result->error);
}

static void probe_start(struct follower_probe *probe, const Conclave__BackupLink__Order *order) {
    Conclave__Backup__Request request = CONCLAVE__BACKUP__REQUEST__INIT;
    const struct backup_worker_options options = {
        .request = &request, .deadline_ms = clock_boot_ms() + PROBE_MS, .on_result = on_result, .ctx = probe};
    struct err err;
    follower_probe_stop(probe);
    conclave__backup_link__status__init(&probe->status);
    probe->status.id = order->id;
    request.operation = WORKER_OPERATION(PROBE);
    request.repository = order->repository;
    if (backup_worker_start(probe->context->parts->loop, &options, &probe->worker, &err))
        failure_set(probe, BACKUP_WORK_FAILURE(OTHER), err.text);
}

void follower_probe_serve(struct follower_probe *probe, const Conclave__BackupLink__Order *order) {
    if (!order->id) return;
    if (order->id != probe->status.id) probe_start(probe, order);
    if (!probe->worker) status_send(probe);
}

void follower_probe_stop(struct follower_probe *probe) {
    backup_worker_stop(probe->worker);
    probe->worker = NULL;
}
