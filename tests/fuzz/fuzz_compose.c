/* SPDX-License-Identifier: Apache-2.0
 * Plain files, bodies and env files: each service that is read prints as JSON and as YAML, and reads back as the same
 * bytes.
 * What follows the first byte 0x01 is the content of every env_file, and in every other input that of .env too. */
#include "base/check.h"
#include "services/compose/stack.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *variable(void *arg, const char *name) {
    (void)arg;
    return *name == 'U' ? NULL : *name == 'E' ? "" : *name == 'B' ? "\xff" : "3";
}

struct files {
    ProtobufCBinaryData document, variables;
    bool has_dotenv;
};

static int file(void *arg, const char *path, struct buf *ret, struct err *err) {
    const struct files *files = arg;
    const ProtobufCBinaryData *content = !strcmp(path, "compose.yaml") ? &files->document : &files->variables;
    if (!content->len || (!files->has_dotenv && !strcmp(path, ".env")))
        return err_set(err, ERR_NOT_FOUND, "%.100s is missing", path);
    return buf_append(ret, content->data, content->len) ? err_set(err, ERR_LIMIT, "it is too large") : 0;
}

static int plain_read(struct files *files, enum stack_mode mode, bool name_only, struct stack *ret) {
    const struct stack_request request = {
        .mode = mode, .files = {(const char *[]){"compose.yaml"}, 1}, .name_only = name_only};
    int rc = stack_read(&request, &(struct stack_host){.arg = files, .variable = variable, .file = file}, ret);
    CHECK(rc ? rc == ret->err.code && *ret->err.text : ret->mistakes.count == 0);
    return rc;
}

static void round_trip(const struct compose_service *service, const struct compose_service *other) {
    static uint8_t before[SPEC_PACKED_MAX], after[SPEC_PACKED_MAX];
    struct compose_service again;
    struct json_writer w;
    struct arena arena;
    struct buf text;
    struct err err;
    arena_init(&arena, COMPOSE_BODY_ARENA);
    buf_init(&text, COMPOSE_BODY_MAX);
    json_writer_init(&w, &text);
    compose_print(&w, service);
    CHECK(json_writer_finish(&w) == 0 && compose_body_read(text.data, text.len, &arena, &again, &err) == 0);
    size_t len = conclave__services__spec__pack(service->spec, before);
    CHECK(len == conclave__services__spec__pack(again.spec, after) && !memcmp(before, after, len));
    CHECK(compose_diff(service, &again, false, &text) == 0);
    struct compose_service named = *service;
    struct stack plain;
    struct buf yaml;
    named.name = "web";
    buf_init(&yaml, COMPOSE_FILE_MAX);
    CHECK(compose_file_print(&named, NULL, &yaml) == 0);
    CHECK(plain_read(&(struct files){.document = {yaml.len, yaml.data}}, STACK_MODE_PLAIN, false, &plain) == 0);
    CHECK(len == conclave__services__spec__pack(plain.file.services->spec, after) && !memcmp(before, after, len));
    stack_done(&plain);
    buf_done(&yaml);
    (void)compose_diff(other, service, true, &text);
    (void)compose_diff(other, service, false, &text);
    buf_done(&text);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint8_t *mark = size ? memchr(data, 1, size) : NULL;
    size_t len = mark ? (size_t)(mark - data) : size;
    struct files files = {{len, (uint8_t *)data}, {mark ? size - len - 1 : 0, mark ? mark + 1 : NULL}, len % 2};
    struct stack plain;
    struct compose_service service;
    struct compose_file all;
    struct arena arena;
    struct err err;
    arena_init(&arena, COMPOSE_FILE_ARENA);
    if (compose_body_read(data, len, &arena, &service, &err) == 0) round_trip(&service, NULL);
    int rc = plain_read(&files, STACK_MODE_PLAIN, false, &plain);
    for (size_t i = 0; rc == 0 && i < plain.file.count; i++)
        round_trip(&plain.file.services[i], &plain.file.services[0]);
    stack_done(&plain);
    CHECK(plain_read(&files, STACK_MODE_PLAIN_TRIAL, false, &plain) == 0 || rc);
    stack_done(&plain);
    CHECK(plain_read(&files, STACK_MODE_PLAIN, true, &plain) == 0 || rc);
    stack_done(&plain);
    if (compose_bodies_read(data, len, &arena, &all, &err) == 0) round_trip(all.services, NULL);
    arena_done(&arena);
    return 0;
}
