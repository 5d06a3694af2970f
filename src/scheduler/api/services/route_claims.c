/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/route_claims.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/api/volumes/volume_users.h"
#include "scheduler/state/services/rollback.h"
#include "scheduler/state/services/route_owners.h"
#include "wire/utf8.h"

#define ROUTE_TEXT_BYTES 64

struct route_check {
    const struct call *call;
    const struct route_request *request;
    uint32_t index; /* of the route in the specification */
    struct route_contest contest;
};

static struct spec_route route_of(const struct route_check *c) {
    struct spec_route routes[SPEC_ROUTES_MAX];
    CHECK(c->index < spec_routes_read(c->request->spec, routes));
    return routes[c->index];
}

static const char *route_text(const struct route_check *c, char ret[ROUTE_TEXT_BYTES]) {
    const struct spec_route route = route_of(c);
    if (*route.rule)
        (void)snprintf(ret, ROUTE_TEXT_BYTES, "%.50s%s", route.rule, strlen(route.rule) > 50 ? "..." : "");
    else
        (void)snprintf(ret, ROUTE_TEXT_BYTES, "of UDP router %.*s", (int)route.router.name_len, route.router.name);
    (void)utf8_repair(ret);
    return ret;
}

/* A stack of another role is named only to callers who can view that role. */
static const char *foreign_text(const struct route_check *c, char *ret, size_t size) {
    const char *role = service_role(c->call->lead->state, c->contest.foreign.service);
    if (!caller_sees_role(c->call->caller, role)) return "another role";
    (void)snprintf(ret, size, "another role (stack %.63s in role %.30s)", c->contest.foreign.stack, role);
    return ret;
}

static int foreign_refuse(const struct route_check *c, struct err *err) {
    struct rule_host_walk walk = {.token.at = route_of(c).rule};
    char route[ROUTE_TEXT_BYTES], text[128];
    const char *owner = foreign_text(c, text, sizeof text);
    int len = (int)rule_host_next(&walk);
    if (len)
        return err_set(err, ERR_EXISTS, "Host name %.*s is in use by %s: choose another name, or release it first",
                       len < 70 ? len : 70, walk.name, owner);
    return err_set(err, ERR_EXISTS, "The route %s is in use by %s: change the rule or the entry points",
                   route_text(c, route), owner);
}

static bool keeps_ranks(const struct route_check *c) {
    return state_config(c->call->lead->state)->level >= ROUTE_RANKS_LEVEL;
}

static int route_judge(const struct route_check *c, struct err *err) {
    const struct route_contest *contest = &c->contest;
    if (!contest->own.service && contest->foreign.service) return foreign_refuse(c, err);
    if (contest->active.service && c->request->take && !keeps_ranks(c))
        return err_set(err, ERR_EXISTS,
                       "--take-route requires feature level %d: stop stack %.63s first, or give the router a higher "
                       "priority",
                       ROUTE_RANKS_LEVEL, contest->active.stack);
    return 0;
}

static bool would_take(const struct route_contest *c) {
    return c->rival.service && (!c->own.service || c->own.rank <= c->rival.rank);
}

static const char *consequence_of(const struct route_check *c) {
    const struct route_contest *contest = &c->contest;
    if (!contest->active.service && (!contest->own.service || contest->own.rank == contest->rival.rank))
        return "that stack is stopped, so this stack receives the requests";
    if (!would_take(contest)) return "this stack owns the route and receives the requests";
    if (c->request->take) return "this service takes the route as soon as it is healthy";
    if (!keeps_ranks(c))
        return "Traefik sends all requests to only one of them until you stop or remove the other; route ownership "
               "requires feature level 4";
    if (!contest->own.service || (contest->own.rank < 0 && contest->own.rank < contest->rival.rank))
        return contest->active.service
                   ? "the running stack keeps the route until it is stopped or removed; to take the route sooner, run "
                     "conclave up --take-route"
                   : "this stack receives the requests while that one is stopped; to keep the route afterward, run "
                     "conclave up --take-route";
    if (contest->own.rank < contest->rival.rank)
        return "that stack owns the route, so this one receives none of its requests; to take the route, run conclave "
               "up --take-route";
    return "Traefik sends all requests to only one of them; change one rule, or choose with conclave up --take-route";
}

