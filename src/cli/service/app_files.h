/* SPDX-License-Identifier: Apache-2.0
 * Files with Marathon's JSON, for `up`, `down` and `import marathon`. */
#ifndef CONCLAVE_CLI_SERVICE_APP_FILES_H
#define CONCLAVE_CLI_SERVICE_APP_FILES_H

#include "services/body/compose.h"

/* Reads all apps, and prints their faults, and with `notes` also what has no effect. ERR_PARSE if one is refused. */
int app_files_read(const struct buf *text, const char *path, bool notes, struct arena *arena, struct compose_file *ret,
                   struct err *err);
/* Gives an app what the leader has chosen for the stored one, so that a plan shows no change there. */
void app_choices_keep(Conclave__Services__Spec *spec, const Conclave__Services__Spec *stored);

#endif
