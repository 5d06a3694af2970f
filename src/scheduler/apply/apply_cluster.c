/* SPDX-License-Identifier: Apache-2.0
 * The cluster itself: its leaders and its configuration. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/apply/services/apply_services.h"
#include "scheduler/state/config.h"
#include "scheduler/state/points/points.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/timeline.h"

#define VOTER_REPLACE_DEFAULT_MS 600000

/* Other agents are remote now (domains.h). */
static void regions_follow(struct apply *a) {
    for (const struct agent *agent = NULL; (agent = state_agent_next(a->state, agent ? agent->number : 0));)
        if (*agent->region) effect_agent(a, EFFECT_AGENT_CHANGED, agent);
}

/* Replaces the fields that are set, if the result is sound. */
static enum outcome_code config_merge(struct apply *a, const Conclave__Log__Config *c) {
    struct config_record merged = a->state->config;
    bool sets = !merged.set || c->has_level || c->n_http_names || c->plain_http || c->region || c->has_next_level;
    struct err err;
#define CONFIG_MERGE(number, key, ...)                                                                                 \
    if (c->has_##key) merged.key = c->key, sets = true;
    CONFIG_KEYS(CONFIG_MERGE)
#undef CONFIG_MERGE
    if (c->has_level) merged.level = c->level;
    /* A new cluster replaces failed voters. The seed cannot say so, because it may have only fields of level 1. */
    if (!merged.set && merged.level >= MEMBER_REPLACE_LEVEL) merged.voter_replace_ms = VOTER_REPLACE_DEFAULT_MS;
    /* Lower levels must store 0, so the default is set when the level is reached. */
    if (a->state->config.level < POINTS_LEVEL && merged.level >= POINTS_LEVEL)
        merged.trash_keep_ms = TRASH_KEEP_DEFAULT_MS;
    /* A seed always has the key, and lower levels do not record who has set it. There only the value can tell. */
    bool chosen = (merged.set && c->has_agent_timeout_ms) || merged.agent_timeout_ms != AGENT_TIMEOUT_USUAL_MS;
    if (chosen && merged.level >= SILENCE_LEVEL) merged.agent_timeout_chosen = true;
    if (c->has_webhook_grouping) merged.webhook_grouping_chosen = true;
    if (merged.level < a->state->config.level) return apply_refuse(a, "The feature level cannot be lowered");
    if (config_check(c, &err)) return apply_refuse(a, "%s", err.text);
    if (c->n_http_names && config_names_join(c->n_http_names, c->http_names, merged.http_names, &err))
        return apply_refuse(a, "%s", err.text);
    if (c->plain_http) memcpy(merged.plain_http, c->plain_http, strlen(c->plain_http) + 1);
    if (c->region) memcpy(merged.region, c->region, strlen(c->region) + 1);
#define TEXT_MERGE(number, key, ...)                                                                                   \
    if (c->key) memcpy(merged.key, c->key, strlen(c->key) + 1), sets = true;
    CONFIG_TEXTS(TEXT_MERGE)
#undef TEXT_MERGE
    if (network_config_take(a, &merged) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (strcmp(merged.region, a->state->config.region) != 0) regions_follow(a);
    if (merged.set && a->state->config.level < VOLUMES_LEVEL && merged.level >= VOLUMES_LEVEL)
        a->state->volumes_since = a->index;
    if (merged.set && a->state->config.level < IDEMPOTENCY_LEVEL && merged.level >= IDEMPOTENCY_LEVEL)
        a->state->idempotency_complete_ms = a->state->cluster_ms + 1; /* earlier keys were ignored */
    /* The cluster may have had that level before it was restored. */
    if (a->state->incarnation && a->state->config.level < LOCKS_LEVEL && merged.level >= LOCKS_LEVEL)
        locks_close(a->state);
    merged.set = true;
    if (sets) {
        merged.changed_index = a->index;
        merged.changed_n = a->n;
    }
    a->state->config = merged;
    return OUTCOME_OK;
}

enum outcome_code apply_leader_started(struct apply *a, const Conclave__Log__LeaderStarted *c) {
    Conclave__Log__Config defaults = CONCLAVE__LOG__CONFIG__INIT;
    struct state *state = a->state;
    CHECK(c->cluster_id.len == sizeof state->cluster_id); /* state_admit */
    if (c->term < state->leader.term) return apply_refuse(a, "The term of this leader is over");
    if (state->cluster_set && memcmp(state->cluster_id, c->cluster_id.data, sizeof state->cluster_id) != 0)
        return apply_refuse(a, "The leader does not belong to cluster %s", state->cluster_name);
    /* An invalid seed must not leave the cluster without a leader. The defaults replace it, but its level is kept. */
    if (!state->config.set && (!c->seed || config_merge(a, c->seed) != OUTCOME_OK)) {
        defaults.has_level = c->seed && c->seed->has_level && c->seed->level > 0;
        defaults.level = defaults.has_level ? c->seed->level : 1;
        enum outcome_code code = config_merge(a, &defaults);
        CHECK(code == OUTCOME_OK);
    }
    if (!state->cluster_set) {
        memcpy(state->cluster_id, c->cluster_id.data, sizeof state->cluster_id);
        state->cluster_set = true;
        state->began_ms = a->wall_ms;
        state_name_cluster(state);
    }
    timeline_end_term(state);
    struct leader_record *leader = &state->leader;
    leader->index = a->index;
    leader->term = c->term;
    leader->node = c->node;
    leader->incarnation = state->incarnation;
    leader->cluster_ms = state->cluster_ms;
    leader->wall_ms = a->wall_ms;
    text_set(&leader->http, c->http);
    text_set(&leader->link, c->link);
    text_set(&leader->version, c->version);
    return OUTCOME_OK;
}

enum outcome_code apply_config_set(struct apply *a, const Conclave__Log__ConfigSet *c) {
    const struct config_record *config = &a->state->config;
    if (c->if_changed && (c->if_changed->index != config->changed_index || c->if_changed->n != config->changed_n)) {
        (void)apply_refuse(a,
                           "The configuration was modified by another request: its last change is at %" PRIu64
                           ".%" PRIu32 ", not %" PRIu64 ".%" PRIu32,
                           config->changed_index, config->changed_n, c->if_changed->index, c->if_changed->n);
        return OUTCOME_CONFLICT;
    }
    enum outcome_code code = config_merge(a, c->config);
    if (code == OUTCOME_OK) history_trim(a->state, true);
    return code;
}

enum outcome_code apply_request_record(struct apply *a, const Conclave__Log__RequestRecord *c) {
    (void)a;
    (void)c;
    return OUTCOME_NO_CHANGE;
}
