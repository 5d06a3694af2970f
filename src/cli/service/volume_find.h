/* SPDX-License-Identifier: Apache-2.0
 * Asks for volumes, finds the one that a person names, and sends changes of it. */
#ifndef CONCLAVE_CLI_SERVICE_VOLUME_FIND_H
#define CONCLAVE_CLI_SERVICE_VOLUME_FIND_H

#include "cli/service/client.h"
#include "cli/term/print.h"

typedef Conclave__Catalog__Volume VolumeRow;
typedef Conclave__Catalog__Volumes VolumeList;

struct volume_query { /* NULL: any */
    const char *name, *role, *service, *source;
    const char *machine;      /* an agent's id, host name or attribute `name` */
    const char *machine_flag; /* the flag that sets `machine`, for error messages; NULL: --machine */
    bool any_side;            /* `machine` may also have the secondary of a replicated volume */
};

#define VOLUME_FLAGS(q)                                                                                                \
    {"machine", FLAG_STRING, &(q).machine, 1, 255, false, "AGENT", "select the volume on this machine"}, {             \
        "role", FLAG_STRING, &(q).role, 1, 255, false, "ROLE", "select the volume owned by this role"                  \
    }

/* Reads the volumes into the arena; unless the query has a role, those of the roles that the client means.
 * ERR_INCOMPATIBLE: the cluster does not keep volumes. */
int volumes_get(struct service_client *c, const struct volume_query *q, struct arena *arena, VolumeList **ret);
/* Finds the one volume that is meant. Without a machine, a current volume goes before old directories of its name.
 * ERR_NOT_FOUND, or ERR_EXISTS if several are meant; the text says how to tell them apart. */
int volume_find(struct service_client *c, const struct volume_query *q, VolumeRow **ret);
enum volume_side {
    SIDE_NEITHER,
    SIDE_PRIMARY,
    SIDE_SECONDARY,
    SIDE_PREVIOUS,
    SIDE_EITHER /* two agents have that name */
};
/* Says which side of a replicated volume lies on a machine, which is named as in a query. */
enum volume_side volume_side_on(struct service_client *c, const VolumeRow *volume, const char *machine);
/* Whether a machine, which is named as in a query, is the agent with this ID and host name. */
bool volume_machine_matches(struct service_client *c, const char *machine, const char *agent_id, const char *host);
/* Returns the argument `machine` that selects this machine, which is named as in a query and may be NULL. */
const char *volume_machine_filter(const struct service_client *c, const char *machine, struct arena *arena);
/* Returns the row of that number, or NULL. */
VolumeRow *volume_of_number(const VolumeList *list, uint64_t number);

struct volume_body { /* NULL: the member is left out */
    const char *machine, *service, *side;
    bool repair, purge;
};
/* Sends one of the operations that take a VolumeChange. `members` may be NULL. */
int volume_send(struct service_client *c, const VolumeRow *volume, enum api_id action,
                const struct volume_body *members, Conclave__Catalog__VolumeChanged **ret, bool *ret_unsure);

#endif
