/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/constraint_advice.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/nearest.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/protobuf.h"

#define INFO_ARENA_BYTES (4u << 20)
#define ATTRIBUTES       "node.attributes."

struct search {
    struct constraint c;
    bool has_key, has_value; /* some machine has the subject, and even that value of it */
    unsigned distance;       /* of the constraint in `meant` */
    struct constraint_advice *advice;
};

static unsigned distance_of(const char *typed, const char *word) {
    return nearest_distance(typed, strlen(typed), word, strlen(word));
}

static void propose(struct search *s, unsigned distance, const char *prefix, const char *key, const char *value) {
    if (distance >= s->distance) return;
    s->distance = distance;
    (void)snprintf(s->advice->meant, sizeof s->advice->meant, "%s%.64s %s %.100s", prefix, key,
                   s->c.equal ? "==" : "!=", value);
}

/* Sees one fact about a machine. Its value under another subject is the likeliest typo: commands take the attribute
 * `name` and the id for a host name, and constraints do not. */
static void fact_see(struct search *s, bool asked, const char *prefix, const char *key, const char *value) {
    unsigned distance = distance_of(s->c.value, value);
    s->has_key |= asked;
    s->has_value |= asked && distance == 0;
    if (asked || distance == 0) propose(s, distance, prefix, key, value);
}

static void attribute_see(struct search *s, const Mesos__V1__Attribute *a) {
    bool of_attribute = s->c.subject == CONSTRAINT_ATTRIBUTE, asked = of_attribute && !strcmp(a->name, s->c.key);
    char *end;
    s->has_key |= asked;
    if (a->text) fact_see(s, asked, ATTRIBUTES, a->name, a->text->value);
    if (asked && a->scalar) s->has_value |= strtod(s->c.value, &end) == a->scalar->value && !*end;
    if (of_attribute && !asked && distance_of(s->c.key, a->name) < NEAREST_FAR)
        propose(s, 1 + distance_of(s->c.key, a->name), ATTRIBUTES, a->name, s->c.value);
}

static void agent_see(struct search *s, const struct agent *agent) {
    struct arena arena;
    fact_see(s, s->c.subject == CONSTRAINT_HOSTNAME, "node.", "hostname", agent->hostname);
    fact_see(s, s->c.subject == CONSTRAINT_ID, "node.", "id", agent->id);
    if (s->has_value || agent->info.len == 0) return;
    /* For a host name or an id, only an attribute with that very value is of interest. Parsing costs far more. */
    if (s->c.subject != CONSTRAINT_ATTRIBUTE &&
        !memmem(agent->info.data, agent->info.len, s->c.value, strlen(s->c.value)))
        return;
    arena_init(&arena, INFO_ARENA_BYTES);
    const Mesos__V1__AgentInfo *info =
        protobuf_load(&mesos__v1__agent_info__descriptor, agent->info.data, agent->info.len, &arena);
    for (size_t i = 0; info && i < info->n_attributes; i++)
        attribute_see(s, info->attributes[i]);
    arena_done(&arena);
}

bool constraint_advise(const struct state *state, const char *constraint, int64_t *budget,
                       struct constraint_advice *ret) {
    struct search s = {.distance = NEAREST_FAR, .advice = ret};
    bool any = false;
    if (constraint_read(constraint, &s.c, NULL)) return false;
    *ret = (struct constraint_advice){.equal = s.c.equal};
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (--*budget < 0) return false;
        if (agent_given_up(a)) continue;
        agent_see(&s, a);
        if (s.has_value) return false;
        any = true;
    }
    if (s.c.subject != CONSTRAINT_ATTRIBUTE)
        (void)snprintf(ret->lacks, sizeof ret->lacks, "the %s %.64s", s.c.subject == CONSTRAINT_ID ? "id" : "host name",
                       s.c.value);
    else
        (void)snprintf(ret->lacks, sizeof ret->lacks, "the attribute %.64s%s%.64s", s.c.key, s.has_key ? ":" : "",
                       s.has_key ? s.c.value : "");
    return any;
}
