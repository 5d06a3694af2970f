/* SPDX-License-Identifier: Apache-2.0
 * The environment that a submitter passes to the tasks of a batch. Pure.
 *
 * It has the form of /proc/PID/environ: entries NAME=VALUE, each with a terminator. Values are any other bytes, and
 * names need not be identifiers, because bash ends that of an exported function with %%. */
#ifndef CONCLAVE_WIRE_SECRETS_ENVIRONMENT_H
#define CONCLAVE_WIRE_SECRETS_ENVIRONMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ENVIRONMENT_BYTES_MAX     (256u << 10)
#define ENVIRONMENT_ENTRY_MAX     (128u << 10) /* bytes; execve takes no longer one */
#define ENVIRONMENT_VARIABLES_MAX 1700         /* a shim takes 2,048 with the task's own */

/* Returns what is wrong with it as the end of a sentence, which quotes nothing of it; or NULL. */
const char *environment_fault(const uint8_t *data, size_t len);
/* Whether an entry or a name says something about the process that has it, its machine or its job. A task has its own
 * value for such a variable, or none, and never inherits one. Conclave's credentials are among them. */
bool environment_is_personal(const char *entry);

#endif
