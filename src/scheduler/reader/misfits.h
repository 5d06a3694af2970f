/* SPDX-License-Identifier: Apache-2.0
 * Says in words why machines take no copy of a service, or no task of a batch. It asks placement.h, as the leader
 * does. */
#ifndef CONCLAVE_SCHEDULER_READER_MISFITS_H
#define CONCLAVE_SCHEDULER_READER_MISFITS_H

#include "scheduler/planner/placement.h"
#include "scheduler/reader/view.h"
#include "scheduler/state/batches/batches.h"

#define MISFIT_KINDS      16 /* further kinds are not listed */
#define MISFIT_TEXT_BYTES 256

struct misfits { /* borrows from the view */
    const struct state *state;
    const struct version *version; /* NULL for a batch */
    const struct resources_need *need;
    struct home home;
    uint32_t machines, fit;
    struct resources_most most;
    unsigned count;
    struct misfit_kind {
        struct placement why;
        uint32_t machines;
        const struct agent *example;
    } kinds[MISFIT_KINDS];
};

/* Judges the machines that are not given up. With `until_fit` it stops at the first one that fits. */
void misfits_count(const struct view *view, const struct version *version, bool until_fit, struct misfits *ret);
void misfits_count_batch(const struct view *view, const struct batch *batch, struct misfits *ret);
/* Appends "no machine has 100 CPUs; the largest has 4", or how many machines there are of each kind. */
void misfits_say(const struct misfits *m, struct buf *ret);
/* Writes the member `misfits`. */
void misfits_write(struct json_writer *w, const struct misfits *m);
/* Writes the verdict on one machine, as a Machine of catalog.proto. */
void misfit_machine_write(struct json_writer *w, const struct view *view, const struct misfits *m,
                          const struct agent *agent, bool avoided);
/* Returns what is said of one such machine: "is drained". The placement's `what` follows it. */
const char *misfit_words(enum misfit misfit, const struct agent *agent);

/* Gives a verdict of placement.h the kind by which people are told of it, and a `what` that is not NULL. */
struct placement misfit_refined(struct placement why, const struct agent *agent);
/* Judges one machine, with what only the leader knows. */
struct placement misfit_of(const struct view *view, const struct version *version, const struct agent *agent);
struct placement misfit_of_batch(const struct view *view, const struct batch *batch, const struct agent *agent);
/* For a machine that fits by the state: MISFIT_KEPT or MISFIT_HELD if the pool has promised it to others. */
enum misfit misfit_promised(const struct view *view, const struct version *version, const struct agent *agent);

#endif
