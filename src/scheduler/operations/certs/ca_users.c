/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/certs/ca_users.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/agents/agents.h"
#include "scheduler/node/keyring.h"
#include "scheduler/operations/certs/cert_rotation.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/join_tokens.h"

#define PROXY_CA_VARIABLE "TRAEFIK_PROVIDERS_HTTP_TLS_CA"

static char *names_or_null(const struct name_list *list, struct arena *arena) {
    return list->count ? name_list_text(list, arena) : NULL;
}

static void masters_off_add(const struct leader *lead, bool voters, struct name_list *list) {
    struct replica_status status;
    replica_status(lead->replica, &status);
    for (const struct replica_peer_status *p = status.peers; p < status.peers + status.peer_count; p++)
        if (p->id != status.node_id && !p->connected && p->voter == voters)
            name_list_add(list, "master %" PRIu64 " (%s)", p->id, p->address);
}

char *ca_hosts_off(const struct master_parts *parts, struct arena *arena) {
    struct name_list off = {0};
    masters_off_add(parts->lead, false, &off);
    for (const struct agent *a = NULL; (a = state_agent_next(parts->lead->state, a ? a->number : 0));)
        if (a->status == AGENT_UNREACHABLE_STATUS) name_list_add(&off, "agent %s", a->hostname);
    return names_or_null(&off, arena);
}

char *ca_agents_behind(const struct master_parts *parts, struct arena *arena) {
    struct name_list behind = {0};
    for (const struct agent *a = NULL; (a = state_agent_next(parts->lead->state, a ? a->number : 0));)
        if (a->status == AGENT_ACTIVE && agents_trust(parts->agents, a->number) != AGENT_TRUST_CURRENT)
            name_list_add(&behind, "%s", a->hostname);
    return names_or_null(&behind, arena);
}

/* Returns the config from which a polling proxy reads the CA, or NULL. */
static const struct secret *proxy_ca_config(const struct state *state, const struct service *service, uint64_t number) {
    const struct version *version = state_version(state, number);
    const Conclave__Services__Spec *spec = version ? version->parsed : NULL;
    const char *path = NULL;
    for (size_t i = 0; spec && spec->n_configs && i < spec->n_environment; i++)
        if (!strcmp(spec->environment[i]->key, PROXY_CA_VARIABLE)) path = spec->environment[i]->value;
    for (size_t i = 0; path && i < spec->n_configs; i++)
        if (spec->configs[i]->target && !strcmp(spec->configs[i]->target, path))
            return state_secret(state, service_role(state, service), spec->configs[i]->name, spec->configs[i]->version);
    return NULL;
}

static bool config_lacks(const struct leader *lead, const struct secret *config, const char *text,
                         struct arena *arena) {
    uint8_t *value = config ? builder_alloc(arena, config->sealed.len) : NULL;
    return value && (keys_open(keyring_keys(lead->keyring), config, value) != 0 ||
                     !memmem(value, secret_bytes(config), text, strlen(text)));
}

char *ca_proxies_behind(const struct master_parts *parts, const char *certificate, struct arena *arena) {
    const struct state *state = parts->lead->state;
    struct name_list behind = {0};
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (!s->stopped && (config_lacks(parts->lead, proxy_ca_config(state, s, s->version), certificate, arena) ||
                            config_lacks(parts->lead, proxy_ca_config(state, s, s->previous), certificate, arena)))
            name_list_add(&behind, "%s", s->name);
    return names_or_null(&behind, arena);
}

/* ---- the plan ---- */

static const char *refusal_of(const struct master_parts *parts, struct arena *arena) {
    const struct state *state = parts->lead->state;
    struct name_list manual = {0};
    if (!parts->tls) return "this cluster does not use TLS, so it has no CA";
    if (!parts->lead->config->ca_key)
        return "the masters do not have the CA key, so they cannot issue certificates. Replace your own CA by hand: "
               "see Change the CA manually in reference/ACCESS-RULES.md";
    if (!parts->issuer.ca) return "the leader cannot read its CA files; see conclave status";
    if (state_backup_target(state) && backups_suspension(state)) return backups_suspension(state);
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if (agents_here(parts->agents, a->number) && agents_trust(parts->agents, a->number) == AGENT_TRUST_UNKNOWN)
            name_list_add(&manual, "%s", a->hostname);
    if (!manual.count) return NULL;
    return builder_text(arena, "these agents do not renew their certificates: %s. Run conclave join on their hosts",
                        name_list_text(&manual, arena));
}

static void note_add(RotationPlan *plan, const char *text, const struct name_list *list, struct arena *arena) {
    if (list->count) FIELD_APPEND(arena, plan, notes, builder_text(arena, "%s: %s", text, name_list_text(list, arena)));
}

void cert_rotation_plan(const struct master_parts *parts, struct arena *arena, RotationPlan *ret,
                        const char **ret_refusal, const char **ret_question) {
    const struct state *state = parts->lead->state;
    struct name_list voters = {0}, tokens = {0}, proxies = {0};
    *ret_refusal = refusal_of(parts, arena);
    FIELD_SET(ret, has_backups, state_backup_target(state) != NULL);
    masters_off_add(parts->lead, true, &voters);
    for (const struct join_token *t = NULL; (t = state_join_token_next(state, t ? t->number : 0));)
        if (t->expires_wall_ms > clock_wall_ms())
            name_list_add(&tokens, "%" PRIu64 "%s", t->number, t->warn_wall_ms ? " (in user data)" : "");
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (!s->stopped && proxy_ca_config(state, s, s->version)) name_list_add(&proxies, "%s", s->name);
    note_add(ret, "the rotation waits until these voters have returned or are removed", &voters, arena);
    note_add(ret, "these join tokens stop working, and are revoked", &tokens, arena);
    note_add(ret, "these proxies poll the masters, so the rotation waits until you update them with conclave proxy up",
             &proxies, arena);
    ret->off_hosts = ca_hosts_off(parts, arena);
    if (!ret->off_hosts) return;
    FIELD_APPEND(arena, ret, notes,
                 builder_text(arena, "these hosts are off, and cannot connect after the rotation: %s", ret->off_hosts));
    *ret_question =
        builder_text(arena, "These hosts are off, and will have to join again: %s. Continue?", ret->off_hosts);
}
