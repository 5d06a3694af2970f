/* SPDX-License-Identifier: Apache-2.0
 * What runs in mode l. Puts go straight to the log, so they include stacks that conclave up would reject. */
#include <stdarg.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "failover.h"
#include "scheduler/state/command.h"
#include "wire/json.h"

#define PICK(c, choices) (choices)[nemesis_pick(c, 0, ARRAY_SIZE(choices) - 1)]
#define TENANTS_MAX      8

static const char *const cpus[] = {"0.25", "0.25", "0.5", "0.5", "1", "1.5"};
static const char *const memory[] = {"64", "64", "256", "700"};

void failover_machine_size(struct cluster *c, struct resources *ret) {
    static const char *const sizes[] = {"cpus:2;mem:2000", "cpus:3;mem:1500", "cpus:3;mem:4000",
                                        "cpus:4;mem:2000", "cpus:4;mem:4000", "cpus:6;mem:4000"};
    CHECK(resources_parse_text(c->failover->sound ? "cpus:64;mem:64000" : PICK(c, sizes), ret, NULL) == 0);
}

struct host *failover_master_beside(const struct machine *m) {
    struct cluster *c = m->h->c;
    unsigned place = (unsigned)(m - c->world->machines);
    return c->failover != NULL && c->failover->colocated && place < c->cfg.voters ? &c->hosts[place] : NULL;
}

static const struct machine *machine_pick(struct cluster *c) {
    return &c->world->machines[nemesis_pick(c, 0, c->world->machine_count - 1)];
}

static void key_add(struct promised_service *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void key_add(struct promised_service *s, const char *fmt, ...) {
    size_t len = strlen(s->keys);
    va_list ap;
    va_start(ap, fmt);
    CHECK((size_t)vsnprintf(s->keys + len, sizeof s->keys - len, fmt, ap) < sizeof s->keys - len);
    va_end(ap);
}

void failover_service_put(struct cluster *c, const char *role, const struct promised_service *s) {
    char text[sizeof s->keys + 100];
    ProtobufCMessage *spec = NULL;
    int len = snprintf(text, sizeof text, "{'command':'v%u','user':'root'%s}", s->version, s->keys);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    CHECK(json_parse_exact(&conclave__services__spec__descriptor, (uint8_t *)text, (size_t)len, &c->health->answers,
                           &spec, NULL) == 0);
    cluster_say(c, NULL, "PUT %u of %s: %s", s->copies, s->name, text);
    const struct command *put = COMMAND(service_put, .name = (char *)s->name, .role = (char *)role,
                                        .spec = (Conclave__Services__Spec *)spec, .has_count = 1, .count = s->copies);
    host_command(nemesis_leader(c), put->message);
    cluster_run(c, nemesis_pick(c, 10, 300));
}

static void size_draw(struct cluster *c, struct promised_service *s) {
    const char *cpu = PICK(c, cpus);
    key_add(s, ",'resources':'cpus:%s;mem:%s'", cpu, PICK(c, memory));
}

/* ---- the stacks with x-failover ---- */

static bool has_defect(struct cluster *c, unsigned one_in) {
    return !c->failover->sound && nemesis_one_in(c, one_in);
}

static void volume_draw(struct cluster *c, const struct promised_stack *stack, struct promised_service *s) {
    const struct promised_service *before = s > stack->services ? s - 1 : NULL;
    if (before != NULL && strstr(before->keys, ":/data'") != NULL && nemesis_one_in(c, 3)) {
        key_add(s, ",'volumes':['%s_data:/data:ro'],'replicated':['%s_data:1G']", before->name, before->name);
        return;
    }
    key_add(s, ",'volumes':['%s_data:/data']", s->name);
    if (!has_defect(c, 15)) key_add(s, ",'replicated':['%s_data:1G']", s->name);
}

static void service_draw(struct cluster *c, struct promised_stack *stack, int image) {
    unsigned place = stack->count++;
    struct promised_service *s = &stack->services[place];
    uint64_t kind = nemesis_pick(c, 0, 5);
    snprintf(s->name, sizeof s->name, "%.8s%u", stack->name, place % STACK_SERVICES);
    s->copies = kind == 0 ? (unsigned)nemesis_pick(c, 2, 3) : 1;
    key_add(s, ",'stack':'%s','stack_service':'%s','failover':{}", stack->name, s->name);
    key_add(s, ",'restart':{'condition':'%s'}", has_defect(c, 40) ? "none" : "any");
    size_draw(c, s);
    if (!nemesis_one_in(c, 3)) key_add(s, ",'image':'image%d'", image);
    if (kind == 0 && nemesis_one_in(c, 2)) key_add(s, ",'max_per_machine':1");
    if (kind >= 4) volume_draw(c, stack, s);
    if (has_defect(c, 8)) key_add(s, ",'constraints':['node.id != %s']", work_agent_id(machine_pick(c)->work));
    if (place > 0 && nemesis_one_in(c, 2))
        key_add(s, ",'depends_on':[{'service':'%s'}]", stack->services[nemesis_pick(c, 0, place - 1)].name);
}

static void stack_deploy(struct cluster *c) {
    static const char *const names[FAILOVER_STACKS] = {"shop", "blog"};
    unsigned number = c->failover->stack_count++;
    struct promised_stack *stack = &c->failover->stacks[number];
    stack->name = names[number];
    for (uint64_t n = nemesis_pick(c, 1, number == 0 ? STACK_SERVICES : 3); n > 0; n--)
        service_draw(c, stack, (int)(number * STACK_SERVICES + stack->count));
    for (unsigned i = 0; i < stack->count; i++)
        failover_service_put(c, stack->name, &stack->services[i]);
}

/* ---- other tenants ---- */

static void batch_submit(struct cluster *c) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Batches__Terms terms = CONCLAVE__BATCHES__TERMS__INIT;
    Conclave__Batches__Indices range = CONCLAVE__BATCHES__INDICES__INIT, *ranges[] = {&range};
    spec.command = (char *)"work";
    spec.user = (char *)"root";
    spec.resources = (char *)"cpus:1;mem:128";
    range.first = 1;
    range.last = (uint32_t)nemesis_pick(c, 2, 16);
    terms.spec = &spec;
    terms.array = ranges;
    terms.n_array = 1;
    cluster_say(c, NULL, "PUT a batch of %u tasks", range.last);
    host_command(nemesis_leader(c), COMMAND(batch_put, .terms = &terms, .role = (char *)"lab")->message);
}

