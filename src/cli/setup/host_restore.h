/* SPDX-License-Identifier: Apache-2.0
 * conclave init --restore fills this host's data directory and CA from a backup. It never writes to the target. */
#ifndef CONCLAVE_CLI_SETUP_HOST_RESTORE_H
#define CONCLAVE_CLI_SETUP_HOST_RESTORE_H

#include "cli/offsite/target_input.h"
#include "cli/setup/this_host.h"

struct host_restore {
    const char *url;  /* NULL: no restore was requested */
    const char *from; /* a backup ID or a time; NULL: the latest */
    bool rehearsal;
    bool force; /* restore even if an original master seems to be running */
    struct target_input input;
};

/* ERR_INVALID names the flag. */
int host_restore_check(const struct host_restore *restore, struct err *err);
/* Sets the node and cluster ID of the open host. It refuses a host with master data, unless an interrupted restore has
 * written that data. */
int host_restore_run(const struct host_restore *restore, struct this_host *h, struct err *err);
/* Records that conclave init has completed, so that no later restore continues on this host. */
void host_restore_finish(void);

#endif
