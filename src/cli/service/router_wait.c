/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/router_wait.h"

#include "base/clock.h"
#include "base/exit_status.h"
#include "cli/service/stack_client.h"
#include "cli/term/interrupt.h"
#include "services/spec/authority.h"
#include "services/spec/proxy_labels.h"

#define RESPONSE_MS 2000
#define POLL_MS     250
#define RESULT_MS   20000 /* two of the leader's rounds */

struct router_wait {
    bool is_planned;   /* it is about the references of the plan */
    uint64_t since_ms; /* An earlier rejection may have been corrected in the proxy's files. */
    const char *service;
    char rejected[64];
    bool is_pending;
};

static void service_ask(struct service_client *c, struct router_wait *w) {
    const Conclave__Sites__Sites *list = NULL;
    struct arena arena;
    struct err err;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    const int rc = api_read(&c->o, API(list_sites, &list, .problems = true, .limit = 1, .service = w->service),
                            RESPONSE_MS, &arena, &err);
    w->is_pending |= rc && rc != ERR_NOT_FOUND && rc != ERR_FORBIDDEN; /* Older masters do not check sites. */
    for (size_t i = 0; rc == 0 && i < list->n_router_checks && !*w->rejected; i++) {
        const Conclave__Sites__RouterCheck *check = list->router_checks[i];
        if (!check->planned != !w->is_planned) continue;
        if (check->has_rejected_ms_ago && check->rejected_ms_ago < clock_mono_ms() - w->since_ms)
            (void)snprintf(w->rejected, sizeof w->rejected, "%s", check->name);
        else
            w->is_pending = true;
    }
    arena_done(&arena);
}

static int result_await(struct up *u, struct router_wait *w) {
    for (const uint64_t deadline_ms = clock_mono_ms() + RESULT_MS; !interrupted(); interrupt_sleep_ms(POLL_MS)) {
        w->is_pending = false;
        for (size_t i = 0; i < u->count && !*w->rejected; i++) {
            if (!spec_is_proxied(u->services[i]->spec) || (w->is_planned && !u->is_changed[i])) continue;
            w->service = u->services[i]->name;
            service_ask(u->client, w);
        }
        if (*w->rejected || !w->is_pending) return 0;
        if (clock_mono_ms() < deadline_ms) continue;
        stack_report("note: the proxy has not confirmed the labels yet; see conclave site ls");
        return 0;
    }
    return EXIT_INTERRUPTED;
}

int references_await(struct up *u) {
    struct router_wait w = {.is_planned = true, .since_ms = clock_mono_ms()};
    for (size_t i = 0; i < u->count; i++)
        if (spec_is_cluster_proxy(u->services[i]->spec)) return 0; /* Its files may change too. */
    const int rc = result_await(u, &w);
    if (rc || !*w.rejected) return rc;
    return err_set(&u->client->err, ERR_EXISTS,
                   "nothing was changed: a site of %.40s would go offline, because the proxy's files have no valid "
                   "%.40s; correct the label or the files, or skip this check with conclave up --detach",
                   w.service, w.rejected);
}

int routers_await(struct up *u, uint64_t since_ms) {
    struct router_wait w = {.since_ms = since_ms};
    const int rc = result_await(u, &w);
    if (rc || !*w.rejected) return rc;
    (void)fflush(stdout);
    stack_report("the proxy has rejected router %s of %s; find Traefik's error with conclave logs " PROXY_STACK
                 "-traefik, and correct the labels",
                 w.rejected, w.service);
    u->deployment.is_rejected = true;
    return 1;
}
