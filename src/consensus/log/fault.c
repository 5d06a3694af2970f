/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/fault.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

const char fault_remedy_replace[] = "restart this master, which repairs its data or names the missing entries";
const char fault_remedy_reinstall[] =
    "verify that the cluster has a leader, then start this node with --reinstall or join with a new ID";
const char fault_remedy_newid[] =
    "this file is required to prevent duplicate votes: rename the directory and join with a new ID";
const char fault_remedy_foreign[] = "restore the directory's original files, or replace the node using a new ID";
const char fault_remedy_snapshot[] = "delete this file: its data is also in another snapshot and the log";
const char fault_remedy_repair[] = "no action needed: the file is repaired at the next startup";
const char fault_remedy_copy[] = "use another backup: this file cannot be restored";
const char fault_remedy_version[] = "keep the file and use a version that supports its format";
const char fault_remedy_again[] = "run conclave snapshot restore (or recover apply) again to recreate this directory";

void fault_set(struct fault *ret, const char *file, uint64_t offset, const char *kind, const char *remedy,
               const char *fmt, ...) {
    *ret = (struct fault){.offset = offset, .kind = kind, .remedy = remedy};
    (void)snprintf(ret->file, sizeof ret->file, "%s", file);
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(ret->text, sizeof ret->text, fmt, ap);
    va_end(ap);
}

int fault_err(const struct fault *fault, struct err *err) {
    return err_set(err, ERR_CORRUPT, "%s at offset %" PRIu64 ": %s; %s", fault->file, fault->offset, fault->text,
                   fault->remedy);
}
