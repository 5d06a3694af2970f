/* SPDX-License-Identifier: Apache-2.0
 * Lets the leader check a backup target from the other masters, each of which may have to write backups later.
 *
 * The leader repeats a PROBE order in a note until the follower has responded with its status. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_FOLLOWER_PROBE_H
#define CONCLAVE_SCHEDULER_BACKUPS_FOLLOWER_PROBE_H

#include "scheduler/backups/context.h"

/* The first byte of a note. No protobuf message starts with these, so older masters discard them. */
#define PROBE_ORDER_MARK  0x97
#define PROBE_STATUS_MARK 0x9f

struct follower_probe { /* starts as zeros, except for the context */
    struct backup_context *context;
    /* private */
    struct backup_worker *worker;
    Conclave__BackupLink__Status status;
    char error[BACKUP_ERROR_MAX + 1];
};

void probe_note_send(const struct leader *lead, uint64_t master, uint8_t mark, const ProtobufCMessage *message);
void follower_probe_serve(struct follower_probe *probe, const Conclave__BackupLink__Order *order);
void follower_probe_stop(struct follower_probe *probe);

#endif
