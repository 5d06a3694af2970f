/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/groups.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/pattern.h"
#include "wire/protobuf.h"

#define INFO_ARENA_BYTES (4u << 20)
#define VALUE_BYTES      4096

/* ---- the values of a machine ---- */

struct machine_values {
    const struct agent *agent;
    const Mesos__V1__AgentInfo *info; /* NULL until an attribute is asked for */
    struct arena arena;
    struct buf text;
};

static void values_init(struct machine_values *m, const struct agent *agent) {
    *m = (struct machine_values){.agent = agent};
    arena_init(&m->arena, INFO_ARENA_BYTES);
    buf_init(&m->text, VALUE_BYTES);
}

static void values_done(struct machine_values *m) {
    arena_done(&m->arena);
    buf_done(&m->text);
}

static int text_order(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* A scalar is rounded to thousandths, ranges are "[1-2,5-9]", and a set is "{a,b}". */
static void attribute_append(const Mesos__V1__Attribute *a, struct buf *ret) {
    if (a->text) {
        (void)buf_append_str(ret, a->text->value);
    } else if (a->scalar && buf_printf(ret, "%.3f", a->scalar->value) == 0) {
        while (ret->data[ret->len - 1] == '0')
            ret->len--;
        ret->len -= ret->data[ret->len - 1] == '.';
    } else if (a->ranges) {
        for (size_t i = 0; i < a->ranges->n_range; i++)
            (void)buf_printf(ret, "%c%" PRIu64 "-%" PRIu64, i ? ',' : '[', a->ranges->range[i]->begin,
                             a->ranges->range[i]->end);
        (void)buf_append_byte(ret, ']');
    } else if (a->set && a->set->n_item) {
        qsort(a->set->item, a->set->n_item, sizeof *a->set->item, text_order);
        for (size_t i = 0; i < a->set->n_item; i++)
            (void)buf_printf(ret, "%c%s", i ? ',' : '{', a->set->item[i]);
        (void)buf_append_byte(ret, '}');
    }
}

/* Returns the value of the subject until the next call, or NULL if the machine has none. */
static const char *value_of(struct machine_values *m, const struct constraint *of) {
    const struct agent *agent = m->agent;
    if (of->subject != CONSTRAINT_ATTRIBUTE) return of->subject == CONSTRAINT_ID ? agent->id : agent->hostname;
    if (!m->info && agent->info.len > 0)
        m->info = protobuf_load(&mesos__v1__agent_info__descriptor, agent->info.data, agent->info.len, &m->arena);
    for (size_t i = 0; m->info && i < m->info->n_attributes; i++) {
        if (strcmp(m->info->attributes[i]->name, of->key) != 0) continue;
        buf_clear(&m->text);
        attribute_append(m->info->attributes[i], &m->text);
        return buf_append_byte(&m->text, '\0') ? NULL : (const char *)m->text.data;
    }
    return NULL;
}

static struct placement_rule rule_of(const Conclave__Services__Spec *spec, size_t i) {
    struct placement_rule rule;
    CHECK(placement_rule_read(spec->rules[i], &rule, NULL) == 0); /* spec_read has seen it */
    return rule;
}

/* A pattern that this program cannot compile is met by no machine. */
static bool rule_met(const struct placement_rule *rule, const char *value) {
    struct pattern *pattern = NULL;
    if (!value || placement_rule_counts(rule)) return value || rule->kind == RULE_UNLIKE;
    if (pattern_compile(rule->of.value, RULE_PATTERN_COST, &pattern, &(struct err){0})) return false;
    bool matches = strlen(value) <= PATTERN_TEXT_MAX && pattern_matches(pattern, value);
    pattern_free(pattern);
    return matches == (rule->kind == RULE_LIKE);
}

const char *rules_unmet(const Conclave__Services__Spec *spec, const struct agent *agent) {
    struct machine_values m;
    const char *broken = NULL;
    values_init(&m, agent);
    for (size_t i = 0; i < spec->n_rules && !broken; i++) {
        const struct placement_rule rule = rule_of(spec, i);
        if (!rule_met(&rule, value_of(&m, &rule.of))) broken = spec->rules[i];
    }
    values_done(&m);
    return broken;
}

/* ---- counts ---- */

struct group_keys group_keys_of(const struct version *version, const struct agent *agent) {
    struct group_keys ret = {0};
    struct machine_values m;
    values_init(&m, agent);
    for (size_t i = 0; i < version->parsed->n_rules; i++) {
        const struct placement_rule rule = rule_of(version->parsed, i);
        const char *value = placement_rule_counts(&rule) ? value_of(&m, &rule.of) : NULL;
        if (value) ret.of_rule[i] = hash64_of(value, strlen(value)) | 1;
    }
    values_done(&m);
    return ret;
}

void groups_add(struct groups *groups, const struct group_keys *keys) {
    for (size_t i = 0; i < SPEC_RULES_MAX; i++)
        if (keys->of_rule[i]) headcount_add(&groups->of_rule[i], keys->of_rule[i]);
}

void groups_drop(struct groups *groups, const struct group_keys *keys) {
    for (size_t i = 0; i < SPEC_RULES_MAX; i++)
        if (keys->of_rule[i]) headcount_drop(&groups->of_rule[i], keys->of_rule[i]);
}

void groups_done(struct groups *groups) {
    for (size_t i = 0; i < SPEC_RULES_MAX; i++)
        headcount_done(&groups->of_rule[i]);
}

const struct task *groups_copy(const struct state *state, const struct slot *slot, bool old) {
    uint64_t number = old ? slot->old_task : slot->task;
    if (!number || (old && slot->old_version == slot->version) || copy_unreachable(state, number)) return NULL;
    return state_version(state, old ? slot->old_version : slot->version)->policy.counts ? state_task(state, number)
                                                                                        : NULL;
}

void groups_count(const struct state *state, const struct version *version, struct groups *ret) {
    const struct service *service = state_service(state, version->service);
    *ret = (struct groups){0};
    for (const struct slot *slot = NULL; version->policy.counts && (slot = service_slot_after(service, slot));) {
        bool old = slot->version != version->number;
        const struct task *copy = !old || slot->old_version == version->number ? groups_copy(state, slot, old) : NULL;
        if (!copy) continue;
        const struct group_keys keys = group_keys_of(version, state_agent(state, copy->agent));
        groups_add(ret, &keys);
    }
}

static bool group_takes(const struct placement_rule *rule, struct headcount *all, uint32_t copies) {
    if (rule->kind == RULE_SAME) return all->count == 0 || copies > 0;
    if (rule->kind == RULE_SPREAD) return copies == 0 || (all->count >= rule->number && copies == headcount_least(all));
    return copies < rule->number;
}

const char *groups_refuse(struct groups *groups, const struct version *version, const struct agent *agent,
                          uint32_t *ret_crowding) {
    *ret_crowding = 0;
    if (!version->policy.counts) return NULL;
    const struct group_keys keys = group_keys_of(version, agent);
    for (size_t i = 0; i < version->parsed->n_rules; i++) {
        if (!keys.of_rule[i]) continue;
        const struct placement_rule rule = rule_of(version->parsed, i);
        uint32_t copies = headcount_get(&groups->of_rule[i], keys.of_rule[i]);
        if (!group_takes(&rule, &groups->of_rule[i], copies)) return version->parsed->rules[i];
        if (rule.kind == RULE_SPREAD) *ret_crowding += copies;
    }
    return NULL;
}
