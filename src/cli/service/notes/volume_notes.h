/* SPDX-License-Identifier: Apache-2.0
 * What other commands say of volumes, and ask about them. A cluster that keeps no volumes has nothing to say. */
#ifndef CONCLAVE_CLI_SERVICE_NOTES_VOLUME_NOTES_H
#define CONCLAVE_CLI_SERVICE_NOTES_VOLUME_NOTES_H

#include "cli/service/volume_find.h"

/* Says which volumes of a removed service stay. */
void volumes_report_kept(struct service_client *c, const ServiceRow *service);
/* Says how a service can move to another role with its volumes. */
void volumes_report_role_change(struct service_client *c, const ServiceRow *service, const char *role);
/* Says which volumes lie on an agent that is given up. */
void volumes_report_stranded(const struct options *o, const char *agent_id);

struct volumes_left {     /* of an agent that is being drained */
    unsigned count;       /* that are still there */
    unsigned paths;       /* of those, the host paths, which no command moves */
    unsigned leaving;     /* and the replicated ones that should change their roles by themselves */
    unsigned secondaries; /* that lie there; `count` leaves them out */
    bool moving;          /* one of them is on its way */
};
/* With `report` it prints each of them, and what is known of why it has not moved. */
struct volumes_left volumes_left_on(const struct options *o, const char *agent_id, bool report);

struct points_left { /* the restore points that would be lost with a drained agent */
    unsigned count;
    bool moving;
    bool is_unknown; /* they could not be listed */
};
/* With `report` it warns about them. */
struct points_left points_left_on(const struct options *o, const char *agent_id, bool report);

/* Says for how long each volume with a secondary on the agent has only one current replica when that is moved. */
void volumes_report_secondary_moves(const struct options *o, const char *agent_id);
/* The same for one volume. */
void volume_report_single_replica(const VolumeRow *volume);

/* Refuses a service that would begin to write beside one that its file has had, as after a change of its name. */
int volumes_check_orphans(struct service_client *c, const struct compose_file *file, const char *source,
                          const struct compose_service *service);

/* Says which of a single task's volumes lie on another machine than the one that it names. */
void volumes_report_elsewhere(struct service_client *c, const char *role, struct flag_list volumes, const char *host);
/* Finds the machine for a single task with these volumes, each SOURCE:/PATH[:ro]. *ret is an agent's id in the client's
 * arena, or NULL for any machine. */
int volumes_machine_for(struct service_client *c, const char *role, struct flag_list volumes, const char **ret);

#endif