static void route_warn(const struct route_check *c, struct volume_notes *warnings) {
    char route[ROUTE_TEXT_BYTES], owner[128];
    if (c->contest.rival.service)
        VOLUME_NOTE(warnings, "stack %.63s also defines the route %s; %s", c->contest.rival.stack, route_text(c, route),
                    consequence_of(c));
    else
        VOLUME_NOTE(warnings, "%s also defines the route %s; Traefik sends all requests to only one of them",
                    foreign_text(c, owner, sizeof owner), route_text(c, route));
}

/* Adjacent routes that have the same rival and the same outcome share one warning. */
static int request_check(const struct call *call, const struct route_table *table, struct route_request *request,
                         const struct ingress *ingress, struct volume_notes *warnings, struct err *err) {
    struct route_check c = {.call = call, .request = request};
    uint32_t framework = state_services_framework(call->lead->state, request->role);
    const struct service *warned = NULL;
    const char *outcome = NULL;
    bool takes = false;
    for (; c.index < ingress->route_count; c.index++) {
        c.contest = route_contest_of(table, ingress->routes[c.index], framework, request->spec->stack);
        if (route_judge(&c, err)) return err->code;
        takes |= would_take(&c.contest);
        const struct service *other = c.contest.rival.service ? c.contest.rival.service : c.contest.foreign.service;
        if (!warnings || !other || (other == warned && consequence_of(&c) == outcome)) continue;
        route_warn(&c, warnings);
        warned = other;
        outcome = consequence_of(&c);
    }
    request->take = request->take && takes && keeps_ranks(&c);
    return 0;
}

int route_claims_check(const struct call *call, struct route_request *requests, size_t count,
                       struct volume_notes *warnings, struct err *err) {
    struct ingress *routes = calloc(count + 1, sizeof *routes);
    struct route_table table = {0};
    int rc = 0;
    CHECK(routes);
    for (size_t i = 0; i < count; i++) {
        ingress_read_routes(requests[i].spec, &routes[i]);
        route_table_want(&table, &routes[i]);
    }
    route_table_fill(&table, call->lead->state, ROUTES_WANTED);
    for (size_t i = 0; i < count; i++) {
        if (rc == 0) rc = request_check(call, &table, &requests[i], &routes[i], warnings, err);
        ingress_done(&routes[i]);
    }
    route_table_done(&table);
    free(routes);
    return rc;
}

int route_claims_check_puts(const struct call *call, Conclave__Log__ServicePut *const *puts, size_t count, bool take,
                            struct volume_notes *warnings, struct err *err) {
    struct route_request *requests = calloc(count + 1, sizeof *requests);
    CHECK(requests);
    for (size_t i = 0; i < count; i++)
        requests[i] = (struct route_request){volume_role_of(call->lead->state, puts[i]), puts[i]->spec, take};
    int rc = route_claims_check(call, requests, count, warnings, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        puts[i]->has_take_route = puts[i]->take_route = requests[i].take;
    free(requests);
    return rc;
}

int route_claims_check_change(const struct call *call, const char *name, const Conclave__Log__Command *command,
                              struct volume_notes *warnings, struct err *err) {
    const struct state *state = call->lead->state;
    const struct service *known = state_service_by_name(state, name);
    const struct version *version = NULL;
    if (!known || known->removed) return 0;
    bool starts = command->service_restart || (command->service_scale && command->service_scale->count);
    if (command->service_rollback)
        version = service_rollback_target(state, known, command->service_rollback);
    else if (starts && (known->stopped || !known->count))
        version = state_version(state, known->version);
    if (!version) return 0;
    struct route_request request = {service_role(state, known), version->parsed, false};
    return route_claims_check(call, &request, 1, warnings, err);
}
