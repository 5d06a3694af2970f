/* SPDX-License-Identifier: Apache-2.0
 * The directory reader/survival says what would be down if one machine died now. docs/reference/SURVIVAL.md has the
 * rules. This header lists the machines, as a Survival of catalog.proto. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_SURVIVAL_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_SURVIVAL_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/survival/outage.h"

void survival_write(struct json_writer *w, const struct question *q, const struct view *view);

typedef void (*outage_visitor)(void *ctx, const char *machine, const struct outage *outage,
                               const struct quorum *quorum);
enum survival_scope { SURVIVAL_OF_SERVICES, SURVIVAL_WITH_SITES /* also counts the proxy and the floating address */ };
/* Calls `visit` for each outage of each machine. Returns false if the analysis could not be completed. */
bool survival_visit(const struct view *view, enum survival_scope scope, outage_visitor visit, void *ctx);

struct survival_target {
    size_t matches; /* the other members describe the first one */
    char name[256];
    uint32_t masters; /* a bit for each of its masters, by its index in the view */
};
/* The same with sites, for the question's machine or zone. If it names neither, only the leader's process is lost. */
bool survival_target_visit(const struct view *view, const struct question *q, outage_visitor visit, void *ctx,
                           struct survival_target *ret);

#endif
