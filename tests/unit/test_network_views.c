/* SPDX-License-Identifier: Apache-2.0
 * From the state to the rules, under random commands. A leader's distributor sends changes to the topologys of agents,
 * and each of those sends changes to a table. Both must end where a new leader and a new agent would begin. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/network/rules.h"
#include "base/rng.h"
#include "network_random.h"
#include "scheduler/networks/distributor.h"
#include "state_world.h"

#define MACHINES   64
#define LINES_MAX  256
#define LINE_BYTES 96

/* ---- a table that takes scripts, and refuses what nft would ---- */

struct table {
    char lines[LINES_MAX][LINE_BYTES]; /* "SET KEY :VALUE" */
    size_t count;
};

static void element_change(struct table *t, bool adds, const char *set, const char *element) {
    char line[LINE_BYTES];
    size_t at = 0;
    (void)snprintf(line, sizeof line, "%s %s%s", set, element, strstr(element, " :") ? "" : " :");
    const char *value = strstr(line, " :");
    assert_non_null(value);
    while (at < t->count && strncmp(t->lines[at], line, (size_t)(value - line) + 2) != 0)
        at++;
    if (adds != (at == t->count)) fail_msg("%s: %s", adds ? "is there already" : "is not there", line);
    assert_true(t->count < LINES_MAX);
    memmove(t->lines[at], adds ? line : t->lines[t->count - 1], LINE_BYTES);
    t->count = adds ? t->count + 1 : t->count - 1;
}

static int line_order(const void *a, const void *b) {
    return strcmp(a, b);
}

static void table_follow(struct table *t, struct rules *rules, struct topology *p) {
    struct rules_change change;
    topology_settle(p);
    rules_derive(rules, p, &change);
    if (change.whole) t->count = 0;
    assert_int_equal(buf_append_byte(&change.script, '\0'), 0);
    for (char *rest = (char *)change.script.data, *line; (line = strsep(&rest, "\n"));) {
        char verb[8], kind[8], name[32];
        int end = 0;
        if (*line != 'a' && *line != 'd') continue;
        if (sscanf(line, "%7s %7s ip conclave %31s%n", verb, kind, name, &end) != 3) continue;
        if (!strcmp(kind, "set")) element_change(t, *verb == 'a', "set", name);
        if (strcmp(kind, "element") != 0) continue;
        line[strlen(line) - 2] = '\0';
        for (char *elements = line + end + 2, *element; (element = strsep(&elements, ","));)
            element_change(t, *verb == 'a', name, element + 1);
    }
    rules_change_done(&change);
    qsort(t->lines, t->count, LINE_BYTES, line_order);
}

/* ---- agents ---- */

static struct machine {
    struct topology topology;
    struct rules rules;
    struct table table;
} machines[MACHINES];

static struct world w;
static struct distributor *distributor;
static unsigned changes_sent, lines_compared, copies_found;

static void tell(void *ctx, const char *network, uint32_t agent) {
    struct topology *p = &machines[agent % MACHINES].topology;
    const struct held_network *held = topology_network(p, network);
    struct cached_view *cached = distributor_view_for(distributor, network, agent);
    uint64_t digest = held ? netview_digest(&held->view) : 0;
    struct buf leave;
    (void)ctx;
    assert_true(agent < MACHINES);
    if (cached ? held && digest == cached_view_digest(cached) : !held) return;
    buf_init(&leave, 1024);
    assert_int_equal(netview_print(network, NULL, NULL, &leave), 0);
    const struct buf *frame = cached ? distributor_frame(distributor, cached, held ? &digest : NULL) : &leave;
    changes_sent += cached && frame != distributor_frame(distributor, cached, NULL);
    if (topology_take(p, frame->data, frame->len, &w.err)) fail_msg("%s", w.err.text);
    buf_done(&leave);
}

static void tell_nobody(void *ctx, const char *network, uint32_t agent) {
    (void)ctx, (void)network, (void)agent;
}

static void distributor_finish(struct distributor *a, void (*how)(void *, const char *, uint32_t)) {
    while (distributor_gather(a) || distributor_busy(a))
        distributor_work(a, &(int64_t){1000}, how, NULL);
}

/* ---- what must hold at rest ---- */

static void view_check(const struct distributor *fresh, uint32_t agent, const char *network) {
    const struct held_network *held = topology_network(&machines[agent].topology, network);
    const struct cached_view *cached = distributor_view_for(fresh, network, agent);
    if (!held != !cached || (held && netview_digest(&held->view) != cached_view_digest(cached)))
        fail_msg("at index %u, agent %u has a stale view of %s", (unsigned)w.index, (unsigned)agent, network);
}

