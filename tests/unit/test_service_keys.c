/* SPDX-License-Identifier: Apache-2.0
 * No service key is dropped silently. These tests walk the key table and the fields of services.proto, so they cover a
 * new key without being changed. The sample values need not be valid: an error also proves that a key was read. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "services/body/keys.h"
#include "services/compose/reader.h"
#include "services/spec/spec_one_off.h"

typedef Conclave__Services__Spec Spec;

static struct arena arena;
static unsigned visited, dropped;

static char *format(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static char *format(const char *fmt, ...) {
    char text[4096];
    va_list ap;
    va_start(ap, fmt);
    int len = vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    assert_in_range(len, 0, sizeof text - 1);
    return arena_strndup(&arena, text, (size_t)len);
}

static void expect(bool kept, const char *path, const char *where) {
    if (kept) return;
    print_error("%s is silently dropped by %s\n", path, where);
    dropped++;
}

static const char *printed(const struct compose_service *service, bool as_file) {
    struct json_writer w;
    struct buf text;
    buf_init(&text, COMPOSE_BODY_MAX);
    json_writer_init(&w, &text);
    if (as_file)
        assert_int_equal(compose_file_print(service, NULL, &text), 0);
    else
        compose_print(&w, service);
    const char *ret = format("%.*s", (int)text.len, (const char *)text.data);
    buf_done(&text);
    return ret;
}

static const char *no_variable(void *arg, const char *name) {
    (void)arg, (void)name;
    return NULL;
}

static int only_file(void *text, const char *path, struct buf *ret, struct err *err) {
    return strstr(path, "compose.yaml") ? buf_append_str(ret, text) : err_set(err, ERR_NOT_FOUND, "no such file");
}

struct result {
    const char *service, *errors, *notes;
};

static const char *remarks_text(const struct stack_remark *remark) {
    return remark ? format("%s\n%s", remark->text, remarks_text(remark->next)) : "";
}

static bool no_use(void *arg, const char *name, enum stack_use use) {
    (void)arg, (void)name, (void)use;
    return false;
}

static struct result file_read(enum stack_mode mode, const char *text) {
    const struct stack_request request = {.mode = mode,
                                          .directory = "/shop",
                                          .files = {(const char *const[]){"compose.yaml"}, 1},
                                          .cluster = &(struct stack_cluster){.uses = no_use}};
    const struct stack_host host = {.arg = (void *)text, .variable = no_variable, .file = only_file};
    struct stack stack;
    (void)stack_read(&request, &host, &stack);
    if (stack.file.count != 1) fail_msg("cannot read %s: %s", text, stack.err.text);
    const struct result ret = {printed(stack.file.services, false), remarks_text(stack.mistakes.first),
                               remarks_text(stack.notes.first)};
    stack_done(&stack);
    return ret;
}

static struct result stack_service_read(const char *body) {
    return file_read(STACK_MODE_STACK, format("services: {web: %s}\nsecrets: {s: {external: true}}\n"
                                              "configs: {s: {external: true}}",
                                              body));
}

/* ---- from keys to a service ---- */

static const char *key_sample(const struct compose_key *key) {
    if (key->kind == KEY_SWITCH || key->kind == KEY_DISABLE) return "true";
    return key->kind == KEY_TIME ? "7s" : "7";
}

/* Returns the YAML of a service that has the key at the end of `chain`, or that has only the mappings around it. */
static const char *body_text(const struct compose_key *const *chain, bool with_key) {
    const struct compose_key *key = chain[0];
    if (!key->keys) {
        bool is_list = key->kind == KEY_LIST || key->kind == KEY_OPTIONS || key->kind == KEY_PORTS;
        return with_key ? format(is_list ? "%s: [%s]" : "%s: %s", key->name, key_sample(key)) : "";
    }
    /* The first key of a check or a list entry is required. */
    bool needs_first = chain[1] != key->keys && (key->kind == KEY_RECORDS || key->keys->kind == KEY_TEST);
    return format(key->kind == KEY_RECORDS ? "%s: [{%s%s}]" : "%s: {%s%s}", key->name,
                  needs_first ? format("%s: s, ", key->keys->name) : "", body_text(chain + 1, with_key));
}

/* Whether the key has changed the result, or a message names the key or a mapping around it as unusable. */
static bool is_noticed(const char *path, struct result with, struct result without) {
    if (strcmp(with.service, without.service) != 0 || strcmp(with.errors, without.errors) != 0) return true;
    for (char *outer = format("%s.", path), *dot; (dot = strrchr(outer, '.'));) {
        *dot = '\0';
        if (strstr(with.notes, format("%s: this ", outer))) return true;
        if (strstr(with.errors, format("%s: expected ", outer))) return true;
        if (strstr(with.errors, format("%s: this key ", outer))) return true;
    }
    return false;
}

