/* SPDX-License-Identifier: Apache-2.0
 * wire/order.h writes what protobuf-c writes. The messages are drawn from the schema, so a forgotten field shows. */
#include "../lib/cmocka_all.h"

#include <string.h>

#include "base/rng.h"
#include "wire/order.h"
#include "wire/protobuf.h"

static struct rng rng;
static struct arena arena;

static void *message_draw(const ProtobufCMessageDescriptor *type);

static void value_draw(const ProtobufCFieldDescriptor *f, void *slot) {
    size_t len = strcmp(f->name, "cluster_id") ? rng_below(&rng, 300) : 16;
    char *text = memset(arena_alloc(&arena, len + 1), 'a' + (int)rng_below(&rng, 26), len);
    uint64_t number = UINT64_MAX >> rng_below(&rng, 64);
    text[len] = '\0';
    if (f->type == PROTOBUF_C_TYPE_MESSAGE)
        *(void **)slot = message_draw(f->descriptor);
    else if (f->type == PROTOBUF_C_TYPE_STRING)
        *(char **)slot = text;
    else if (f->type == PROTOBUF_C_TYPE_BYTES)
        *(ProtobufCBinaryData *)slot = (ProtobufCBinaryData){len, (uint8_t *)text};
    else if (f->type == PROTOBUF_C_TYPE_UINT64)
        *(uint64_t *)slot = number;
    else
        *(uint32_t *)slot = (uint32_t)(f->type == PROTOBUF_C_TYPE_BOOL ? rng_below(&rng, 2) : number);
}

/* A list gets one element. */
static void *message_draw(const ProtobufCMessageDescriptor *type) {
    uint8_t *message = arena_alloc(&arena, type->sizeof_message);
    protobuf_c_message_init(type, message);
    for (const ProtobufCFieldDescriptor *f = type->fields; f < type->fields + type->n_fields; f++) {
        void *slot = message + f->offset, *quantifier = message + f->quantifier_offset;
        if (f->label != PROTOBUF_C_LABEL_REQUIRED && strcmp(f->name, "tasks") != 0 && rng_below(&rng, 2)) continue;
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            void **list = slot;
            *(size_t *)quantifier = 1;
            slot = *list = arena_alloc(&arena, sizeof(ProtobufCBinaryData));
        } else if (f->quantifier_offset) {
            *(protobuf_c_boolean *)quantifier = true;
        }
        value_draw(f, slot);
    }
    return message;
}

static void orders_have_the_bytes_of_protobuf_c(void **unused) {
    struct resources sets[2] = {0};
    struct buf ours, theirs;
    (void)unused;
    rng_seed(&rng, 1);
    assert_int_equal(resources_parse_text("cpus:1.5;racks:{a,b};ports:[1-2,31000-31000]", &sets[1], NULL), 0);
    for (unsigned round = 0; round < 2000; round++) {
        arena_init(&arena, 1u << 20);
        buf_init(&ours, 1u << 20);
        buf_init(&theirs, 1u << 20);
        const Conclave__Link__Ack *ack = message_draw(&conclave__link__ack__descriptor);
        Conclave__Link__Launch *launch = message_draw(&conclave__link__launch__descriptor);
        launch->resources = launch->tasks[0]->resources = resources_to_log(&sets[round % 2], &arena.allocator);
        assert_false(order_launch_encode(launch, &sets[round % 2], &ours) || order_ack_encode(ack, &ours));
        assert_false(protobuf_print(&launch->base, &theirs) || protobuf_print(&ack->base, &theirs));
        assert_int_equal(ours.len, theirs.len);
        assert_memory_equal(ours.data, theirs.data, ours.len);
        buf_done(&ours);
        buf_done(&theirs);
        arena_done(&arena);
    }
    resources_done(&sets[1]);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(orders_have_the_bytes_of_protobuf_c)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