static void copy_check(const struct task *task) {
    struct arena arena;
    arena_init(&arena, 1u << 20);
    struct local_copy copy = {.attachment = attachment_of(w.state, task, &arena)};
    const struct address_block *block = copy.attachment ? state_block_at(w.state, copy.attachment->address) : NULL;
    struct machine *m = &machines[task->agent];
    if (block && block->host == m->topology.host) {
        topology_copy_add(&m->topology, &copy, false);
        table_follow(&m->table, &m->rules, &m->topology);
        if (!copy.admitted) fail_msg("at index %u, the views lack %s", (unsigned)w.index, task->id);
        topology_copy_remove(&m->topology, &copy);
        copies_found++;
    }
    arena_done(&arena);
}

static void table_check(struct machine *m) {
    static struct table table;
    struct rules fresh;
    if (topology_is_empty(&m->topology) && !m->rules.loaded) return;
    table_follow(&m->table, &m->rules, &m->topology);
    rules_init(&fresh);
    table_follow(&table, &fresh, &m->topology);
    rules_forget(&fresh);
    assert_int_equal(m->table.count, table.count);
    for (size_t i = 0; i < table.count; i++, lines_compared++)
        assert_string_equal(m->table.lines[i], table.lines[i]);
}

/* A mark that counts as drafted lets draining copies stop, so no view may lack one of its commands. */
static void mark_check(void) {
    if (distributor_drafted_mark(distributor) < distributor_mark(distributor)) return;
    struct distributor *fresh = distributor_new(w.state);
    distributor_finish(fresh, tell_nobody);
    for (const struct agent *a = NULL; (a = state_agent_next(w.state, a ? a->number : 0));) {
        const struct cached_view *wanted = distributor_view_for(fresh, NETWORK_PUBLIC, a->number),
                                 *drafted = distributor_view_for(distributor, NETWORK_PUBLIC, a->number);
        assert_int_equal(drafted ? cached_view_digest(drafted) : 0, wanted ? cached_view_digest(wanted) : 0);
    }
    distributor_free(fresh);
}

static void rest_check(void) {
    static const char *const networks[] = {NETWORK_PUBLIC, "front@*", "back@*", "inner@*"};
    struct distributor *fresh = distributor_new(w.state);
    mark_check();
    distributor_finish(distributor, tell);
    assert_int_equal(distributor_drafted_mark(distributor), distributor_mark(distributor));
    distributor_finish(fresh, tell_nobody);
    for (const struct agent *a = NULL; (a = state_agent_next(w.state, a ? a->number : 0));) {
        for (size_t i = 0; i < sizeof networks / sizeof *networks; i++)
            view_check(fresh, a->number, networks[i]);
        for (const struct task *task = agent_task_first(a); task; task = agent_task_after(a, task))
            if (task->state == TASK_RUNNING && !agent_given_up(a)) copy_check(task);
        table_check(&machines[a->number]);
    }
    distributor_free(fresh);
}

/* ---- histories ---- */

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

/* The other replica is loaded from a snapshot again and again, so its indexes have another history. */
static void history_run(struct rng *rng, struct world *other) {
    struct draw draw = {.below = below, .ctx = rng, .cluster_ms = 1000};
    struct buf bytes;
    buf_init(&bytes, 64u << 20);
    for (unsigned step = 1; step <= 3000; step++) {
        struct made made = network_random(&draw, w.state);
        w.checked = step % 8 == 0, other->checked = false;
        assert_int_equal(world_try(&w, made), 0);
        assert_int_equal(world_try(other, made), 0);
        assert_true(hash128_equal(state_hash(w.state), state_hash(other->state)));
        distributor_follow(distributor, &w.effects);
        if (below(rng, 4) == 0) (void)distributor_gather(distributor);
        distributor_work(distributor, &(int64_t){below(rng, 12)}, tell, NULL);
        if (below(rng, 16) == 0) rest_check();
        if (step % 200) continue;
        buf_clear(&bytes);
        assert_int_equal(state_snapshot(w.state, &bytes), 0);
        if (state_restore(other->state, bytes.data, bytes.len, &other->err)) fail_msg("%s", other->err.text);
    }
    buf_done(&bytes);
}

static void changes_lead_where_a_new_start_would(void **unused) {
    (void)unused;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct rng rng;
        struct world other;
        rng_seed(&rng, seed);
        world_open(&w), world_open(&other);
        distributor = distributor_new(w.state);
        for (uint32_t i = 0; i < MACHINES; i++) {
            topology_init(&machines[i].topology, 0x0a000000 + i);
            rules_init(&machines[i].rules);
        }
        history_run(&rng, &other);
        for (uint32_t i = 0; i < MACHINES; i++) {
            topology_done(&machines[i].topology);
            rules_forget(&machines[i].rules);
        }
        distributor_free(distributor);
        world_close(&w), world_close(&other);
    }
    print_message("%u changes, %u elements, %u copies\n", changes_sent, lines_compared, copies_found);
    assert_true(changes_sent > 100 && lines_compared > 1000 && copies_found > 20);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(changes_lead_where_a_new_start_would)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
