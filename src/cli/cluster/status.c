/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/status.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/err_cause.h"
#include "cli/client/api.h"
#include "cli/client/master_routes.h"
#include "cli/offsite/status_client.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "wire/health/cluster.h"
#include "scheduler/state/state.h"

_Static_assert(MASTERS_MAX <= VIEWS_MAX, "each master has a view");

struct gathering {
    struct views views;
    const char *accepting;             /* a master that has taken our credentials */
    const char *refusing[MASTERS_MAX]; /* masters that run, but cannot check them or do not know them */
    size_t n_refusing;
};

/* Reads one master's status, or notes why it gives none. */
static int view_take(struct gathering *g, const char *http, const struct answer *answer, struct arena *arena,
                     struct err *err) {
    struct views *v = &g->views;
    Conclave__Admin__Status *view = NULL;
    if (answer->cause == ERR_CAUSE_TOO_MANY_CONNECTIONS) {
        v->full[v->n_full++] = http;
        return err_set(err, ERR_BUSY,
                       "%s has reached its connection limit: check which clients are holding connections open", http);
    }
    if ((answer->status == 503 || answer->status == 401) && g->n_refusing < MASTERS_MAX)
        g->refusing[g->n_refusing++] = http;
    if (answer->status == 404)
        return err_set(err, ERR_NOT_FOUND, "%s responded but is not a master; masters usually listen on port %d", http,
                       MASTER_HTTP_PORT);
    int rc = api_parse(API(get_status, &view), answer, arena, err);
    if (rc) return rc;
    if (master_is_relayed(http))
        fprintf(stderr,
                "conclave: note: master %" PRIu64 " (%s) is unreachable from this host, and was queried through %s\n",
                view->node, http, master_route(http, NULL));
    v->items[v->count++] = view;
    g->accepting = http;
    return 0;
}

static bool is_asked(const struct options *o, const char *http) {
    for (size_t i = 0; i < o->master_count; i++) {
        const struct endpoint *e = endpoint_find(o->masters[i]);
        if (!strcmp(o->masters[i], http) || (e && !strcmp(e->advertised, http))) return true;
    }
    return false;
}

/* Asks members that are not in the options, because they joined after --master was written. */
static void others_ask(const struct options *o, struct gathering *g, const Conclave__Admin__Status *best,
                       const struct request *request, struct arena *arena) {
    const struct views *v = &g->views;
    for (size_t i = 0; i < best->n_members && v->count < MASTERS_MAX; i++) {
        const char *http = best->members[i]->http;
        struct answer answer;
        struct err err;
        if (!http || is_asked(o, http)) continue;
        if (api_send(http, API(get_status, NULL), request, &answer) == 0 && v->n_full < MASTERS_MAX)
            (void)view_take(g, http, &answer, arena, &err);
        answer_done(&answer);
    }
}

static bool has_refused(const struct gathering *g, const Conclave__Admin__Member *m) {
    bool refused = false;
    for (size_t i = 0; m->http && i < g->n_refusing; i++)
        refused |= !strcmp(g->refusing[i], m->http);
    for (size_t i = 0; i < g->views.count; i++)
        refused &= g->views.items[i]->node != m->id;
    return refused;
}

/* Asks the members that have refused us through one that has not. They have the alarms that matter most. */
static void refusing_ask(struct gathering *g, const Conclave__Admin__Status *best, unsigned timeout_ms,
                         struct arena *arena) {
    for (size_t i = 0; i < best->n_members && g->views.count < MASTERS_MAX; i++) {
        Conclave__Admin__Status *view = NULL;
        if (!has_refused(g, best->members[i])) continue;
        api_read_from(g->accepting, API(get_status, &view, .master = best->members[i]->id), timeout_ms, arena);
        /* An older master does not know the parameter, and answers for itself. */
        if (view && view->node == best->members[i]->id) g->views.items[g->views.count++] = view;
    }
}

Conclave__Admin__Status *status_gather(const struct options *given, unsigned timeout_ms, struct arena *arena,
                                       struct err *err) {
    struct answer answers[MASTERS_MAX];
    struct gathering g = {.n_refusing = 0};
    const struct request request = {.timeout_ms = timeout_ms};
    struct options members = *given;
    const struct options *o = &members;
    client_members_use(&members);
    api_send_all(o, API(get_status, NULL), &request, answers);
    (void)masters_silent(o, "", err);
    for (size_t i = 0; i < o->master_count; i++) {
        if (answers[i].status || answers[i].err.code == ERR_FORBIDDEN)
            (void)view_take(&g, o->masters[i], &answers[i], arena, err);
        answer_done(&answers[i]);
    }
    Conclave__Admin__Status *best = views_best(&g.views);
    if (!best) return NULL;
    others_ask(o, &g, best, &request, arena);
    refusing_ask(&g, best, timeout_ms, arena);
    return views_merge(&g.views, arena);
}

