/* SPDX-License-Identifier: Apache-2.0
 * Each line is a label, KEY=VALUE, and an empty line begins those of another role's service. What the masters take
 * of them must become JSON for Traefik, because one service's fault would cost all others their routes. */
#include "base/check.h"
#include "command_make.h"
#include "fuzz_text.h"
#include "scheduler/reader/proxy/traefik.h"
#include "scheduler/state/command.h"
#include "scheduler/state/networks.h"
#include "services/proxy/client_rules.h"
#include "services/proxy/reach.h"
#include "services/proxy/route_loss.h"
#include "services/proxy/urls.h"
#include "wire/json.h"

#define LABELS_MAX 40

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void apply(struct state *state, uint64_t index, struct made made) {
    static struct outcome outcome;
    struct effects effects = {0};
    struct err err;
    (void)made_apply(state, index, 0, made, &outcome, &effects, &err);
    effects_done(&effects);
}

static void client_rules_check(const Conclave__Services__Spec *spec) {
    struct proxy_set set;
    proxy_set_read(spec, &set);
    for (const struct proxy_object *o = set.objects; o < set.objects + set.object_count; o++)
        for (const struct proxy_setting *s = o->settings; s; s = s->next)
            CHECK(client_rule_judge(o, s, (struct ipv4_range){0x0ac00000, 12}) <= CLIENT_RULE_TOO_NARROW);
    proxy_set_done(&set);
}

/* A page makes links of them. */
static void urls_check(const Conclave__Services__Spec *spec) {
    struct proxy_urls urls = {0};
    struct proxy_set set;
    proxy_set_read(spec, &set);
    for (size_t i = 0; i < set.object_count; i++)
        proxy_urls_add(&urls, &set.objects[i]);
    for (size_t i = 0; i < urls.count; i++)
        CHECK(!strncmp(urls.items[i], "http", 4) && !strpbrk(urls.items[i], " \"'<>@\\\n\033"));
    proxy_set_done(&set);
}

/* Takes the lines up to the next empty one. */
static struct made service_of(const char *name, char **rest) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Pair pairs[LABELS_MAX], *labels[LABELS_MAX];
    char *network = (char *)"n";
    spec.command = (char *)"true";
    spec.stack = (char *)"s";
    spec.stack_service = (char *)name;
    spec.networks = &network;
    spec.n_networks = 1;
    spec.labels = labels;
    for (char *line; spec.n_labels < LABELS_MAX && (line = strsep(rest, "\n")) && *line; spec.n_labels++) {
        Conclave__Services__Pair *pair = labels[spec.n_labels] = &pairs[spec.n_labels];
        conclave__services__pair__init(pair);
        pair->key = strsep(&line, "=");
        pair->value = line ? line : (char *)"";
    }
    CHECK(!proxy_reach_find(&spec, &spec, (struct ipv4_range){0}).key); /* What is allowed may stay. */
    const struct proxy_traits proxy = {true, "web websecure"};
    CHECK(!proxy_route_loss_find(&spec, &spec, &proxy, (char[PROXY_NOTE_BYTES]){0})); /* An unchanged file passes. */
    urls_check(&spec);
    client_rules_check(&spec);
    return make_packed(COMMAND(service_put, .name = (char *)name, .role = (char *)name, .spec = &spec)->message);
}

static void configuration_check(const struct state *state) {
    ProtobufCMessage *parsed;
    struct json_writer w;
    struct arena arena;
    struct buf text;
    arena_init(&arena, 1u << 20);
    buf_init(&text, 64u << 20);
    json_writer_init(&w, &text);
    json_begin_object(&w);
    traefik_write(&w, &(struct question){.kind = QUESTION_TRAEFIK}, &(struct view){.state = state});
    json_end_object(&w);
    CHECK(json_writer_finish(&w) == 0);
    /* This message has none of those members, and the parser checks what it skips. */
    CHECK(json_parse(&conclave__log__config__descriptor, text.data, text.len, &arena, &parsed, NULL) == 0);
    buf_done(&text);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    char *text = fuzz_text((const char *)data, len), *rest = text, *none = NULL;
    struct state *state = state_new();
    config.has_level = true;
    config.level = NETWORKS_LEVEL;
    apply(state, 1, make_leader_seeded(1, "0123456789abcdef", &config));
    apply(state, 2, service_of("bare", &none));
    CHECK(state_service_by_name(state, "bare")); /* Only its labels can get a service refused. */
    apply(state, 3, service_of("one", &rest));
    apply(state, 4, service_of("two", &rest));
    configuration_check(state);
    state_free(state);
    make_done();
    free(text);
    return 0;
}
