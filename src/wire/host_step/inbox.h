/* SPDX-License-Identifier: Apache-2.0
 * The directory host_step performs the steps of rolls and upgrades on a host. An agent or a master puts the leader's
 * order into its inbox, a root process performs it (runner.h), and the inbox reports the result. Everything that
 * matters is in files, so the master, the agent and the host can restart at any time. */
#ifndef CONCLAVE_WIRE_HOST_STEP_INBOX_H
#define CONCLAVE_WIRE_HOST_STEP_INBOX_H

#include <limits.h>
#include <sys/types.h>

#include "wire/host_step/package_file.h"
#include "wire/host_step/result.h"

#define HOST_STEP_ID_BYTES    64
#define HOST_STEP_COMMAND_MAX 16384
#define HOST_OPT_OUT_FILE     "/etc/conclave/no-operations"
#define HOST_HELPER_UNIT      "conclave-helper.path"
#define HOST_WORK(name)       CONCLAVE__HOST_STEP__ORDER__WORK__##name
#define HOST_VERDICT(name)    CONCLAVE__HOST_STEP__ORDER__VERDICT__##name

typedef Conclave__HostStep__Order HostOrder;
typedef Conclave__HostStep__Status HostStatus;

enum inbox_owner {
    INBOX_OF_AGENT, /* is root, and starts a transient unit */
    INBOX_OF_MASTER /* is not root, and relies on HOST_HELPER_UNIT */
};

struct inbox {
    char dir[PATH_MAX / 2];
    /* private */
    enum inbox_owner owner;
    char started_id[HOST_STEP_ID_BYTES];
    uint64_t started_ms, used_ms;
    bool is_clean;  /* it has no package */
    pid_t launcher; /* systemd-run, until it is reaped */
    char result[2048];
    struct err error;
};

/* The inbox is a subdirectory of `parent`, and is created with its first order. */
void inbox_init(struct inbox *inbox, enum inbox_owner owner, const char *parent);
/* Returns why this host does not let the owner perform steps, with the remedy; or NULL. */
const char *inbox_refusal(enum inbox_owner owner);
/* The status borrows from the order, and from the inbox until the next call. */
HostStatus inbox_take(struct inbox *inbox, const HostOrder *order);
/* Deletes a package that no order has named for an hour, unless `keeps_package` is set. */
void inbox_tick(struct inbox *inbox, bool keeps_package, uint64_t now_ms);

#endif
