/* SPDX-License-Identifier: Apache-2.0
 * Parses the file in which step.sh reports its latest step. The file has six lines: the step's ID, its state, the boot
 * ID, 1 if the host needs a reboot, the installed version, and a message. */
#ifndef CONCLAVE_WIRE_HOST_STEP_RESULT_H
#define CONCLAVE_WIRE_HOST_STEP_RESULT_H

#include <stdbool.h>

#include "conclave/host_step.pb-c.h"

#define HOST_STATE(name) CONCLAVE__HOST_STEP__STATUS__STATE__##name

struct step_result { /* borrows from the text */
    char *id, *boot_id, *version, *message;
    Conclave__HostStep__Status__State state;
    bool needs_reboot;
};

/* Modifies `text`. Returns false if it is malformed. */
bool step_result_parse(char *text, struct step_result *ret);

#endif
