/* SPDX-License-Identifier: Apache-2.0
 * Compose files, bodies and env files: each service that is read prints as JSON and as YAML, and reads back as the same
 * bytes.
 * What follows the first byte 0x01 is the content of every env_file. */
#include "base/check.h"
#include "services/body/compose.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *variable(void *arg, const char *name) {
    (void)arg;
    return *name == 'U' ? NULL : *name == 'E' ? "" : *name == 'B' ? "\xff" : "3";
}

static void mistake(void *arg, const char *text) {
    (void)arg;
    CHECK(*text);
}

static int file(void *arg, const char *path, struct buf *ret, struct err *err) {
    const ProtobufCBinaryData *content = arg;
    return content->len && buf_append(ret, content->data, content->len) == 0 ? 0 : err_set(err, ERR_IO, "%s", path);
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
    struct compose_file all;
    struct buf yaml;
    named.name = "web";
    buf_init(&yaml, COMPOSE_FILE_MAX);
    CHECK(compose_file_print(&named, NULL, &yaml) == 0);
    CHECK(compose_file_read(yaml.data, yaml.len, &(struct compose_host){.variable = variable}, &arena, &all, &err) ==
          0);
    CHECK(len == conclave__services__spec__pack(all.services->spec, after) && !memcmp(before, after, len));
    buf_done(&yaml);
    (void)compose_diff(other, service, true, &text);
    (void)compose_diff(other, service, false, &text);
    buf_done(&text);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint8_t *mark = size ? memchr(data, 1, size) : NULL;
    size_t len = mark ? (size_t)(mark - data) : size;
    ProtobufCBinaryData content = {mark ? size - len - 1 : 0, mark ? mark + 1 : NULL};
    const struct compose_host host = {&content, variable, file, len % 2 ? mistake : NULL};
    struct compose_service service;
    struct compose_file all;
    struct arena arena;
    struct err err;
    arena_init(&arena, COMPOSE_FILE_ARENA);
    if (compose_body_read(data, len, &arena, &service, &err) == 0) round_trip(&service, NULL);
    if (compose_file_read(data, len, &host, &arena, &all, &err) == 0)
        for (size_t i = 0; i < all.count; i++)
            round_trip(&all.services[i], &all.services[0]);
    if (compose_bodies_read(data, len, &arena, &all, &err) == 0) round_trip(all.services, NULL);
    arena_done(&arena);
    return 0;
}
