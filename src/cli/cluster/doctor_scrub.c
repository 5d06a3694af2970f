/* SPDX-License-Identifier: Apache-2.0
 * conclave doctor --scrub. The masters scrub one after another, so that the reads never slow down a majority. */
#include <inttypes.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/client/api.h"
#include "cli/cluster/doctor.h"

#define RESPONSE_MS 10000
#define POLL_US     100000
#define STALL_MS    300000 /* without progress; a repair may have to write a large snapshot */
#define ARENA_BYTES (1u << 20)

typedef Conclave__Tools__ScrubStatus ScrubStatus;

static int call_master(const struct surveyed *master, const struct api_call *call, struct arena *arena,
                       struct err *err) {
    struct answer answer;
    int rc = api_send(master->http, call, &(struct request){.timeout_ms = RESPONSE_MS}, &answer);
    if (rc != 0)
        *err = answer.err;
    else if (answer.status == 404)
        rc = err_set(err, ERR_INCOMPATIBLE, "its version does not support scrubbing");
    else if (answer.status == 403)
        rc = err_set(err, ERR_FORBIDDEN, "scrubbing requires the 'admin' permission");
    else
        rc = api_parse(call, &answer, arena, err);
    answer_done(&answer);
    return rc;
}

/* Each poll reuses the arena, so only the numbers in *ret_before stay valid. */
static int pass_run(const struct surveyed *master, struct arena *arena, ScrubStatus *ret_before,
                    const ScrubStatus **ret, struct err *err) {
    if (!master->metrics) return err_set(err, ERR_IO, "%s", master->why);
    int rc = call_master(master, API(start_scrub, ret), arena, err);
    if (rc != 0) return rc;
    *ret_before = **ret;
    if (ret_before->node != master->member->id)
        return err_set(err, ERR_IO, "master %" PRIu64 " responded in its place", ret_before->node);
    for (uint64_t progress_ms = clock_mono_ms(); (*ret)->pending;) {
        uint64_t read_bytes = (*ret)->read_bytes;
        if (clock_mono_ms() - progress_ms > STALL_MS)
            return err_set(err, ERR_TIMEOUT, "the pass has made no progress for %d minutes", STALL_MS / 60000);
        (void)usleep(POLL_US);
        arena_done(arena);
        arena_init(arena, ARENA_BYTES);
        rc = call_master(master, API(get_scrub, ret), arena, err);
        if (rc != 0) return rc;
        if ((*ret)->started_ms != ret_before->started_ms) return err_set(err, ERR_IO, "it restarted during the pass");
        if ((*ret)->read_bytes != read_bytes) progress_ms = clock_mono_ms();
    }
    return 0;
}

static void results_add(const char *name, const ScrubStatus *before, const ScrubStatus *after, struct findings *f) {
    uint64_t repairs = after->repairs - before->repairs;
    size_t listed = repairs < after->n_recent_repairs ? (size_t)repairs : after->n_recent_repairs;
    for (size_t i = after->n_recent_repairs - listed; i < after->n_recent_repairs; i++)
        findings_add(f, VERDICT_NOTE, NULL, "%s %s", name, after->recent_repairs[i]);
    if (repairs > listed)
        findings_add(f, VERDICT_NOTE, "see the master's log", "%s handled %" PRIu64 " more damaged files", name,
                     repairs - listed);
    for (size_t i = 0; i < after->n_problems; i++)
        findings_add(f, VERDICT_PROBLEM, "do not restart this master; follow the advice of conclave status", "%s: %s",
                     name, after->problems[i]);
    findings_add(f, VERDICT_OK, NULL, "%s read %.1f MiB and found no damage", name,
                 (double)(after->read_bytes - before->read_bytes) / (1 << 20));
}

static const char *advice_for(int rc) {
    if (rc == ERR_FORBIDDEN) return "log in as an administrator";
    if (rc == ERR_INCOMPATIBLE) return "upgrade the master, or run conclave log verify --data-dir DIR on its host";
    return "check the master with conclave status, and try again";
}

void doctor_scrub(const struct survey *s, struct findings *f) {
    for (const struct surveyed *master = s->nodes; master < s->nodes + s->masters; master++) {
        ScrubStatus before = CONCLAVE__TOOLS__SCRUB_STATUS__INIT;
        const ScrubStatus *after = NULL;
        struct err err = {0};
        struct arena arena;
        arena_init(&arena, ARENA_BYTES);
        f->worst = VERDICT_OK; /* Each master gets its own verdict. */
        int rc = pass_run(master, &arena, &before, &after, &err);
        if (rc == 0)
            results_add(master->name, &before, after, f);
        else
            findings_add(f, VERDICT_PROBLEM, advice_for(rc), "%s was not scrubbed: %s", master->name, err.text);
        arena_done(&arena);
    }
}
