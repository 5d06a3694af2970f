/* SPDX-License-Identifier: Apache-2.0
 * The user data with which cloud-init makes a new machine an agent. */
#ifndef CONCLAVE_CLI_SETUP_USER_DATA_H
#define CONCLAVE_CLI_SETUP_USER_DATA_H

#include "cli/setup/agent_overrides.h"
#include "conclave/join.pb-c.h"

struct package_source {
    const char *url, *sha256;
};

/* ERR_INVALID names the flag. */
int package_source_check(const struct package_source *package, struct err *err);
/* Appends a cloud-config document. */
void user_data_print(const Conclave__Join__Token *token, const struct package_source *package,
                     const struct agent_overrides *overrides, struct buf *ret);

#endif
