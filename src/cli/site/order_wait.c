/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/site/order_wait.h"

#include <string.h>

#include "base/clock.h"
#include "cli/service/show.h"
#include "cli/term/interrupt.h"

#define POLL_MS       250
#define ORDER_MS      300000 /* These two exceed the leader's own limits for an order. */
#define HOOK_ORDER_MS 1020000
#define TEXT_BYTES    800

enum { ISSUED = 0, NOT_ISSUED = 1, PENDING = 2 };

struct progress {
    struct service_client *client;
    const struct order_wait *wait;
    uint64_t left_ms;
    char reported[TEXT_BYTES];
};

int order_wait_begin(struct service_client *c, struct order_wait *wait) {
    SiteList *list = NULL;
    int rc = site_get(c, wait->name, &c->arena, &list);
    const SiteCertificate *certificate = rc ? NULL : list->sites[0]->certificate;
    wait->stored_wall_ms = certificate ? certificate->stored_wall_ms : 0;
    wait->failed_wall_ms = certificate ? certificate->failed_wall_ms : 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int give_up(const struct progress *p, const char *what, const char *why) {
    (void)fflush(stdout);
    p->client->says_on_stderr = true;
    service_say(p->client, "conclave: %s: %s: %s", p->wait->name, what, why);
    service_say(p->client, "The cluster continues by itself; see conclave site show '%s'", p->wait->name);
    return NOT_ISSUED;
}

static int keep_waiting(struct progress *p, const char *state) {
    if (!p->left_ms) return give_up(p, "timed out waiting for the order", state);
    if (strcmp(p->reported, state) != 0) service_say(p->client, "%s: the order is %s", p->wait->name, state);
    (void)snprintf(p->reported, sizeof p->reported, "%s", state);
    return PENDING;
}

static int order_judge(struct progress *p, const SiteCertificate *certificate) {
    char text[TEXT_BYTES], when[32];
    const char *state = site_order_text(certificate, text, sizeof text);
    const bool is_scheduled = !strcmp(certificate->order, "scheduled");
    if (is_scheduled && !p->wait->is_renewal && !strcmp(certificate->state, "valid")) {
        service_say(p->client, "%s: the current certificate is valid until %s; the hook first runs when it is renewed",
                    p->wait->name, service_time_text(certificate->expires_wall_ms, when));
        service_say(p->client, "To test the hook now, run conclave site renew '%s'", p->wait->name);
        return ISSUED;
    }
    if (is_scheduled && certificate->next_order_wall_ms > clock_wall_ms() + p->left_ms)
        return give_up(p, "a rate limit defers the order", state);
    if (!strcmp(certificate->order, "limited")) return give_up(p, "the order cannot begin", state);
    return keep_waiting(p, state);
}

static int site_judge(struct progress *p, const SiteList *list) {
    const SiteCertificate *certificate = list->sites[0]->certificate;
    char when[32];
    const bool is_ordered =
        certificate && certificate->has_stored_wall_ms && strcmp(certificate->source, "supplied") != 0;
    if (is_ordered && certificate->stored_wall_ms != p->wait->stored_wall_ms) {
        service_say(p->client, "%s: certificate issued, valid until %s", p->wait->name,
                    service_time_text(certificate->expires_wall_ms, when));
        return ISSUED;
    }
    if (certificate && certificate->has_failed_wall_ms && certificate->failed_wall_ms != p->wait->failed_wall_ms)
        return give_up(p, "the order failed", certificate->error ? certificate->error : "no reason was given");
    if (!list->proxy || strcmp(list->proxy->kind, "every-host") != 0)
        return err_set(&p->client->err, ERR_EXISTS,
                       "no certificate is ordered for %.100s until you run conclave proxy up --every-host",
                       p->wait->name);
    if (certificate && certificate->order) return order_judge(p, certificate);
    if (!list->sites[0]->dns && list->sites[0]->n_routes)
        return keep_waiting(p, "waiting for the first check of the site, which requires a healthy copy of the proxy");
    return err_set(&p->client->err, ERR_EXISTS,
                   "no certificate authority can validate %.100s; see conclave site set-cert", p->wait->name);
}

int order_wait_finish(struct service_client *c, const struct order_wait *wait) {
    const uint64_t begin_ms = clock_mono_ms(), default_ms = *wait->name == '*' ? HOOK_ORDER_MS : ORDER_MS;
    const uint64_t limit_ms = wait->limit_ms ? wait->limit_ms : default_ms;
    struct progress p = {.client = c, .wait = wait};
    int rc = PENDING;
    interrupt_catch();
    while (rc == PENDING) {
        const uint64_t waited_ms = clock_mono_ms() - begin_ms;
        SiteList *list = NULL;
        struct arena arena;
        p.left_ms = waited_ms < limit_ms ? limit_ms - waited_ms : 0;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        rc = site_get(c, wait->name, &arena, &list);
        if (rc == 0) rc = site_judge(&p, list);
        if (rc == ISSUED && c->o.output != OUTPUT_TABLE) print_row(&list->sites[0]->base);
        arena_done(&arena);
        if (rc == PENDING) interrupt_sleep_ms(POLL_MS);
        if (rc == PENDING && interrupted()) rc = give_up(&p, "interrupted", "the order was not canceled");
    }
    return rc;
}