static void key_try(const struct compose_key *const *chain, const struct compose_key *key, const char *path) {
    const char *image = strcmp(path, "image") != 0 ? "image: i, " : "";
    const char *with = format("%s%s", image, body_text(chain, true));
    const char *without = format("%s%s", image, body_text(chain, false));
    expect(is_noticed(path, stack_service_read(format("{%s}", with)), stack_service_read(format("{%s}", without))),
           path, "a stack");
    const char *marker = chain[0]->of_stack ? "x-stack: shop, " : "";
    expect(is_noticed(path, file_read(STACK_MODE_PLAIN, format("services: {web: {%s%s}}", marker, with)),
                      file_read(STACK_MODE_PLAIN, format("services: {web: {%s%s}}", marker, without))),
           path, "a plain file");

    struct compose_service service;
    struct err err;
    const char *body = "{x-stack: shop, x-stack-service: web, image: i, healthcheck: {test: t}}";
    assert_int_equal(compose_body_read(body, strlen(body), &arena, &service, &err), 0);
    const char *before = printed(&service, false), *value = key_sample(key);
    expect(compose_set(&service, path, &value, 1, &arena, &err) || strcmp(before, printed(&service, false)) != 0, path,
           "--set");
    visited++;
}

static void keys_walk(const struct compose_key *key, const struct compose_key **chain, size_t depth,
                      const char *outer) {
    for (; key->name; key++) {
        chain[depth] = key;
        if (key->keys)
            keys_walk(key->keys, chain, depth + 1, format("%s%s.", outer, key->name));
        else if (key->kind != KEY_REFUSED)
            key_try(chain, key, format("%s%s", outer, key->name));
    }
}

static void every_key_has_an_effect_or_is_reported(void **state) {
    (void)state;
    const struct compose_key *chain[TREE_DEPTH_MAX];
    keys_walk(compose_keys, chain, 0, "");
    assert_true(visited > 150);
    assert_int_equal(dropped, 0);
}

/* Releases ignored these keys, so a file may use them as its own extensions and must keep its meaning. */
static void derived_keys_only_get_a_note_in_a_stack(void **state) {
    (void)state;
    const char *const keys[] = {"x-stack: lamp",  "x-aliases: &names [a, b]", "x-storage: {tier: fast}",
                                "x-caches: data", "x-encrypted: true",        "x-marathon: {id: /a}"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const struct result result = stack_service_read(format("{image: i, %s}", keys[i]));
        assert_string_equal(result.service, stack_service_read("{image: i}").service);
        assert_string_equal(result.errors, "");
        assert_non_null(strstr(result.notes, "this key is ignored in a stack"));
    }
    assert_string_equal(stack_service_read("{image: i, x-team: a}").notes, "");
    assert_non_null(strstr(stack_service_read("{image: i, x-draim: 1s}").notes, "did you mean x-drain?"));
}

/* ---- from the fields of a service back to keys ---- */

/* Fields without a key. Conclave sets those in the first line itself. The others belong to another kind of check. */
#define WITHOUT_KEY                                                                                                    \
    "|image_defaults|memory_unstated|docker_names|ports_local|one_off|"                                                \
    "health.statuses|readiness.start_period_ms|readiness.start_interval_ms|readiness.retries|readiness.of_image|"      \
    "readiness.https|readiness.also|app.check.start_period_ms|app.check.start_interval_ms|app.check.retries|"          \
    "app.check.of_image|app.check.https|app.check.also|"

/* A one-off job runs once and does not serve, so it removes or replaces these fields on purpose. */
#define NOT_IN_ONE_OFF                                                                                                 \
    "|schedule|stack_service|port_names|public_ports|expose|drain_ms|health|readiness|restart|failover|update|"        \
    "rollback|aliases|labels|deploy_labels|depends_on|rules|global|max_per_machine|proxy|"

static const char *text_sample(const char *field) {
    if (!strcmp(field, "key")) return "hostname"; /* also valid as a container option */
    return !strcmp(field, "resources") ? "cpus:7" : "7";
}

