/* SPDX-License-Identifier: Apache-2.0
 * The keys that say how many copies run, where, and with what resources. */
#include <inttypes.h>
#include <strings.h>

#include "base/size.h"
#include "services/compose/keys.h"
#include "wire/resources_task.h"

#define MEGABYTE        (UINT64_C(1) << 20)
#define USUAL_MEGABYTES 32  /* what a copy reserves unless it says otherwise */
#define USUAL_MILLI     100 /* the same of processors */

void stack_schedule_read(struct stack_reader *r, const struct tree_item *item) {
    (void)item;
    if (r->spec->schedule) return;
    r->spec->schedule = stack_alloc(r, sizeof *r->spec->schedule);
    conclave__services__schedule__init(r->spec->schedule);
}

void stack_mode_read(struct stack_reader *r, const struct tree_item *item) {
    const char *text = stack_text(r, item);
    if (!text || stack_is_among(text, "||replicated|")) return;
    if (!strcmp(text, "replicated-job"))
        stack_schedule_read(r, item);
    else if (!strcmp(text, "global-job"))
        stack_mistake(
            r, item,
            "a job runs a single task; use replicated-job and define one service per machine, each with a constraint");
    else
        (void)stack_set(r, item, "deploy.mode", text);
}

void stack_replicas_read(struct stack_reader *r, const struct tree_item *item) {
    uint32_t count;
    if (!stack_number(r, item, SERVICE_COUNT_MAX, &count)) return;
    if (r->spec->global)
        stack_note(r, item, "this has no effect, because a global service has one copy on each machine");
    if (r->service->has_count && r->service->count != count)
        stack_mistake(r, item, "conflicts with scale; specify only one of the two keys");
    r->service->has_count = true;
    r->service->count = count;
}

/* YAML 1.1 reads a bare `no` as false, and so files that programs wrote have that. */
void stack_restart_read(struct stack_reader *r, const struct tree_item *item) {
    const char *text = stack_text(r, item);
    if (text && !stack_is_among(text, "||no|false|always|unless-stopped|on-failure|") &&
        strncmp(text, "on-failure:", 11) != 0)
        stack_mistake(r, item, "invalid restart policy '%.40s'; must be no, always, unless-stopped or on-failure[:N]",
                      text);
    else if (text && *text)
        (void)stack_set(r, item, "restart", strcasecmp(text, "false") ? text : "no");
}

void stack_condition_read(struct stack_reader *r, const struct tree_item *item) {
    const char *text = stack_text(r, item);
    if (!text || !*text) return;
    (void)stack_set(r, item, r->path,
                    stack_is_among(text, "|always|unless-stopped|") ? "any"
                    : !strcmp(text, "no")                           ? "none"
                                                                    : text);
}

void stack_failure_action_read(struct stack_reader *r, const struct tree_item *item) {
    if (item->value->kind == TREE_TEXT && !strcmp(item->value->text, "continue"))
        stack_note(r, item, "'continue' has no effect, because a failed update never continues automatically");
    else
        stack_same_read(r, item);
}

/* Compose takes `resources` from that group too, but any other key there shows that the file was written for Swarm. */
static bool has_swarm_keys(const struct tree_item *definition) {
    const struct tree_item *deploy = stack_find(definition, "deploy");
    for (const struct tree_item *item = deploy ? deploy->value->first : NULL; item; item = item->next)
        if (item->key && strcmp(item->key, "resources") != 0 && stack_find(deploy, item->key)) return true;
    return false;
}

/* Jobs and the services of inactive profiles count too, so that the policy is the same for every command line. */
static bool is_needed_healthy(const struct stack_reader *r) {
    for (const struct tree_item *other = r->stack->defined->first; other; other = other->next) {
        const struct tree_item *need = stack_find(stack_find(other, "depends_on"), r->definition->key);
        const struct tree_item *condition = stack_find(need, "condition");
        if (condition && condition->value->kind == TREE_TEXT && !strcmp(condition->value->text, "service_healthy"))
            return true;
    }
    return false;
}

static bool may_be_setup_step(const struct stack_reader *r) {
    if (stack_find(r->definition, RESOURCES_PORTS_KEY) || stack_find(r->definition, "expose")) return false;
    for (const struct tree_item *other = r->stack->defined->first; other; other = other->next)
        if (has_swarm_keys(other)) return false;
    return true;
}

void stack_restart_imply(struct stack_reader *r) {
    if (r->spec->restart || r->spec->schedule || r->spec->global) return;
    bool is_swarm = has_swarm_keys(r->definition);
    if (!is_swarm && !(is_needed_healthy(r) && stack_cluster(r) && stack_corrects(r))) return;
    /* Without a condition, the masters restart a server but not a setup step (setup_steps.h). */
    if (!may_be_setup_step(r))
        r->service->restart_implied = stack_set(r, r->definition, "deploy.restart_policy.condition", "any");
    /* A policy that follows from other services is marked, so that it can outlast them (cli/service/derived_keys.c).
     * The mark requires feature level 4, and therefore so does the policy. */
    if (!is_swarm) r->service->restart_implied = stack_set(r, r->definition, "deploy.restart_policy.x-implied", "true");
}

/* ---- constraints ---- */

