/* SPDX-License-Identifier: Apache-2.0
 * Lists and starts backups, and reports their status. */
#include "scheduler/api/answer.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/state/backups/backups.h"

void serve_list_backups(struct call *call) {
    call_answer_kind(call, QUESTION_BACKUPS);
}

void serve_get_backup_status(struct call *call) {
    call_answer_kind(call, QUESTION_BACKUP_STATUS);
}

void serve_run_backup(struct call *call) {
    const char *suspension = backups_suspension(call->lead->state);
    if (suspension) /* apply checks this too, but shortens the text. */
        call_reply_text(call, 409, suspension);
    else
        call_propose(call, COMMAND(backup_run, ), NULL);
}
