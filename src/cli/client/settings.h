/* SPDX-License-Identifier: Apache-2.0
 * The section [client] of conclave.conf: defaults of --master and --ca for all users of this host. */
#ifndef CONCLAVE_CLI_CLIENT_SETTINGS_H
#define CONCLAVE_CLI_CLIENT_SETTINGS_H

#include <stdbool.h>

#include "base/err.h"

struct client_settings {
    const char *master, *ca; /* NULL: not set; valid until the next file of flags is read */
};

/* CONCLAVE_CONFIG, or else /etc/conclave/conclave.conf. */
const char *client_settings_path(void);
/* ERR_NOT_FOUND, ERR_IO; ERR_INVALID names the mistake. */
int client_settings_read(const char *path, struct client_settings *ret, struct err *err);
/* Whether that file sets up a master or an agent. */
bool client_settings_of_member(void);

#endif
