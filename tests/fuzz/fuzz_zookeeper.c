/* SPDX-License-Identifier: Apache-2.0
 * What a ZooKeeper client sends. The replies must be whole frames, and must not depend on how the bytes arrive. */
#include <stdlib.h>

#include "base/check.h"
#include "fuzz_text.h"
#include "net/zookeeper/zookeeper_conn.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void converse(struct zk_conn *c, const uint8_t *data, size_t len, size_t piece) {
    static const struct zk_tree tree = {"/a/mesos", {.zxid = 7, .name = "json.info_0000000007", .data = "{}"}};
    zk_conn_init(c, 1);
    for (size_t at = 0; at < len; at += piece)
        zk_conn_receive(c, &tree, data + at, len - at < piece ? len - at : piece);
    zk_conn_node_ends(c, &tree);
}

static void check_frames(const struct zk_conn *c) {
    size_t at = 0, frames = 0;
    for (; at + 4 <= c->out.len; frames++)
        at += 4 + __builtin_bswap32(load_u32(c->out.data + at));
    CHECK(at == c->out.len && frames >= c->requests);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct zk_conn whole, pieces;
    char *text = fuzz_text((const char *)data, len);
    CHECK(text && !(zk_directory_valid(text) && strstr(text, "//")));
    free(text);
    converse(&whole, data, len, len);
    converse(&pieces, data, len, 1 + len % 7);
    CHECK(whole.out.len == pieces.out.len && whole.ending == pieces.ending);
    CHECK(!whole.out.len || memcmp(whole.out.data, pieces.out.data, whole.out.len) == 0);
    if (whole.connected && !whole.out.failed) check_frames(&whole);
    zk_conn_done(&whole);
    zk_conn_done(&pieces);
    return 0;
}
