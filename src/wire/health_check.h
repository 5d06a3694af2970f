/* SPDX-License-Identifier: Apache-2.0
 * What a mesos.v1.HealthCheck asks for, checked and read in one place: masters refuse a task whose check does not pass
 * here, and agents do what it says. Pure. */
#ifndef CONCLAVE_WIRE_HEALTH_CHECK_H
#define CONCLAVE_WIRE_HEALTH_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "mesos/v1/mesos.pb-c.h"

#define HEALTH_CHECK_PATH_MAX    2000 /* bytes of an HTTP path */
#define HEALTH_CHECK_PAUSE_LEAST 100  /* ms between two checks, however short the interval is */
#define HEALTH_RECHECK_MS        1000 /* at most between two checks of a task that outlives its failures */
#define HEALTH_ALSO_MAX          7    /* further probes of one health check: LABEL_ALSO_CHECKED */

enum health_check_kind { HEALTH_CHECK_COMMAND, HEALTH_CHECK_HTTP, HEALTH_CHECK_TCP };

struct health_check {
    enum health_check_kind kind;
    const Mesos__V1__CommandInfo *command; /* of COMMAND; borrowed */
    uint16_t port;                         /* of HTTP and TCP, on the task's host */
    bool ipv6;
    bool https;
    const char *path;      /* of HTTP; borrowed; begins with '/' */
    uint64_t delay_ms;     /* from the start of the task to its first check */
    uint64_t interval_ms;  /* from the end of a check to the next */
    uint64_t timeout_ms;   /* of a check; 0: it may take any time */
    uint64_t grace_ms;     /* from the start of the task: failures do not count, until the first success */
    uint32_t failures_max; /* in a row, then the task is killed; at least 1 */
};

/* ERR_INVALID with the field named. */
int health_check_read(const Mesos__V1__HealthCheck *from, struct health_check *ret, struct err *err);
/* Reads "tcp:PORT", "http:PORT/PATH" or "https:PORT/PATH" into what a check asks, and leaves its times as they are. It
 * borrows the path. False: the text is none of these. */
bool health_probe_read(const char *text, struct health_check *check);

#endif
