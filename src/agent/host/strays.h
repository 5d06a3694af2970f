/* SPDX-License-Identifier: Apache-2.0
 * Tasks that run on this host for this agent's address, but that its work directory does not know. That directory was
 * lost, another one is given now, or the container's own directory is damaged. They get no orders any more, but take
 * the host's resources until they end.
 *
 * A shim carries one variable by which it is known without its directory: STRAY_MARK "HOST:PORT RESOURCES". Agents with
 * other addresses are other agents of this host, and their tasks are their own. An address means something only in its
 * network namespace, so a second variable names the agent's. The shim itself may be in another one. */
#ifndef CONCLAVE_AGENT_HOST_STRAYS_H
#define CONCLAVE_AGENT_HOST_STRAYS_H

#include <stddef.h>
#include <sys/types.h>

#include "agent/store/store.h"
#include "base/buf.h"
#include "wire/resources.h"

#define STRAY_MARK          "CONCLAVE_SHIM="
#define STRAY_NETWORK       "CONCLAVE_SHIM_NETWORK="
#define STRAY_NETWORK_MAX   64
#define STRAY_REPLACEABLE   "CONCLAVE_SHIM_REPLACEABLE=" /* a third variable: 1 for a service copy without volumes */
#define STRAYS_OBSOLETE_MAX 64

struct strays {
    size_t n;
    struct resources used;               /* what they take together; owned */
    pid_t pid;                           /* of the shim of one of them, */
    char directory[512];                 /* and where it was started */
    pid_t obsolete[STRAYS_OBSOLETE_MAX]; /* the first replaceable shims whose directory was deleted */
    size_t obsolete_n;
};

/* Appends the variable with its NUL. */
int stray_mark_print(const char *endpoint, const struct resources *taken, struct buf *ret);
/* Writes the second variable for the network namespace of the process /proc/`pid`. */
void stray_network_print(const char *pid, char ret[STRAY_NETWORK_MAX]);
/* Parses the text after STRAY_MARK. Returns false if it is malformed or names another address. On success the caller
 * owns `ret`. */
bool stray_mark_read(const char *text, const char *endpoint, struct resources *ret);

/* Looks through /proc, which takes some 20 us a process. ERR_EXISTS: `s` is a copy, because a task of it runs in
 * another directory, or the lock of a live one was deleted. The agent must not start then, because it would treat those
 * tasks as ended and kill them. On success strays_done frees. */
int strays_find(const struct store *s, const char *endpoint, struct strays *ret, struct err *err);
void strays_done(struct strays *strays);

#endif
