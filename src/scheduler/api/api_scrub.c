/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/scrub: starts a scrub pass on the master that receives the request, and reports its results. */
#include "conclave/tools.pb-c.h"
#include "scheduler/api/handlers.h"
#include "scheduler/node/scrub.h"

void serve_get_scrub(struct call *call) {
    Conclave__Tools__ScrubStatus out = CONCLAVE__TOOLS__SCRUB_STATUS__INIT;
    struct scrub_status status;
    char *problems[3];
    scrub_status(call->parts->scrub, &status);
    out.node = call->lead->config->replica.node_id;
    out.started_ms = call->parts->started_wall_ms;
    out.pending = status.pending;
    out.passes = status.passes;
    out.read_bytes = status.read_bytes;
    out.repairs = status.repairs;
    out.recent_repairs = status.recent;
    out.n_recent_repairs = status.recent_count;
    out.problems = problems;
    if (status.log.problem[0]) problems[out.n_problems++] = status.log.problem;
    if (status.key_problem) problems[out.n_problems++] = status.key_problem;
    if (status.tls_problem) problems[out.n_problems++] = status.tls_problem;
    reply_message(call->x, &out.base);
}

void serve_start_scrub(struct call *call) {
    scrub_request(call->parts->scrub);
    serve_get_scrub(call);
}
