/* SPDX-License-Identifier: Apache-2.0
 * The frames PROXY_FILE_HELD and PROXY_FILE_PIECE, with which an agent gets the proxy's file from the leader. */
#include "../lib/cmocka_all.h"

#include "agent/network/proxy_writer.h"
#include "conclave/link.pb-c.h"
#include "scheduler/agents/proxy_frames.h"

static struct proxy_writer writer;
static struct link_proxy_file at_leader;

static int held_deliver(void *ctx, uint16_t frame_type, const ProtobufCMessage *held) {
    uint8_t payload[64];
    struct arena arena;
    (void)ctx;
    assert_int_equal(frame_type, CONCLAVE__LINK__FRAME_TYPE__PROXY_FILE_HELD);
    arena_init(&arena, 1 << 20);
    link_proxy_file_take(&at_leader, payload, protobuf_c_message_pack(held, payload), &arena);
    arena_done(&arena);
    return 0;
}

static int opened(void **unused) {
    static const struct fabric_options options = {.send = held_deliver};
    (void)unused;
    at_leader = (struct link_proxy_file){0};
    proxy_writer_init(&writer, &options);
    writer.active = true; /* as while the machine runs a copy of the proxy */
    return 0;
}

static int closed(void **unused) {
    (void)unused;
    proxy_writer_done(&writer);
    return 0;
}

