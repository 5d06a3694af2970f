/* SPDX-License-Identifier: Apache-2.0
 * What has happened to a service or machine in a time range. The marks come from the replicated state and from the
 * usage history, which both survive a restart of every process. A source that the user may not read is left out. */
#ifndef CONCLAVE_CLI_STATS_TIMELINE_H
#define CONCLAVE_CLI_STATS_TIMELINE_H

#include "cli/stats/subject.h"

/* In ascending order of importance, for steps that have several. */
enum mark_kind { MARK_RESTART, MARK_BACKUP, MARK_SNAPSHOT, MARK_DEPLOYMENT, MARK_GAP, MARK_INCIDENT };

struct mark {
    enum mark_kind kind;
    uint64_t begun_ms, ended_ms;
    const char *text;
    bool is_release;     /* a deployment of another version */
    bool is_unconfirmed; /* an incident of a machine that may not have run the service */
    bool hides_data;     /* The usage of a machine is missing for this time. */
};

struct timeline {
    struct mark *marks; /* the oldest first */
    size_t count;
    const struct usage_machine **missing; /* have not answered, and may have had a part in the range */
    size_t missing_count;
};

/* `usage` must be that of the subject. */
void timeline_read(struct service_client *c, const struct subject *subject, const struct usage *usage,
                   struct timeline *ret);
bool mark_overlaps(const struct mark *mark, uint64_t since_ms, uint64_t until_ms);
const char *mark_kind_name(enum mark_kind kind);
/* Writes a time in UTC that --at accepts, such as 2026-12-18T10:30:00Z. */
const char *second_text(uint64_t wall_ms, char ret[32]);
void timeline_print_missing(const struct timeline *timeline);

#endif
