/* SPDX-License-Identifier: Apache-2.0
 * The notes with which masters announce a leadership transfer, report a repair, and describe a gap in leadership. */
#include <string.h>

#include "base/check.h"
#include "consensus/replica/handover.h"
#include "scheduler/node/election_text.h"
#include "scheduler/node/repair_reports.h"
#include "scheduler/notify/quorum_loss.h"
#include "wire/utf8.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void gap_view_check(const uint8_t *data, size_t size) {
    static struct state *empty;
    const uint64_t now_ms = 30000, loss_ms = 60000;
    uint8_t note[GAP_NOTE_BYTES];
    struct gap_view view, again;
    struct absent_master absent;
    if (!gap_view_decode(data, size, now_ms, &view)) return;
    CHECK(gap_view_decode(note, gap_view_encode(&view, now_ms, note), now_ms, &again) && again.count == view.count);
    if (!empty) empty = state_new();
    struct quorum_loss *loss = quorum_loss_new(empty, loss_ms, now_ms);
    quorum_loss_view_add(loss, 1, &view);
    while (quorum_loss_next_master(loss, now_ms, &absent))
        CHECK(absent.ended_ago_ms < absent.begun_ago_ms && absent.begun_ago_ms <= loss_ms &&
              absent.fault < MASTER_FAULTS);
    quorum_loss_free(loss);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct handover handover = {0};
    char buffer[ELECTION_TEXT_BYTES];
    gap_view_check(data, size);
    bool is_repair = repair_report_receive(&(struct leader){0}, 1, data, size);
    if (!handover_receive(&handover, data, size)) return 0;
    const char *text = election_reason_text(&handover.reason, buffer);
    CHECK(!is_repair && handover.reason.cause >= ELECTION_TRANSFER);
    CHECK(utf8_text_valid((const uint8_t *)text, strlen(text)));
    return 0;
}
