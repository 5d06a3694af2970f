/* SPDX-License-Identifier: Apache-2.0
 * What has to be run for a new master, after conclave members add or replace has given it an id. */
#ifndef CONCLAVE_CLI_CLUSTER_MEMBER_START_H
#define CONCLAVE_CLI_CLUSTER_MEMBER_START_H

#include <stdio.h>

#include "conclave/admin.pb-c.h"
#include "wire/arena.h"

struct member_start {
    char *line;        /* its command line; DIR stays in it, because only the operator knows the directory */
    char *certificate; /* makes its certificate, where links have TLS; else NULL */
};

/* Makes both from what the leader says about the members. The memory is the arena's. */
void member_start_make(const Conclave__Admin__Members *members, const Conclave__Admin__Member *master,
                       struct arena *arena, struct member_start *ret);
void member_start_print(FILE *to, const struct member_start *start);

#endif
