/* SPDX-License-Identifier: Apache-2.0
 * What the commands share that change the backups of one volume: conclave backup COMMAND VOLUME [POINT]. */
#ifndef CONCLAVE_CLI_OFFSITE_VOLUME_COMMAND_H
#define CONCLAVE_CLI_OFFSITE_VOLUME_COMMAND_H

#include "cli/service/points/client.h"

struct volume_command {
    struct service_client client;
    struct volume_query volume;
    const char *point;                         /* NULL: not given */
    const Conclave__PointApi__Changed *result; /* `run` sets it */
};

/* Parses the arguments, calls `run`, and prints its result for -o. `own_flag` may be NULL. Returns the exit status. */
int volume_command_main(struct volume_command *command, int (*run)(struct volume_command *command),
                        const struct flag *own_flag, int argc, char **argv);

#endif