static int piece_deliver(uint32_t part, uint64_t size, uint64_t offset, const char *text) {
    Conclave__Networks__ProxyFilePiece piece = CONCLAVE__NETWORKS__PROXY_FILE_PIECE__INIT;
    uint8_t payload[128];
    struct err err;
    piece.part = part;
    piece.size = size;
    piece.offset = offset;
    piece.data = (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
    return proxy_writer_take(&writer, payload, protobuf_c_message_pack(&piece.base, payload), &err);
}

/* Checks what the agent reports to a new leader. NULL: it does not have the part. */
static void assert_held(enum proxy_file_part part, const char *text) {
    const struct buf wanted = {.data = (uint8_t *)text, .len = text ? strlen(text) : 0};
    proxy_writer_welcome(&writer);
    assert_true(at_leader.wanted);
    assert_int_equal(at_leader.parts[part].digest, text ? proxy_file_digest(&wanted) : 0);
}

static void a_part_is_replaced_only_when_it_is_complete(void **unused) {
    (void)unused;
    assert_int_equal(piece_deliver(PROXY_FILE_ROUTES, 3, 0, "old"), 0);
    assert_int_equal(piece_deliver(PROXY_FILE_ROUTES, 6, 0, "new"), 0);
    assert_int_equal(piece_deliver(PROXY_FILE_CERTIFICATES, 4, 0, "ke"), 0);
    assert_held(PROXY_FILE_ROUTES, "old");
    assert_int_equal(piece_deliver(PROXY_FILE_ROUTES, 6, 3, "est"), 0);
    assert_held(PROXY_FILE_ROUTES, "newest");
    assert_held(PROXY_FILE_CERTIFICATES, NULL);
}

static void offset_zero_begins_again_and_a_gap_is_ignored(void **unused) {
    (void)unused;
    assert_int_equal(piece_deliver(PROXY_FILE_ROUTES, 4, 2, "xx"), 0);
    assert_int_equal(piece_deliver(PROXY_FILE_ROUTES, 4, 2, "yy"), 0);
    assert_held(PROXY_FILE_ROUTES, NULL);
    assert_int_equal(piece_deliver(PROXY_FILE_ROUTES, 4, 0, "zz"), 0);
    assert_int_equal(piece_deliver(PROXY_FILE_ROUTES, 4, 0, "ab"), 0);
    assert_int_equal(piece_deliver(PROXY_FILE_ROUTES, 4, 2, "cd"), 0);
    assert_held(PROXY_FILE_ROUTES, "abcd");
}

static void an_agent_without_the_proxy_neither_asks_for_keys_nor_keeps_them(void **unused) {
    (void)unused;
    writer.active = false;
    proxy_writer_welcome(&writer);
    assert_false(at_leader.wanted);
    assert_int_equal(piece_deliver(PROXY_FILE_CERTIFICATES, 3, 0, "key"), 0);
    writer.active = true;
    assert_held(PROXY_FILE_CERTIFICATES, NULL);
}

static void an_unknown_part_is_ignored_and_an_invalid_piece_is_an_error(void **unused) {
    struct err err;
    (void)unused;
    assert_int_equal(piece_deliver(PROXY_FILE_PARTS, 1, 0, "a"), 0);
    assert_int_equal(piece_deliver(PROXY_FILE_ROUTES, PROXY_FILE_BYTES_MAX + 1ull, 0, "a"), ERR_PARSE);
    assert_int_equal(proxy_writer_take(&writer, (const uint8_t *)"\xff", 1, &err), ERR_PARSE);
    assert_held(PROXY_FILE_ROUTES, NULL);
}

static void a_report_without_all_digests_ends_the_delivery(void **unused) {
    Conclave__Networks__ProxyFileHeld held = CONCLAVE__NETWORKS__PROXY_FILE_HELD__INIT;
    uint64_t digest = 1;
    (void)unused;
    for (held.digests = &digest; held.n_digests < PROXY_FILE_PARTS; held.n_digests++) {
        assert_held(PROXY_FILE_ROUTES, NULL);
        (void)held_deliver(NULL, CONCLAVE__LINK__FRAME_TYPE__PROXY_FILE_HELD, &held.base);
        assert_false(at_leader.wanted);
    }
}

#define ENTRY(name)   PROXY_CERTIFICATE_BEGIN "\"" name "\\nPEM\",\"keyFile\":\"KEY\"}"
#define FILE_OF(list) "{\"http\":{}" PROXY_CERTIFICATES_BEGIN list PROXY_CERTIFICATES_END PROXY_DOCUMENT_END
#define EMPTY_FILE    "{\"http\":{}" PROXY_DOCUMENT_END

static void certificates_send(const char *text) {
    Conclave__Networks__ProxyFilePiece piece = CONCLAVE__NETWORKS__PROXY_FILE_PIECE__INIT;
    uint8_t payload[400];
    struct err err;
    piece.part = PROXY_FILE_CERTIFICATES;
    piece.size = strlen(text);
    piece.data = (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
    assert_int_equal(proxy_writer_take(&writer, payload, protobuf_c_message_pack(&piece.base, payload), &err), 0);
}

static void certificates_expect(const char *text) {
    assert_int_equal(writer.parts[PROXY_FILE_CERTIFICATES].len, strlen(text));
    assert_memory_equal(writer.parts[PROXY_FILE_CERTIFICATES].data, text, strlen(text));
}

static void an_agent_keeps_exactly_the_certificates_that_the_leader_names(void **unused) {
    (void)unused;
    certificates_send(EMPTY_FILE "\001a.test");
    certificates_expect(EMPTY_FILE);
    certificates_send(FILE_OF(ENTRY("a.test") "," ENTRY("a.test.b") "," ENTRY("*.test")));
    certificates_send(EMPTY_FILE "\001*.test\001unknown\001a.test");
    certificates_expect(FILE_OF(ENTRY("a.test") "," ENTRY("*.test")));
    certificates_send(FILE_OF(ENTRY("new")) "\001*.test");
    certificates_expect(FILE_OF(ENTRY("new") "," ENTRY("*.test")));
    certificates_send(EMPTY_FILE);
    certificates_expect(EMPTY_FILE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, opened, closed)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_part_is_replaced_only_when_it_is_complete),
        TEST(offset_zero_begins_again_and_a_gap_is_ignored),
        TEST(an_agent_without_the_proxy_neither_asks_for_keys_nor_keeps_them),
        TEST(an_unknown_part_is_ignored_and_an_invalid_piece_is_an_error),
        TEST(an_agent_keeps_exactly_the_certificates_that_the_leader_names),
        TEST(a_report_without_all_digests_ends_the_delivery),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