int status_exit(const Conclave__Admin__Status *s) {
    return !strcmp(s->health, "healthy") ? 0 : !strcmp(s->health, "degraded") ? EXIT_DEGRADED : EXIT_NO_QUORUM;
}

static const char *address_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Member *m = row;
    (void)ret;
    return m->http ? m->http : m->peer;
}

static const char *contact_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Member *m = row;
    return m->has_contact_ms ? duration_text(m->contact_ms, ret) : NULL;
}

static const char *microseconds_text(uint64_t us, char ret[32]) {
    (void)snprintf(ret, 32, "%.2f ms", (double)us / 1000);
    return ret;
}

static const struct column member_columns[] = {
    {"MASTER", .field = "id"},
    {"HTTP", .cell = address_cell},
    {"ROLE", .field = "role"},
    {"STATE", .field = "state"},
    {"LAG", .field = "lag_entries"},
    {"CONTACT", .cell = contact_cell},
    {"FSYNC P99", .field = "fsync_p99_us", .format = microseconds_text},
    {"SNAPSHOT", .field = "snapshot_index"},
    {"VERSION", .field = "version"},
    {0},
};

bool task_state_ended(const char *state) {
    for (uint32_t s = 0; s < 14; s++)
        if (!strcmp(task_state_name(s), state)) return task_state_terminal(s);
    return false;
}

/* Prints how many tasks are in each live state, or how many have ended in each terminal one since the cluster began. */
static void status_print_tasks(const Conclave__Admin__Status *s, bool ended, const char *before) {
    for (size_t i = 0; i < s->n_tasks; i++) {
        if (task_state_ended(s->tasks[i]->key) != ended) continue;
        printf("%s%" PRIu64 " %s", before, s->tasks[i]->value, s->tasks[i]->key);
        before = ", ";
    }
}

/* A lost task keeps its record until its machine returns, and an ended one until its framework acknowledges that. */
static void status_print_unsettled(const Conclave__Admin__Status *s) {
    uint64_t told = 0;
    for (size_t i = 0; i < s->n_tasks; i++)
        if (!task_state_ended(s->tasks[i]->key)) told += s->tasks[i]->value;
    if (told < s->tasks_live)
        printf("%s %" PRIu64 " lost or ended but still tracked", told ? "," : ":", s->tasks_live - told);
}

/* The view of a master that says that it leads is preferred, so any other view names the leader only by hearsay. */
static bool leader_answered(const Conclave__Admin__Status *s) {
    return s->leader && s->leader->id == s->node;
}

/* Uses the words of agent ls, where only a machine that takes tasks is active. `m` may be NULL. */
static void reachable_print(uint64_t reachable, const Conclave__Catalog__Overview__Machines *m) {
    uint64_t out = m && m->drained <= reachable ? m->drained : 0;
    printf("agents      %" PRIu64 " active", reachable - out);
    if (!out) return;
    if (m->draining) printf(", %" PRIu64 " draining", m->draining);
    if (out > m->draining + m->down) printf(", %" PRIu64 " drained", out - m->draining - m->down);
    if (m->down) printf(", %" PRIu64 " in maintenance", m->down);
}

/* Asks the leader what is drained or in trouble. Without an answer, only the counts are shown. */
static void status_print_work(const Conclave__Admin__Status *s, struct arena *arena) {
    const Conclave__Catalog__Overview *all = NULL;
    if (status_exit(s) != EXIT_NO_QUORUM && leader_answered(s) && s->leader->http)
        api_read_from(s->leader->http, API_AS(get_overview, conclave__catalog__overview, &all, .limit = 3), 1500,
                      arena);
    if (s->agents) {
        reachable_print(s->agents->active, all ? all->machines : NULL);
        printf(" (%" PRIu64 " connected), %u unreachable, %u gone", s->agents_back, s->agents->unreachable,
               s->agents->gone);
        if (all && all->machines && all->machines->shut_down)
            printf("; %" PRIu64 " shut down or shutting down", all->machines->shut_down);
        printf("\n");
    }
    if (!s->services) return;
    printf("services    %" PRIu64 ", jobs included", s->services);
    if (all && all->services_troubled) printf("; %" PRIu64 " IN TROUBLE", all->services_troubled);
    printf(": conclave ps lists them\n");
    for (size_t i = 0; all && i < all->n_services && all->services[i]->trouble; i++)
        print_line_end((size_t)printf("            %s: ", all->services[i]->name), all->services[i]->reason);
}

