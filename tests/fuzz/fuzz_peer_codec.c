/* SPDX-License-Identifier: Apache-2.0
 * Bytes from another master, before they reach the core: whatever can be read must give the same bytes when written. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "consensus/peers/peer_codec.h"
#include "consensus/peers/peer_members.h"
#include "consensus/peers/peer_whereabouts.h"
#include "consensus/replica/repair_note.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A plan that is made from a peer's report moves toward its goal. */
static void repair_note_try(const uint8_t *data, size_t size) {
    static struct repair_report report;
    static const struct entry_runs own = {.items = {{1, 3, 1, 0}, {4, 4, 2, 1}}, .n = 2};
    const struct entry_runs *source = &report.runs;
    const enum repair_note_kind kind = repair_note_kind(data, size);
    struct raft_message message;
    struct entry_run wanted;
    struct chain_step step;
    struct buf again;
    buf_init(&again, REPAIR_NOTE_MAX);
    if (kind == REPAIR_NOTE_REPORT && repair_report_decode(data, size, &report)) {
        repair_report_encode(&report, &again);
        if (chain_plan(&(struct chain_log){&own, 2}, &source, 1, &step))
            CHECK(step.prev.index >= 2 && step.prev.index < step.last && step.last <= step.goal.index);
    }
    if (kind == REPAIR_NOTE_REQUEST && repair_request_decode(data, size, &wanted))
        repair_request_encode(&wanted, &again);
    if (kind == REPAIR_NOTE_ENTRIES && repair_entries_decode(data, size, &message)) {
        repair_entries_encode(&message.append_entries, &again);
        peer_message_free(&message);
    }
    CHECK(again.len == 0 || (again.len == size && memcmp(again.data, data, size) == 0));
    buf_done(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    repair_note_try(data, size);
    struct peer_hello hello;
    if (peer_hello_decode(data, size, &hello) == 0) {
        uint8_t again[PEER_HELLO_BYTES];
        peer_hello_encode(&hello, again);
        CHECK(memcmp(again, data, sizeof again) == 0); /* what a later program says behind it is not read */
    }
    struct peer_whereabouts told, retold;
    uint8_t whereabouts[PEER_WHEREABOUTS_MAX];
    peer_whereabouts_decode(data, size, &told);
    peer_whereabouts_decode(whereabouts, peer_whereabouts_encode(&told, whereabouts), &retold);
    CHECK(told.dialled == retold.dialled && strcmp(told.peer, retold.peer) == 0);
    struct peer_health health;
    uint64_t number;
    if (peer_ping_decode(data, size, &number, &health) == 0) {
        uint8_t again[PEER_PING_BYTES];
        peer_ping_encode(number, &health, again);
        CHECK(memcmp(again, data, size < PEER_PING_BYTES ? PEER_PING_MIN : PEER_PING_BYTES) == 0);
    }
    static struct peer_members members;
    if (peer_members_decode(data, size, &members) == 0) {
        struct buf again;
        buf_init(&again, PEER_MESSAGE_MAX);
        peer_members_encode(&members, &again);
        CHECK(again.len == size && memcmp(again.data, data, size) == 0);
        buf_done(&again);
    }
    if (peer_members_from_entry(data, size, 1, &members)) {
        CHECK(members.n >= 1 && members.n <= PEER_CONFIGURATION_MAX);
        for (unsigned i = 0; i < members.n; i++)
            CHECK(members.items[i].address[0] && peer_members_find(&members, members.items[i].id) == &members.items[i]);
    }
    struct raft_message message;
    if (peer_message_decode(data, size, &message) != 0) return 0;
    struct buf again;
    buf_init(&again, PEER_MESSAGE_MAX);
    CHECK(peer_message_encode(&message, &again) == 0);
    CHECK(again.len == size && memcmp(again.data, data, size) == 0);
    buf_done(&again);
    peer_message_free(&message);
    return 0;
}