static void tenant_add(struct cluster *c) {
    struct promised_service s = {.copies = 1};
    uint64_t kind = nemesis_pick(c, 0, 5);
    if (c->failover->tenant_count == TENANTS_MAX) return;
    c->struck[STRIKE_OTHER_TENANT] = true;
    snprintf(s.name, sizeof s.name, "other%u", c->failover->tenant_count++ % TENANTS_MAX);
    if (kind == 0) {
        batch_submit(c);
        return;
    }
    size_draw(c, &s);
    if (kind == 1) key_add(&s, ",'volumes':['%s_data:/data']", s.name);
    if (kind == 2) key_add(&s, ",'constraints':['node.id == %s']", work_agent_id(machine_pick(c)->work));
    if (kind >= 4) s.copies = (unsigned)nemesis_pick(c, 2, 4);
    failover_service_put(c, "team", &s);
}

static void tenants_add(struct cluster *c, unsigned most) {
    for (uint64_t n = nemesis_pick(c, 0, most); n > 0; n--)
        tenant_add(c);
}

void failover_workload_deploy(struct cluster *c) {
    tenants_add(c, 2);
    stack_deploy(c);
    if (nemesis_one_in(c, 3)) stack_deploy(c);
    tenants_add(c, 2);
}

void failover_workload_change(struct cluster *c) {
    struct promised_stack *stack = &c->failover->stacks[nemesis_pick(c, 0, c->failover->stack_count - 1)];
    struct promised_service *s = &stack->services[nemesis_pick(c, 0, stack->count - 1)];
    if (nemesis_one_in(c, 2)) {
        s->version++;
        c->struck[STRIKE_UPDATED] = true;
        failover_service_put(c, stack->name, s);
    }
    if (has_defect(c, 6)) {
        c->struck[STRIKE_DRAIN] = true;
        host_drain(nemesis_leader(c), work_agent_id(machine_pick(c)->work), 60000);
    }
    tenants_add(c, 2);
}
