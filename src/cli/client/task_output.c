/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/task_output.h"

struct reading {
    struct task_output *output;
    uint64_t asked; /* the offset of the request */
    bool enough;
};

static void deleted_skip(struct task_output *o, const struct answer *head) {
    if (head->gone <= o->offset) return;
    o->on_deleted(o->ctx, head->gone - o->offset);
    o->offset = head->gone;
}

/* A request that goes on to the next master gets again what the last one has sent. */
static bool on_piece(void *ctx, const struct answer *head, uint64_t at, const uint8_t *data, size_t len) {
    struct reading *r = ctx;
    struct task_output *o = r->output;
    if (r->enough) return false;
    deleted_skip(o, head);
    uint64_t begin = (head->gone > r->asked ? head->gone : r->asked) + at, end = begin + len;
    if (o->until && end > o->until) end = o->until, r->enough = true;
    if (end > o->offset) {
        r->enough |= !o->take(o->ctx, data + (o->offset - begin), (size_t)(end - o->offset));
        o->offset = end;
    }
    return !r->enough;
}

int task_output_read(struct task_output *o) {
    for (;;) {
        struct reading r = {.output = o, .asked = o->offset};
        struct answer answer;
        int rc = o->ask(o->ctx, r.asked, &(struct body_sink){on_piece, &r}, &answer);
        bool emptied = rc == 0 && answer.size < r.asked;
        if (rc == 0 && !emptied) deleted_skip(o, &answer);
        if (rc == 0) answer_done(&answer);
        if (r.enough) return 0;
        if (emptied) {
            o->on_emptied(o->ctx);
            o->offset = o->until = 0;
        } else if (rc == 0 || o->offset == r.asked) {
            return rc;
        }
    }
}