/* Gives the field a sample value. Returns that value if it is a message. */
static ProtobufCMessage *field_set(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field) {
    struct key_place place = key_place(message, field->name);
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        void *element = arena_alloc(&arena, sizeof(uint64_t));
        *(size_t *)place.quantifier = 1;
        *(void **)place.value = element;
        place.value = element;
    } else if (field->quantifier_offset) {
        *(protobuf_c_boolean *)place.quantifier = true;
    }
    if (field->type == PROTOBUF_C_TYPE_STRING) *(const char **)place.value = text_sample(field->name);
    if (field->type == PROTOBUF_C_TYPE_BOOL) *(protobuf_c_boolean *)place.value = true;
    if (field->type == PROTOBUF_C_TYPE_UINT32) *(uint32_t *)place.value = 7;
    if (field->type == PROTOBUF_C_TYPE_UINT64) *(uint64_t *)place.value = 7000;
    if (field->type != PROTOBUF_C_TYPE_MESSAGE) return NULL;
    const ProtobufCMessageDescriptor *type = field->descriptor;
    ProtobufCMessage *inner = *(void **)place.value = arena_alloc(&arena, type->sizeof_message);
    protobuf_c_message_init(type, inner);
    for (unsigned i = 0; i < type->n_fields; i++)
        if (type->fields[i].label == PROTOBUF_C_LABEL_REQUIRED) (void)field_set(inner, &type->fields[i]);
    return inner;
}

/* Returns a service in which the first `depth` fields of `chain` are set, each inside the previous one. */
static struct compose_service service_with(const ProtobufCFieldDescriptor *const *chain, size_t depth) {
    Spec *spec = arena_alloc(&arena, sizeof *spec);
    conclave__services__spec__init(spec);
    static char *ports[] = {(char *)"http"}; /* otherwise the reader adds a port for an HTTP or TCP check */
    spec->stack = (char *)"shop";
    spec->port_names = ports;
    spec->n_port_names = 1;
    ProtobufCMessage *message = &spec->base;
    for (size_t i = 0; i < depth; i++)
        message = field_set(message, chain[i]);
    return (struct compose_service){.name = "web", .spec = spec};
}

static bool plan_differs(const struct compose_service *before, const struct compose_service *after) {
    struct buf plan;
    buf_init(&plan, COMPOSE_BODY_MAX);
    unsigned lines = compose_diff(before, after, false, &plan);
    buf_done(&plan);
    return lines > 0;
}

static void field_try(const ProtobufCFieldDescriptor *const *chain, size_t depth, const char *path) {
    const struct compose_service with = service_with(chain, depth), without = service_with(chain, depth - 1);
    const char *json = printed(&with, false);
    expect(strcmp(json, printed(&without, false)) != 0, path, "the JSON of a service");
    expect(plan_differs(&without, &with), path, "a plan");
    /* A plain file shares its reader with HTTP bodies, but also returns a service that fails validation. */
    expect(!strcmp(json, file_read(STACK_MODE_PLAIN, format("services: {web: %s}", json)).service), path,
           "the reader of that JSON");
    expect(!strcmp(json, file_read(STACK_MODE_PLAIN, printed(&with, true)).service), path, "an exported file");

    Conclave__Services__OneOff one_off = CONCLAVE__SERVICES__ONE_OFF__INIT;
    spec_one_off_make(with.spec, &one_off, (char *)"run", &arena);
    spec_one_off_make(without.spec, &one_off, (char *)"run", &arena);
    expect(plan_differs(&without, &with) || stack_is_among(chain[0]->name, NOT_IN_ONE_OFF), path, "a one-off job");
    visited++;
}

static void fields_walk(const ProtobufCMessageDescriptor *type, const ProtobufCFieldDescriptor **chain, size_t depth,
                        const char *outer) {
    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = chain[depth] = &type->fields[i];
        const char *path = format("%s%s", outer, field->name);
        /* A required field is set and tested together with its message. */
        if (field->label == PROTOBUF_C_LABEL_REQUIRED || stack_is_among(path, WITHOUT_KEY)) continue;
        field_try(chain, depth + 1, path);
        if (field->type == PROTOBUF_C_TYPE_MESSAGE)
            fields_walk(field->descriptor, chain, depth + 1, format("%s.", path));
    }
}

static void every_field_survives_printing_and_reading(void **state) {
    (void)state;
    const ProtobufCFieldDescriptor *chain[TREE_DEPTH_MAX];
    fields_walk(&conclave__services__spec__descriptor, chain, 0, "");
    assert_true(visited > 150);
    assert_int_equal(dropped, 0);
}

static int setup(void **state) {
    (void)state;
    visited = dropped = 0;
    arena_init(&arena, COMPOSE_FILE_ARENA);
    return 0;
}

static int teardown(void **state) {
    (void)state;
    arena_done(&arena);
    return 0;
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(every_key_has_an_effect_or_is_reported, setup, teardown),
        cmocka_unit_test_setup_teardown(derived_keys_only_get_a_note_in_a_stack, setup, teardown),
        cmocka_unit_test_setup_teardown(every_field_survives_printing_and_reading, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
