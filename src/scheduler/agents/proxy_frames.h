/* SPDX-License-Identifier: Apache-2.0
 * Sends the proxy's file (wire/overlay/proxy_file.h) to agents. An agent says what it has, and gets the parts that
 * differ. The caller decides which agents may have the file. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_PROXY_FRAMES_H
#define CONCLAVE_SCHEDULER_AGENTS_PROXY_FRAMES_H

#include "wire/arena.h"
#include "wire/overlay/proxy_file.h"

struct agents;

struct link_proxy_file { /* for one Welcome */
    bool wanted;
    struct {
        uint64_t digest;  /* of what the agent has, or is being sent */
        uint64_t missing; /* bytes of that which are still to be sent */
    } parts[PROXY_FILE_PARTS];
};

struct proxy_part {
    struct buf text;
    uint64_t digest; /* 0: it is not known, so agents keep what they have */
};

void link_proxy_file_take(struct link_proxy_file *file, const uint8_t *payload, size_t len, struct arena *arena);
/* Sends what the agent lacks, until about *budget bytes are used. */
void agents_send_proxy_file(struct agents *a, uint32_t agent, const struct proxy_part parts[PROXY_FILE_PARTS],
                            int64_t *budget);

#endif
