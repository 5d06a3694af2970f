/* SPDX-License-Identifier: Apache-2.0
 * What x-backup adds to `up`: it stores the file's settings, and takes a snapshot before a risky deployment.
 * A one-off command that may change data gets the same snapshot. */
#ifndef CONCLAVE_CLI_SERVICE_POINTS_PROTECTION_H
#define CONCLAVE_CLI_SERVICE_POINTS_PROTECTION_H

#include "cli/service/intent.h"
#include "cli/service/project.h"

struct protection_plan {
    struct role_plan *roles; /* private */
    bool takes_snapshot;
};

struct planned_services { /* the services that the command deploys */
    const struct service_change *changes;
    const bool *keeps_version;
    size_t count;
};

/* Compares the file with the cluster, and prints the result as part of the plan. */
int protection_plan_make(struct project *p, struct planned_services services, bool no_snapshot,
                         struct protection_plan *ret);
/* Adds the snapshots and the settings to the intent. A failed snapshot is only a warning for volumes that this file
 * does not protect itself. */
void protection_describe(const struct protection_plan *plan, struct intent *intent);
/* These do the same below feature level 6. Call them right before the first change. */
int protection_snapshots_take(struct project *p, const struct protection_plan *plan);
int protection_settings_store(struct project *p, const struct protection_plan *plan);
/* Takes a snapshot of the protected volumes that a one-off command of the service can write. A command that `migrates`
 * may also write through another service, so all protected volumes of the project count. The service needs a name, a
 * role and a specification, and the project a client and a source. Returns as snapshot_take does. */
int protection_command_snapshot_take(struct project *p, const struct compose_service *service, bool migrates);
/* Prints a note for each protected volume in the cluster whose snapshots may exceed their pause limit. */
int protection_size_notes_print(struct service_client *c);

#endif
