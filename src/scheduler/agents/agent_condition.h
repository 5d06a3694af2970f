/* SPDX-License-Identifier: Apache-2.0
 * The condition that an agent reports of itself (link.proto, Condition), checked and bounded. Operators see its texts
 * on their terminals, so everything but printable ASCII is replaced. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_AGENT_CONDITION_H
#define CONCLAVE_SCHEDULER_AGENTS_AGENT_CONDITION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define CONDITION_ALARMS_MAX 8
#define CONDITION_CODE_MAX   40
#define CONDITION_COPIES_MAX 16
#define CONDITION_IPS_MAX    4

struct agent_condition {
    bool offers_nothing;
    bool disk_stalled;          /* it has the alarm AGENT_DISK_STALLED */
    bool shuts_down, reboots;   /* its host does */
    uint32_t tasks_max;         /* tasks that it can hold; 0: not known */
    uint32_t blocked_ms;        /* as in link.proto, when it arrived */
    uint64_t disk_relief_bytes; /* as in link.proto */
    uint64_t arrived_ms;        /* listening time; the leader sets it */
    size_t floating_ip_count;
    struct {
        uint32_t address;
        bool held, has_problem;
    } floating_ips[CONDITION_IPS_MAX];
    char floating_ip_problem[128]; /* Only the first problem is kept, because every link has this struct. */
    size_t relieving_count;
    uint64_t relieving[CONDITION_COPIES_MAX]; /* hashes of the first relieving_copies */
    size_t n;
    struct {
        char code[CONDITION_CODE_MAX + 1]; /* capital letters, digits, '_' */
        char text[160], next[1024];
    } alarms[CONDITION_ALARMS_MAX]; /* the last member: a condition that is kept ends behind its `n` alarms */
};

/* ERR_PARSE; ERR_LIMIT: too many alarms; ERR_INVALID: a malformed code. */
int agent_condition_decode(const uint8_t *payload, size_t len, struct agent_condition *ret, struct err *err);

bool agent_condition_relieved_by(const struct agent_condition *c, const char *task_id);

/* Copies as much as fits. Bytes that are not printable ASCII become '?'. */
void printable_copy(char *ret, size_t size, const char *text);

#endif
