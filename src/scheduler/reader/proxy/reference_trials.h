/* SPDX-License-Identifier: Apache-2.0
 * References to the proxy's own files that a planned update would add, and that the masters cannot verify. Each gets a
 * twin (twins.h) for a short time, so that the running proxy judges it before the update can take a site offline. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_REFERENCE_TRIALS_H
#define CONCLAVE_SCHEDULER_READER_PROXY_REFERENCE_TRIALS_H

#include "scheduler/state/services/services.h"

#define REFERENCE_TRIALS_MAX 8

enum reference_kind { REFERENCE_MIDDLEWARE, REFERENCE_SERVICE, REFERENCE_TLS_OPTIONS, REFERENCE_TRANSPORT };

struct reference_trial { /* Unused bytes are zero. */
    char service[SERVICE_NAME_MAX + 1];
    char name[63]; /* without @file */
    uint8_t kind;  /* enum reference_kind */
};

struct reference_trials {
    struct reference_trial items[REFERENCE_TRIALS_MAX];
    size_t count;
};

#endif
