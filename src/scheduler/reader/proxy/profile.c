/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/proxy/profile.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "services/spec/proxy_labels.h"

#define HOUR_MS             UINT64_C(3600000)
#define ENTRY_POINT_METRICS "conclavestats" /* Only the agent can reach it, so it is not for routers. */

const struct service *state_cluster_proxy(const struct state *state) {
    const struct service *polling = NULL;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
        if (s->removed || s->job || !spec_is_cluster_proxy(spec)) continue;
        if (spec_proxy_delivery(spec) != PROXY_POLLS) return s;
        if (!polling && spec_runs_proxy(spec)) polling = s;
    }
    return polling;
}

/* Splits PREFIX NAME _ SETTING, and writes the name in lowercase, as Traefik reads it. Returns the setting, or NULL. */
static const char *variable_split(const char *variable, const char *prefix, char ret[PROFILE_NAME_BYTES]) {
    if (strncasecmp(variable, prefix, strlen(prefix)) != 0) return NULL;
    const char *name = variable + strlen(prefix);
    size_t len = strcspn(name, "_");
    if (len == 0 || len >= PROFILE_NAME_BYTES || !name[len]) return NULL;
    for (size_t i = 0; i < len; i++)
        ret[i] = (char)tolower((unsigned char)name[i]);
    ret[len] = '\0';
    return name + len + 1;
}

static void entry_point_read(struct proxy_profile *p, const char *name, const char *setting, const char *value) {
    size_t i = 0;
    while (i < p->entry_point_count && strcmp(p->entry_points[i].name, name) != 0)
        i++;
    if (i == PROFILE_ITEMS_MAX) return;
    if (i == p->entry_point_count) memcpy(p->entry_points[p->entry_point_count++].name, name, strlen(name) + 1);
    struct entry_point *e = &p->entry_points[i];
    e->has_tls |= !strncasecmp(setting, "HTTP_TLS", strlen("HTTP_TLS")) && proxy_bool(value) != 0;
    e->is_default |= !strcasecmp(setting, "ASDEFAULT") && proxy_bool(value) == 1;
    e->is_udp |= !strcasecmp(setting, "ADDRESS") && strcasestr(value, "/udp");
    e->redirects |= !strcasecmp(setting, "HTTP_REDIRECTIONS_ENTRYPOINT_TO");
    if (!strcasecmp(setting, "HTTP_TLS_CERTRESOLVER") && !strcmp(name, ENTRY_POINT_HTTPS)) p->resolver = value;
}

void proxy_profile_read(const Conclave__Services__Spec *spec, struct proxy_profile *ret) {
    *ret = (struct proxy_profile){.delivery = spec_proxy_delivery(spec)};
    for (size_t i = 0; i < spec->n_environment; i++) {
        const Conclave__Services__Pair *pair = spec->environment[i];
        char name[PROFILE_NAME_BYTES];
        const char *setting = variable_split(pair->key, "TRAEFIK_ENTRYPOINTS_", name);
        ret->has_v2_default |= !strcasecmp(pair->key, "TRAEFIK_CORE_DEFAULTRULESYNTAX") && !strcmp(pair->value, "v2");
        if (setting && strcmp(name, ENTRY_POINT_METRICS) != 0) entry_point_read(ret, name, setting, pair->value);
        if (variable_split(pair->key, "TRAEFIK_CERTIFICATESRESOLVERS_", name) && !profile_has_resolver(ret, name) &&
            ret->resolver_count < PROFILE_ITEMS_MAX)
            memcpy(ret->resolvers[ret->resolver_count++], name, strlen(name) + 1);
    }
}

const struct entry_point *profile_entry_point(const struct proxy_profile *p, struct proxy_span name) {
    for (const struct entry_point *e = p->entry_points; e < p->entry_points + p->entry_point_count; e++)
        if (strlen(e->name) == name.len && !memcmp(e->name, name.at, name.len)) return e;
    return NULL;
}

/* Let's Encrypt allows five failures for a name in an hour, and pauses a name that fails often for months. */
uint64_t resolver_round_wall_ms(uint64_t deployed_wall_ms, uint64_t now_wall_ms) {
    uint64_t length_ms = 6 * HOUR_MS;
    if (now_wall_ms < deployed_wall_ms + 24 * HOUR_MS) length_ms = HOUR_MS;
    if (now_wall_ms < deployed_wall_ms + HOUR_MS) length_ms = HOUR_MS / 3;
    return now_wall_ms - now_wall_ms % length_ms;
}

bool profile_has_resolver(const struct proxy_profile *p, const char *name) {
    for (size_t i = 0; i < p->resolver_count; i++)
        if (!strcmp(p->resolvers[i], name)) return true;
    return false;
}
