/* SPDX-License-Identifier: Apache-2.0
 * The owner of the batches. Each request is numbered as a fault (nemesis.c). Evictions are the leader's own: they come
 * from priorities, from fair shares, and from the guarantees of quotas.c. Every batch fits the smallest machine, so
 * each must end. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "batches.h"

#define OPEN_MAX  6
#define PLACES    8 /* of all but gangs, so that each can wait for the same index of another */
#define SETTLE_MS 400000u

#define REQUEST(c, ...) host_command(nemesis_leader(c), COMMAND(__VA_ARGS__)->message)

void batches_new(struct cluster *c) {
    c->world->attempts = calloc(1, sizeof *c->world->attempts); /* left to the end of the run */
    CHECK(c->world->attempts != NULL);
    c->world->attempts->decoded = command_batch_new();
}

/* Walks the batches as the leader has them. */
static const struct batch *batch_after(const struct cluster *c, const struct batch *batch) {
    const struct host *leader = nemesis_leader(c);
    return leader == NULL || leader->state == NULL ? NULL
                                                   : state_batch_next(leader->state, batch == NULL ? 0 : batch->number);
}

static void submit(struct cluster *c, uint64_t earlier, bool has_room) {
    static const char *const sizes[] = {"cpus:0.25;mem:32", "cpus:0.5;mem:100", "cpus:1;mem:32", "cpus:2;mem:64"};
    static const char *const kinds[] = {"a gang", "lines", "an array", "an array"};
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Batches__Terms terms = CONCLAVE__BATCHES__TERMS__INIT;
    Conclave__Batches__Indices range = CONCLAVE__BATCHES__INDICES__INIT, *ranges[] = {&range};
    Conclave__Batches__After after = CONCLAVE__BATCHES__AFTER__INIT, *afters[] = {&after};
    char *port_names[] = {(char *)"gang"}, *role = quotas_role(c, (unsigned)nemesis_pick(c, 0, FRAMEWORKS_MAX - 1));
    uint64_t kind = nemesis_pick(c, 0, 3);
    spec.command = (char *)"work";
    spec.user = (char *)"root";
    spec.resources = (char *)sizes[nemesis_pick(c, 0, kind == 0 ? 1 : 3)];
    spec.has_stop_grace_ms = true, spec.stop_grace_ms = 300;
    spec.port_names = port_names, spec.n_port_names = kind == 0;
    range.first = 1, range.last = PLACES;
    after.batch = earlier;
    after.condition = (Conclave__Batches__After__Condition)nemesis_pick(c, AFTER(SUCCEEDED), AFTER(SAME_INDEX));
    terms.spec = &spec;
    terms.has_gang = kind == 0, terms.gang = (uint32_t)nemesis_pick(c, 2, 4);
    terms.has_lines = kind == 1, terms.lines = PLACES;
    terms.array = ranges, terms.n_array = kind > 1;
    terms.has_retries = true, terms.retries = (uint32_t)nemesis_pick(c, 0, 2);
    terms.has_priority = true, terms.priority = (int32_t)nemesis_pick(c, 0, 2) - 1;
    terms.has_max_running = nemesis_one_in(c, 3) && kind > 0, terms.max_running = 2;
    terms.has_time_limit_ms = nemesis_one_in(c, 3), terms.time_limit_ms = 9000;
    terms.after = afters, terms.n_after = nemesis_one_in(c, 3) && earlier > 0;
    /* Every other block of eight seeds has several users, and batches that are never requeued. */
    static const char *const owners[] = {"ann", "bob", "cid"};
    const bool shared = c->cfg.seed / 8 % 2 == 1;
    char *owner = shared ? (char *)owners[nemesis_pick(c, 0, 2)] : NULL;
    terms.has_no_requeue = terms.no_requeue = shared && terms.retries == 0;
    terms.has_elastic = terms.elastic = has_elastic_batches(c) && terms.retries < 2;
    if (nemesis_may(c, "the owner submits %s of %s with priority %d", kinds[kind], spec.resources, terms.priority) &&
        has_room)
        REQUEST(c, batch_put, .terms = &terms, .role = role, .owner = owner);
}

static void lines_send(struct cluster *c, const struct batch *batch) {
    if (batch_phase(batch) == BATCH_RECEIVING)
        REQUEST(c, batch_input, .batch = batch->number, .first = batch->received,
                .lines = {8, (uint8_t *)"a\nb\nc\nd\n"});
}

void batches_round(struct cluster *c) {
    static const char *const requests[] = {"hold", "release", "release", "cancel", "retry", "retry", "remove"};
    uint64_t last = 0, open = 0, back = nemesis_pick(c, 0, 3);
    const char *what = requests[nemesis_pick(c, 0, sizeof requests / sizeof *requests - 1)];
    for (const struct batch *b = NULL; (b = batch_after(c, b)) != NULL; last = b->number) {
        open += !batch_has_ended(b);
        lines_send(c, b);
    }
    submit(c, last, open < OPEN_MAX);
    if (nemesis_one_in(c, 2) && nemesis_may(c, "the owner wants of a batch: %s", what) && last > back)
        REQUEST(c, batch_change, .batch = last - back, .what = (char *)what);
}

void batches_end(struct cluster *c) {
    for (unsigned i = 0; i < c->world->machine_count; i++)
        tasks_kill_strays(&c->world->machines[i]);
    for (unsigned ms = 0; !c->red && (nemesis_leader(c) == NULL || batch_after(c, NULL) != NULL); ms += 500) {
        for (const struct batch *b = NULL; (b = batch_after(c, b)) != NULL;) {
            lines_send(c, b);
            if (b->held || batch_has_ended(b))
                REQUEST(c, batch_change, .batch = b->number, .what = (char *)(b->held ? "release" : "remove"));
            if (ms > SETTLE_MS && !batch_has_ended(b))
                cluster_red(c, "unfinished", "batch %" PRIu64 " is %s: %u run, and %u wait", b->number,
                            batch_phase_name(batch_phase(b)), b->running, batch_waiting(b));
        }
        if (ms > SETTLE_MS) cluster_red(c, "unfinished", "a batch that was removed is still there");
        cluster_run(c, 500);
    }
}