/* A cluster without backups has a note instead. */
static void status_print_backups(const Conclave__Admin__Status *s, struct arena *arena) {
    const BackupStatus *backups = NULL;
    char line[CELL_BYTES];
    if (status_exit(s) != EXIT_NO_QUORUM && leader_answered(s) && s->leader->http)
        api_read_from(s->leader->http, API(get_backup_status, &backups, .has_limit = true), 1500, arena);
    if (!backups || !backups->enabled) return;
    printf("backups     %s\n", backup_volumes_summary(backups, line));
    if (!backups->target) return;
    printf("            %s", backup_state_summary(backups, line));
    printf("; %s\n", backup_test_summary(backups, line));
}

static void status_print_ca(const Conclave__Admin__Status *s) {
    size_t given = 0, keys = 0;
    for (size_t i = 0; i < s->n_members; i++) {
        given += s->members[i]->has_ca_key != 0;
        keys += s->members[i]->ca_key != 0;
    }
    if (given) printf("CA          its key is on %zu of %zu masters\n", keys, s->n_members);
}

/* Older masters pass users' text on as it is. */
static void alarms_print(Conclave__Admin__Alarm *const *alarms, size_t count, const char *prefix) {
    for (size_t i = 0; i < count; i++) {
        text_plain(alarms[i]->text);
        text_plain(alarms[i]->next);
        printf("%s%s%s: %s\n  next: %s\n", i ? "" : "\n", prefix, alarms[i]->code, alarms[i]->text, alarms[i]->next);
    }
}

static void status_print(const Conclave__Admin__Status *s, struct arena *arena) {
    char since[32];
    if (s->operation) {
        text_plain(s->operation);
        printf("operation   %s\n", s->operation);
    }
    if (status_exit(s) == EXIT_NO_QUORUM)
        printf(
            "health      %s: nothing is decided, and tasks run on\n"
            "            a master that restarted applies its log only under a leader, so counts may be far too low\n",
            s->health);
    else
        printf("health      %s: %u more master%s may die\n", s->health, s->tolerance, s->tolerance == 1 ? "" : "s");
    if (s->leader && s->leader->id)
        printf("leader      master %" PRIu64 " (%s), term %" PRIu64 ", for %s\n", s->leader->id,
               s->leader->http ? s->leader->http : "?", s->term, duration_text(s->leader->since_ms, since));
    else
        printf("leader      none, term %" PRIu64 "\n", s->term);
    if (s->leader && s->leader->id && !leader_answered(s))
        printf("            it did not answer as the leader, so another may lead by now\n");
    printf("log         committed %" PRIu64 ", applied %" PRIu64 "\n", s->commit, s->applied);
    status_print_ca(s);
    status_print_work(s, arena);
    status_print_backups(s, arena);
    printf("frameworks  %" PRIu64 " connected\ntasks       %" PRIu64 " live", s->frameworks, s->tasks_live);
    status_print_tasks(s, false, ": ");
    status_print_unsettled(s);
    status_print_tasks(s, true, "; ended so far: ");
    printf("\n\n");
    list_print(OUTPUT_TABLE, member_columns, s->members, s->n_members, NULL);
    for (size_t i = 0; i < s->n_notes; i++)
        printf("%snote: %s\n", i ? "" : "\n", s->notes[i]);
    alarms_print(s->alarms, s->n_alarms, "");
    alarms_print(s->warnings, s->n_warnings, "warning: ");
}

CLI_COMMAND("status", NULL, status_main, .help = "show cluster status: leader, masters, tasks and alarms",
            .like = "info health cluster leader endpoint", .surplus = "; to show a service, run conclave ps SERVICE",
            .examples = "conclave status\n"
                        "conclave status --master 10.0.0.1 --json\n");
int status_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct arena arena;
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    Conclave__Admin__Status *s = status_gather(&o, 1500, &arena, &err);
    if (!s) {
        code = fail(&err);
    } else {
        if (o.output == OUTPUT_TABLE)
            status_print(s, &arena);
        else
            print_row(&s->base);
        code = status_exit(s);
    }
    arena_done(&arena);
    return code == 1 && err.code != ERR_FORBIDDEN ? EXIT_NO_QUORUM : code;
}
