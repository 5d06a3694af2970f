/* SPDX-License-Identifier: Apache-2.0
 * Keeps the masters' addresses and the CA current for the tasks that have an identity (store/identity_dir.h), so that
 * a job which runs for weeks still reaches the cluster after masters or the CA were replaced. */
#ifndef CONCLAVE_AGENT_ENGINE_IDENTITIES_H
#define CONCLAVE_AGENT_ENGINE_IDENTITIES_H

#include <stdbool.h>

#include "agent/store/identity_dir.h"
#include "agent/store/task_table.h"
#include "net/tls.h"

struct identities {      /* begins as all zeros */
    char *masters, *ca;  /* NULL until they are known */
    uint64_t ca_reloads; /* of the TLS files, when `ca` was taken from them */
    bool outdated;       /* the files of some task may have older values */
    bool failing;        /* the last update has failed, and that was logged */
};

void identities_masters_set(struct identities *identities, char *const *masters, size_t n);
/* Takes the CA that the agent trusts, if that may have changed. `tls` may be NULL. */
void identities_ca_follow(struct identities *identities, const struct tls *tls);
/* The result is valid until either of those is called. */
struct cluster_contact identities_contact(const struct identities *identities);
/* Updates the tasks' files if they are outdated. After a failure, the next call tries again. */
void identities_update(struct identities *identities, int work_fd, const struct task_table *tasks);
void identities_done(struct identities *identities);

#endif
