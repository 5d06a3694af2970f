/* SPDX-License-Identifier: Apache-2.0
 * conclave batch update. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/number.h"
#include "cli/batch/commands.h"
#include "cli/batch/show.h"
#include "scheduler/state/batches/terms.h"
#include "services/body/duration.h"

#define NOT_GIVEN UINT64_MAX

typedef Conclave__BatchApi__Update BatchUpdate;

static int one_update(struct batch_client *c, const Batch *batch, const void *ctx) {
    BatchUpdate body = *(const BatchUpdate *)ctx;
    BatchChanged *answer = NULL;
    int rc = batch_call(c, API_BODY(update_batch, &body, &answer, .number = batch->number));
    if (rc) return rc;
    if (c->o.output != OUTPUT_TABLE) {
        print_row(&answer->base);
        return 0;
    }
    if (!answer->changed && !c->unsure)
        fprintf(stderr, "conclave: note: batch %" PRIu64 " already has these limits\n", batch->number);
    if (answer->batch) batch_summary_print(answer->batch);
    return 0;
}

/* A number alone is refused, as in conclave batch run. So is a duration of zero, which the API reads as no limit. */
static int time_read(const char *text, uint64_t *ret_ms, struct err *err) {
    if (!strcmp(text, "none")) return 0;
    if ((duration_parse(text, ret_ms) || compose_time_read(text, ret_ms)) && *ret_ms > 0) return 0;
    return err_set(err, ERR_INVALID, "--time: invalid duration '%s'; use a value such as 90s, 1h30m or 2d, or none",
                   text);
}

CLI_COMMAND("batch", "update", batch_update_main, "BATCH [BATCH...]",
            .help = "change a batch's time limit or concurrency limit",
            .about = A_BATCH
            "\nA new time limit also applies to running tasks. Only an operator can raise or remove it.",
            .like = "batch-extend batch-throttle");
int batch_update_main(int argc, char **argv) {
    struct batch_client c = {0};
    BatchUpdate body = CONCLAVE__BATCH_API__UPDATE__INIT;
    const char *time = NULL;
    uint64_t max_running = NOT_GIVEN;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        {"time,t", FLAG_STRING, &time, 1, 40, false, "DURATION",
         "time limit per attempt, counted from its start, or none"},
        {"max-running", FLAG_U64, &max_running, 0, BATCH_TASKS_MAX, false, "N",
         "maximum number of concurrent tasks; 0 means no limit, and running tasks are not stopped"},
        {0}};
    int rest, code;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (time == getenv("CONCLAVE_TIME")) time = NULL; /* That variable is meant for submissions. */
    body.has_time_limit_ms = time != NULL;
    body.has_max_running = max_running != NOT_GIVEN;
    if (body.has_max_running) body.max_running = (uint32_t)max_running;
    if (time && time_read(time, &body.time_limit_ms, &c.err)) return usage_error(&c.err);
    if (!time && !body.has_max_running) {
        (void)err_set(&c.err, ERR_INVALID, "specify --time, --max-running or both");
        return usage_error(&c.err);
    }
    return batches_each(&c, argv + rest, argc - rest, one_update, &body);
}
