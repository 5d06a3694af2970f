/* SPDX-License-Identifier: Apache-2.0
 * Sends the orders of rolls and upgrades to hosts, and keeps their latest statuses. An order reaches a host through its
 * agent or its master. Every master has a channel, because each one has an inbox. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_ROLL_HOST_CHANNEL_H
#define CONCLAVE_SCHEDULER_OPERATIONS_ROLL_HOST_CHANNEL_H

#include "conclave/roll.pb-c.h"
#include "wire/host_step/inbox.h"
#include "scheduler/node/parts.h"

typedef Conclave__Roll__Host RollHost;

struct host_reply {
    Conclave__HostStep__Status__State state; /* 0: the host has not responded to this order yet */
    bool needs_reboot;
    char version[REPLICA_VERSION_MAX];
    char error[640];
    /* The caller sets these two, which begin as 0 for each order. */
    uint64_t healthy_since_ms;
    bool is_confirmed; /* further orders carry the verdict CONFIRM */
};

struct host_channel *host_channel_new(struct master_parts *parts); /* never NULL */
void host_channel_free(struct host_channel *c);
/* Call it on every master. */
void host_channel_tick(struct host_channel *c, uint64_t now_ms);
/* Returns false if the note is of another kind. */
bool host_channel_note_take(struct host_channel *c, uint64_t master, const uint8_t *data, size_t len);
struct inbox *host_channel_inbox(struct host_channel *c);

/* Repeats the order at intervals, sends its package if the host lacks it, and returns the latest reply. Call it until
 * the step has ended. The result is valid until the next call. */
struct host_reply *host_ask(struct host_channel *c, const RollHost *host, const HostOrder *order);
/* Forgets the replies of all hosts, so that an order that is asked again gets a current one. */
void host_replies_forget(struct host_channel *c);

#endif
