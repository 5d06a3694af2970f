/* SPDX-License-Identifier: Apache-2.0 */
#include "live_tasks.h"

#include "messages.h"

enum { STATE_STARTING = 0, STATE_RUNNING = 1, STATE_STAGING = 6, STATE_KILLING = 8, STATE_UNREACHABLE = 10 };

static bool is_alive(uint8_t state) {
    return state == STATE_STAGING || state == STATE_STARTING || state == STATE_RUNNING || state == STATE_KILLING ||
           state == STATE_UNREACHABLE;
}

bool live_tasks_update(struct live_tasks *tasks, struct span status) {
    uint8_t state = (uint8_t)pb_number(status, STATUS_STATE);
    struct span id = pb_get(status, STATUS_TASK), now = {&state, 1}, before = id_set_value(&tasks->asked, id);
    bool answers = pb_get(status, STATUS_UUID).len == 0, asked = before.len > 0;
    bool known = asked && answers && (*before.data == state || !is_alive(*before.data));
    id_set_remove(&tasks->asked, id);
    if (known) return false;
    if (asked && !answers) id_set_add(&tasks->asked, id, now);
    id_set_remove(&tasks->all, id);
    if (is_alive(state)) id_set_add(&tasks->all, id, now);
    return true;
}

struct question {
    struct id_set *asked;
    struct buf *body;
};

static void ask(void *ctx, struct span id, struct span state) {
    const struct question *q = ctx;
    id_set_add(q->asked, id, state);
    reconcile_put(q->body, id, (struct span){0});
}

void live_tasks_ask(struct live_tasks *tasks, struct buf *body) {
    id_set_clear(&tasks->asked);
    id_set_visit(&tasks->all, ask, &(struct question){&tasks->asked, body});
}

void live_tasks_pass_answers(struct live_tasks *tasks) {
    id_set_clear(&tasks->asked);
}

void live_tasks_clear(struct live_tasks *tasks) {
    id_set_clear(&tasks->all);
    id_set_clear(&tasks->asked);
}