/* Returns the constraint in our words, or NULL if every machine meets it. Swarm ignores the case of its subject. */
static const char *constraint_of(struct stack_reader *r, const struct tree_item *item, const char *text) {
    static const char *const labels[] = {"node.labels.", "engine.labels."};
    text += strspn(text, " ");
    const char *sign = text + strcspn(text, "=!"), *value = *sign && sign[1] ? sign + 2 + strspn(sign + 2, " ") : "";
    const char *subject = stack_format(r, "%.*s", (int)strcspn(text, " =!"), text);
    for (size_t i = 0; i < sizeof labels / sizeof *labels; i++)
        if (!strncasecmp(text, labels[i], strlen(labels[i])))
            return stack_format(r, "node.labels.%s", text + strlen(labels[i]));
    if (!strcasecmp(subject, "node.role")) {
        stack_note(
            r, item,
            "node.role has no effect, because agents have no node roles; use an agent attribute to distinguish them");
        return NULL;
    }
    if (!strcasecmp(subject, "node.platform.os")) {
        if (!strcasecmp(value, "linux") != (*sign == '='))
            stack_mistake(r, item, "this constraint can never be satisfied, because all machines run Linux");
        return NULL;
    }
    if (strcasecmp(subject, "node.platform.arch") != 0) return text;
    stack_mistake(r, item,
                  "node.platform.arch is not supported; set an attribute on the agents and use node.labels.NAME");
    return NULL;
}

void stack_constraints_read(struct stack_reader *r, const struct tree_item *item) {
    for (const struct tree_item *entry = stack_list(r, item); entry; entry = entry->next) {
        const char *text = stack_text(r, entry) ? constraint_of(r, entry, entry->value->text) : NULL;
        struct constraint parsed;
        struct err err;
        if (text && constraint_read(text, &parsed, &err))
            stack_mistake(r, entry, "%s", err.text);
        else if (text)
            STACK_APPEND(r, r->spec, constraints, (char *)text);
    }
}

/* ---- resources ---- */

/* Returns megabytes, or thousandths of a processor. 0 means none, as in Docker. */
static uint64_t amount_read(struct stack_reader *r, const struct tree_item *item, bool memory) {
    const char *text = item ? stack_text(r, item) : NULL;
    uint64_t amount = 0;
    if (!text || stack_is_among(text, "||-1|")) return 0;
    size_t entered = stack_enter(r, item->key);
    /* A size with the unit M has the precision that thousandths need. */
    if (!size_parse(memory ? text : stack_format(r, "%sM", text), memory ? INT64_MAX / 2 : UINT64_MAX / 2000,
                    &amount)) {
        stack_mistake(r, item, "'%.40s' is not %s", text, memory ? "a size such as 256M" : "a number such as 0.5");
        amount = 0;
    }
    stack_leave(r, entered);
    if (memory) return (amount + MEGABYTE - 1) / MEGABYTE;
    return amount && amount < MEGABYTE / 1000 ? 1 : (amount * 1000 + MEGABYTE / 2) / MEGABYTE;
}

static const char *amount_text(struct stack_reader *r, uint64_t amount, bool memory) {
    if (memory) return stack_format(r, "%" PRIu64 "M", amount);
    char *text = stack_format(r, "%" PRIu64 ".%03" PRIu64, amount / 1000, amount % 1000), *end = text + strlen(text);
    while (end[-1] == '0')
        end--;
    end[end[-1] == '.' ? -1 : 0] = '\0';
    return text;
}

static uint64_t quota_read(struct stack_reader *r) {
    const struct tree_item *quota = stack_find(r->definition, "cpu_quota"),
                           *period = stack_find(r->definition, "cpu_period");
    uint32_t quota_us = 0, period_us = 0;
    if (quota && quota->value->kind == TREE_TEXT && !strcmp(quota->value->text, "-1")) return 0;
    if ((quota && !stack_number(r, quota, INT32_MAX, &quota_us)) ||
        (period && !stack_number(r, period, INT32_MAX, &period_us)))
        return 0;
    return (uint64_t)quota_us * 1000 / (period_us ? period_us : 100000);
}

/* The key under `deploy` takes precedence over the service's own key, unless it is empty or 0. */
static const struct tree_item *amount_find(struct stack_reader *r, const struct tree_item *deployed, const char *key,
                                           bool memory) {
    const struct tree_item *own = stack_find(r->definition, key);
    if (!deployed || (own && amount_read(r, deployed, memory) == 0 && stack_corrects(r))) return own;
    return deployed;
}

/* A limit below the usual reservation lowers that, because nobody has asked for it. */
static void amounts_read(struct stack_reader *r, bool memory) {
    const char *key = memory ? "memory" : RESOURCES_CPUS_OPTION;
    const struct tree_item *all = stack_find(stack_find(r->definition, "deploy"), "resources");
    const struct tree_item *limit = stack_find(stack_find(all, "limits"), key);
    const struct tree_item *reserved = stack_find(stack_find(all, "reservations"), key);
    limit = amount_find(r, limit, memory ? "mem_limit" : RESOURCES_CPUS_OPTION, memory);
    if (memory) reserved = amount_find(r, reserved, "mem_reservation", memory);
    uint64_t most = amount_read(r, limit, memory), least = amount_read(r, reserved, memory);
    if (!most && !memory) most = quota_read(r);
    if (!least && most < (memory ? USUAL_MEGABYTES : USUAL_MILLI)) least = most;
    if (most)
        (void)stack_set(r, limit ? limit : r->definition, stack_format(r, "deploy.resources.limits.%s", key),
                        amount_text(r, most, memory));
    if (least)
        (void)stack_set(r, reserved ? reserved : r->definition,
                        stack_format(r, "deploy.resources.reservations.%s", key), amount_text(r, least, memory));
}

void stack_resources_step(struct stack_reader *r) {
    for (size_t i = 0; i < r->stack->file.count; i++) {
        stack_service_enter(r, &r->stack->file.services[i]);
        amounts_read(r, false);
        amounts_read(r, true);
    }
}
