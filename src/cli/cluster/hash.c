/* SPDX-License-Identifier: Apache-2.0
 * conclave hash compares the masters' states. It shows each master's state hash at the newest position that all masters
 * that answer have applied. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cli/client/api.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "wire/health/cluster.h"

#define HASH_ROUNDS 5 /* a master may not have a position yet, or no longer, when it is asked */

struct hash_query {
    const struct options *o;
    struct arena *arena;
    uint64_t wanted; /* 0 for the newest common one */
};

/* Asks every master for its hash at `index`, or at its newest position if that is 0. Returns how many answered. */
static size_t hash_ask(const struct hash_query *q, uint64_t index, Conclave__Admin__Hash *ret[MASTERS_MAX],
                       char error[MASTERS_MAX][160]) {
    struct answer answers[MASTERS_MAX];
    size_t answered = 0;
    api_send_all(q->o, API(get_state_hash, NULL, .index = index), &(struct request){.timeout_ms = 2000}, answers);
    for (size_t i = 0; i < q->o->master_count; i++) {
        struct err err = answers[i].err;
        ret[i] = NULL;
        if (answers[i].status == 200 && api_parse(API(get_state_hash, &ret[i]), &answers[i], q->arena, &err) == 0) {
            answered++;
        } else if (answers[i].status && !answer_refused(&answers[i], &err)) {
            (void)err_set(&err, ERR_NOT_FOUND, "HTTP %d: %.*s", answers[i].status,
                          (int)(answers[i].body.len < 100 ? answers[i].body.len : 100),
                          answers[i].body.len ? (char *)answers[i].body.data : "");
        }
        (void)snprintf(error[i], 160, "%.159s", err.text);
        answer_done(&answers[i]);
    }
    return answered;
}

static uint64_t hash_common(Conclave__Admin__Hash *const answers[], size_t n) {
    uint64_t least = 0;
    for (size_t i = 0; i < n; i++)
        if (answers[i] && (least == 0 || answers[i]->index < least)) least = answers[i]->index;
    return least;
}

static void hash_report(const struct hash_query *q, uint64_t position, Conclave__Admin__Hash *const answers[],
                        char error[MASTERS_MAX][160], Conclave__Admin__HashReport *ret) {
    ret->has_position = position != 0;
    ret->position = position;
    ret->members = arena_alloc(q->arena, q->o->master_count * sizeof *ret->members);
    CHECK(ret->members);
    for (size_t i = 0; i < q->o->master_count; i++) {
        Conclave__Admin__MemberHash *m = arena_alloc(q->arena, sizeof *m);
        CHECK(m);
        *m = (Conclave__Admin__MemberHash)CONCLAVE__ADMIN__MEMBER_HASH__INIT;
        m->http = (char *)q->o->masters[i];
        if (answers[i]) {
            m->id = answers[i]->node;
            m->hash = answers[i]->hash;
        } else {
            m->error = error[i];
        }
        ret->members[ret->n_members++] = m;
    }
    hashes_judge(ret);
}

static const char *master_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__MemberHash *m = row;
    return m->hash ? cell_printf(ret, "%" PRIu64, m->id) : "?";
}

static const char *hash_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__MemberHash *m = row;
    (void)ret;
    return m->hash ? m->hash : m->error;
}

static void hash_print(const Conclave__Admin__HashReport *r) {
    static const struct column columns[] = {
        {"MASTER", .cell = master_cell}, {"HTTP", .field = "http"}, {"STATE HASH", .cell = hash_cell}, {0}};
    list_print(OUTPUT_TABLE, columns, r->members, r->n_members, NULL);
    printf("\n%s at position %" PRIu64 "\n", r->verdict, r->position);
}

CLI_COMMAND("hash", NULL, hash_main, .help = "compare the masters' state hashes at the same log position");
int hash_main(int argc, char **argv) {
    struct options o = {0};
    struct arena arena;
    struct hash_query q = {.o = &o, .arena = &arena};
    const struct flag table[] = {OPTION_FLAGS(o),
                                 {"index", FLAG_U64, &q.wanted, 1, UINT64_MAX, false, "INDEX",
                                  "log position to compare (default: the latest position common to the masters)"},
                                 {0}};
    Conclave__Admin__Hash *answers[MASTERS_MAX] = {0};
    char error[MASTERS_MAX][160];
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    client_members_use(&o);
    uint64_t position = q.wanted;
    for (int round = 0; round < HASH_ROUNDS; round++) {
        size_t alive = hash_ask(&q, 0, answers, error);
        if (!q.wanted) position = hash_common(answers, o.master_count);
        if (alive == 0 || hash_ask(&q, position, answers, error) == alive) break;
    }
    Conclave__Admin__HashReport report = CONCLAVE__ADMIN__HASH_REPORT__INIT;
    hash_report(&q, position, answers, error, &report);
    if (o.output == OUTPUT_TABLE)
        hash_print(&report);
    else
        print_row(&report.base);
    code = !strcmp(report.verdict, "AGREE") ? 0 : !strcmp(report.verdict, "DIVERGED") ? EXIT_BAD_DATA : EXIT_DEGRADED;
    arena_done(&arena);
    return code;
}
