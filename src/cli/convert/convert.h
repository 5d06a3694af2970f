/* SPDX-License-Identifier: Apache-2.0
 * conclave upgrade convert: makes what the release 5b80e55 stored into what this program and e321a4b read. No rolling
 * upgrade leads from there. Each conversion makes its target whole or not at all, and changes no old file.
 *
 *   a backup            backup.c     with old_state.h
 *   a data directory     backup.c     the old program makes a backup of it first, so that its apply need not be kept
 *   a work directory     work_dir.c   with old_agent_files.h and old_shims.h
 *
 * Logs are not converted, but shown as they are (log/old_log.h). */
#ifndef CONCLAVE_CLI_CONVERT_CONVERT_H
#define CONCLAVE_CLI_CONVERT_CONVERT_H

#include <stdint.h>

#include "base/err.h"
#include "cli/client/options.h"

struct convert {
    const char *from, *to;
    const char *old_program; /* may be NULL */
    bool open;
    uint64_t grace_s;
    enum output output;
};

/* Each prints its report when it has succeeded. */
int convert_backup(const struct convert *c, struct err *err);
int convert_data_dir(const struct convert *c, struct err *err);
int convert_work_dir(const struct convert *c, struct err *err);

#endif
