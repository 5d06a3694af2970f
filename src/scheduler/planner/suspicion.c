/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/suspicion.h"

#define AT_ONCE_MS     60000
#define NAMED_FAILURES 2
#define RECENT         128 /* successes; then the record is halved */
#define PRESUMED       16  /* successes that every work is credited with, so that its first results weigh little */
#define MARGIN         8   /* a row counts if it is so many times as long as the usual one */

bool task_failed_at_once(const struct task *task) {
    return task->changed_wall_ms < task->created_wall_ms + AT_ONCE_MS;
}

void suspicion_raise(struct suspicion *s, const struct agent *agent, bool trial, uint64_t now) {
    if (s->registered != agent->registered) *s = (struct suspicion){.registered = agent->registered};
    if (s->failures == 0 || trial) s->since = now;
    s->trials += trial && s->failures > 0 && s->trials < SUSPICION_TRIALS;
    s->failures += s->failures < UINT32_MAX;
}

void suspicion_clear(struct suspicion *s, struct work_record *work) {
    if (s) {
        work->own_failures += s->failures < PRESUMED ? s->failures : PRESUMED;
        *s = (struct suspicion){0};
    }
    if (++work->successes == RECENT) *work = (struct work_record){work->successes / 2, work->own_failures / 2};
}

bool suspicion_stands(const struct suspicion *s, const struct work_record *work, const struct agent *agent) {
    return agent && agent->registered == s->registered &&
           s->failures > MARGIN * work->own_failures / (work->successes + PRESUMED);
}

uint64_t suspicion_trial_due(const struct suspicion *s, const suspicion_pauses pauses) {
    return s->trials < SUSPICION_TRIALS ? s->since + pauses[s->trials] : UINT64_MAX;
}

bool suspicion_is_strong(const struct suspicion *s, const struct work_record *work, const struct agent *agent) {
    return s->failures >= NAMED_FAILURES && suspicion_stands(s, work, agent);
}
