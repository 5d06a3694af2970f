/* SPDX-License-Identifier: Apache-2.0
 * The files and processes through which an inbox reaches the runner. The simulator replaces these functions. */
#ifndef CONCLAVE_WIRE_HOST_STEP_SYSTEM_H
#define CONCLAVE_WIRE_HOST_STEP_SYSTEM_H

#include <stdbool.h>

#include "wire/host_step/inbox.h"

/* Replaces a file in the inbox durably. */
int inbox_file_put(const struct inbox *inbox, const char *name, const char *text, struct err *err);
/* Starts the runner in a transient unit. */
int step_unit_start(struct inbox *inbox, struct err *err);
bool step_runner_is_alive(void);
/* Reads the runner's latest result (result.h). The text is empty if there is none. */
void step_result_read(char *ret, size_t size);
bool boot_id_is_current(const char *boot_id);

#endif
