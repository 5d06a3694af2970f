/* SPDX-License-Identifier: Apache-2.0
 * The steps of a roll. A reboot drops the agent's link, and ends every task that the roll has left running. */
#include <stdio.h>
#include <string.h>

#include "agent.h"
#include "base/check.h"
#include "conclave/host_step.pb-c.h"
#include "wire/protobuf.h"

struct reboot_counts reboot_counts;

static void reboot(struct agent *a) {
    reboot_counts.reboots++;
    for (struct queue *q = a->tasks.next, *next; q != &a->tasks; q = next) {
        struct task *t = QUEUE_ENTRY(q, struct task, on_agent);
        next = q->next;
        if (t->state != TASK_RUNNING) continue;
        reboot_counts.tasks++;
        task_end(t, TASK_FAILED);
    }
    master_link_drop(a->masters, "its host reboots");
}

void step_order(struct agent *a, const uint8_t *payload, size_t len) {
    Conclave__HostStep__Status status = CONCLAVE__HOST_STEP__STATUS__INIT;
    struct arena arena;
    arena_init(&arena, 1u << 20);
    const Conclave__HostStep__AgentOrder *frame =
        protobuf_load(&conclave__host_step__agent_order__descriptor, payload, len, &arena);
    CHECK(frame);
    const Conclave__HostStep__Order *order = frame->order;
    const bool is_new = strcmp(a->step, order->id) != 0, starts = is_new && !order->report_only;
    if (starts) (void)snprintf(a->step, sizeof a->step, "%s", order->id);
    status.id = order->id;
    status.state =
        is_new && !starts ? CONCLAVE__HOST_STEP__STATUS__STATE__IDLE : CONCLAVE__HOST_STEP__STATUS__STATE__SUCCEEDED;
    if (starts && order->work == CONCLAVE__HOST_STEP__ORDER__WORK__REBOOT)
        reboot(a);
    else
        (void)master_link_send(a->masters, LINK_CONTROL, FRAME(HOST_STATUS), &status.base);
    arena_done(&arena);
}
