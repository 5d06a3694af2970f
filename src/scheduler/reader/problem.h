/* SPDX-License-Identifier: Apache-2.0
 * One problem that the webhook should be told about, and a list of them in a buffer. The list passes from the reader
 * thread to the state thread, and never leaves the process. Pure. */
#ifndef CONCLAVE_SCHEDULER_READER_PROBLEM_H
#define CONCLAVE_SCHEDULER_READER_PROBLEM_H

#include "base/buf.h"
#include "wire/health/services.h"

#define PROBLEM_DELAY_MS 10000      /* a restart or an election is shorter, and causes no message */
#define PROBLEM_NEVER    UINT32_MAX /* a delay: the problem keeps an alert open, but does not fire one */

struct problem {
    const char *kind, *name; /* its subject, as in the webhook's message */
    const char *cause;       /* with the severity, it tells the problems of one subject apart */
    const char *text;
    enum severity severity; /* only services and jobs have one */
    uint32_t role;          /* the internal framework of a service's role; 0: it is no service or job */
    uint32_t delay_ms;      /* how long it must last before its alert fires */
    /* For the incident history; 0 or NULL where they do not apply. */
    uint32_t agent;      /* whose machine is at fault */
    uint32_t advice_at;  /* where the remedy begins in `text` */
    uint64_t master;     /* that an alarm is about */
    uint64_t volume;     /* likewise */
    uint64_t dependency; /* the service whose outage affects this one */
    const char *code;    /* static: the reason code of a service */
};

/* Shortens the strings to what a notice can store, and makes them valid UTF-8. NULL is an empty string. */
void problem_append(struct buf *list, const struct problem *problem);
/* Reads the problem at *offset, and advances that. Returns false at the end. `ret` borrows from the list. */
bool problem_next(const struct buf *list, size_t *offset, struct problem *ret);

#endif
