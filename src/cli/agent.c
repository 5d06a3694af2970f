/* SPDX-License-Identifier: Apache-2.0
 * conclave agent ls, and what conclave agent drain tells and waits for. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/agent_drain.h"
#include "cli/client.h"
#include "cli/command.h"
#include "cli/lookup.h"
#include "cli/print.h"
#include "conclave/admin.pb-c.h"

#define DRAIN_LOOK_MS 500   /* between two looks */
#define LEADERLESS_MS 60000 /* that a look may fail for want of a leader */

static const char *status_text(const Conclave__Admin__Agent *a, char ret[48]) {
    bool active = !strcmp(a->status, "active");
    const char *drain = !a->drained ? "" : a->running ? "draining" : "drained";
    if (active && !a->drained) return a->overcommitted ? "OVERCOMMITTED" : a->status;
    char left[32];
    if (active && a->running && a->has_evict_in_ms)
        (void)snprintf(ret, 48, "draining, %.20s left", duration_text(a->evict_in_ms, left));
    else
        (void)snprintf(ret, 48, "%.20s%s%s", active ? "" : a->status, active || !*drain ? "" : ", ", drain);
    return ret;
}

static void agents_print(const struct options *o, const Conclave__Admin__Agents *agents) {
    static const char *const columns[] = {"AGENT",     "HOST",       "STATUS",  "LINK", "TASKS",       "USED",
                                          "RESOURCES", "ATTRIBUTES", "OFFERED", "HTTP", "CONTAINMENT", NULL};
    struct table *t = o->output == OUTPUT_TABLE ? table_new(columns) : NULL;
    struct rows rows;
    if (!t) rows_begin(&rows, o->output);
    for (size_t i = 0; i < agents->n_agents; i++) {
        const Conclave__Admin__Agent *a = agents->agents[i];
        char tasks[16], status[48];
        (void)snprintf(tasks, sizeof tasks, "%u", a->tasks);
        if (!t)
            rows_message(&rows, &a->base);
        else
            table_row(t, (const char *const[]){a->id, a->hostname, status_text(a, status), a->connected ? "up" : "-",
                                               tasks, a->used, a->resources, a->attributes, a->offered, a->http,
                                               a->containment});
    }
    if (t)
        table_print_free(t);
    else
        rows_end(&rows);
}

int agent_ls_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    ProtobufCMessage *message = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = client_ask_leader(&o, "/conclave/v1/agents", &conclave__admin__agents__descriptor, &arena, &message, &err);
    if (rc == 0) agents_print(&o, (const Conclave__Admin__Agents *)message);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

/* ---- draining ---- */

static void drain_tell(const Conclave__Admin__Agent *a) {
    char time[32];
    if (a->running == 0) {
        printf("%s (%s): no task runs there; it can be taken away\n", a->id, a->hostname);
        return;
    }
    printf("%s (%s): gets no new tasks; %u still run%s there", a->id, a->hostname, a->running,
           a->running == 1 ? "s" : "");
    if (a->has_evict_in_ms) printf(", to be killed in %s", duration_text(a->evict_in_ms, time));
    if (strcmp(a->status, "active") != 0) printf("; it is %s, so that nobody can end them", a->status);
    printf("\n  copies of services move as in an update, and stay while they fit nowhere else; see conclave ps\n");
    (void)fflush(stdout);
}

int agent_drain_follow(const struct options *o, const char *id, bool wait) {
    uint64_t known_ms = clock_mono_ms();
    for (uint32_t told = UINT32_MAX;; (void)usleep(DRAIN_LOOK_MS * 1000)) {
        struct err err = {0};
        struct arena arena;
        ProtobufCMessage *row = NULL;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = lookup(o, "agent", id, NULL, &arena, &row, &err);
        const Conclave__Admin__Agent *a = (const Conclave__Admin__Agent *)row;
        if (rc == 0 && !a->drained)
            rc = err_set(&err, ERR_EXISTS, "%.60s is not drained any more: somebody else has ended that", id);
        bool over = rc == 0 && (!wait || a->running == 0);
        if (rc == 0 && o->output != OUTPUT_TABLE && over) print_row(row);
        if (rc == 0 && o->output == OUTPUT_TABLE && (over || told != a->running)) drain_tell(a);
        arena_done(&arena);
        if (rc == 0) told = a->running, known_ms = clock_mono_ms();
        if (over) return 0;
        if (rc && (rc != ERR_NO_QUORUM || clock_mono_ms() > known_ms + LEADERLESS_MS)) return fail(&err);
    }
}
