/* SPDX-License-Identifier: Apache-2.0
 * The notes with which masters announce a leadership transfer and report a repair. */
#include <string.h>

#include "base/check.h"
#include "consensus/replica/handover.h"
#include "scheduler/node/election_text.h"
#include "scheduler/node/repair_reports.h"
#include "wire/utf8.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct handover handover = {0};
    char buffer[ELECTION_TEXT_BYTES];
    bool is_repair = repair_report_receive(&(struct leader){0}, 1, data, size);
    if (!handover_receive(&handover, data, size)) return 0;
    const char *text = election_reason_text(&handover.reason, buffer);
    CHECK(!is_repair && handover.reason.cause >= ELECTION_TRANSFER);
    CHECK(utf8_text_valid((const uint8_t *)text, strlen(text)));
    return 0;
}
