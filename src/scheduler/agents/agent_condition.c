/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/agent_condition.h"

#include <string.h>

#include "base/alarm_table/table.h"
#include "base/hash.h"
#include "conclave/link.pb-c.h"
#include "wire/arena.h"
#include "wire/protobuf.h"

#define ARENA_BYTES_MAX (1u << 20)

void printable_copy(char *ret, size_t size, const char *text) {
    size_t n = 0;
    for (; n + 1 < size && text[n]; n++)
        ret[n] = text[n] >= ' ' && text[n] <= '~' ? text[n] : '?';
    ret[n] = '\0';
}

static bool code_valid(const char *code) {
    size_t len = strlen(code);
    return len > 0 && len <= CONDITION_CODE_MAX && strspn(code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") == len;
}

static void floating_ips_take(const Conclave__Link__Condition *in, struct agent_condition *ret) {
    for (size_t i = 0; i < in->n_floating_ips && i < CONDITION_IPS_MAX; i++) {
        const Conclave__Link__FloatingIp *ip = in->floating_ips[i];
        ret->floating_ip_count++;
        ret->floating_ips[i].address = ip->address;
        ret->floating_ips[i].held = ip->held;
        if (!ip->problem || *ret->floating_ip_problem) continue;
        ret->floating_ips[i].has_problem = true;
        printable_copy(ret->floating_ip_problem, sizeof ret->floating_ip_problem, ip->problem);
    }
}

static int take(const Conclave__Link__Condition *in, struct agent_condition *ret, struct err *err) {
    if (in->n_alarms > CONDITION_ALARMS_MAX)
        return err_set(err, ERR_LIMIT, "too many alarms in the agent's status report: %zu", in->n_alarms);
    for (size_t i = 0; i < in->n_alarms; i++)
        if (!code_valid(in->alarms[i]->code))
            return err_set(err, ERR_INVALID, "invalid alarm code in the agent's status report");
    *ret = (struct agent_condition){.offers_nothing = in->offers_nothing,
                                    .shuts_down = in->shuts_down,
                                    .reboots = in->reboots,
                                    .tasks_max = in->tasks_max,
                                    .blocked_ms = in->blocked_ms,
                                    .disk_relief_bytes = in->disk_relief_bytes,
                                    .n = in->n_alarms};
    floating_ips_take(in, ret);
    for (size_t i = 0; i < in->n_alarms; i++) {
        ret->disk_stalled |= !strcmp(in->alarms[i]->code, ALARM_AGENT_DISK_STALLED);
        printable_copy(ret->alarms[i].code, sizeof ret->alarms[i].code, in->alarms[i]->code);
        printable_copy(ret->alarms[i].text, sizeof ret->alarms[i].text, in->alarms[i]->text);
        printable_copy(ret->alarms[i].next, sizeof ret->alarms[i].next,
                       in->alarms[i]->long_next ? in->alarms[i]->long_next : in->alarms[i]->next);
    }
    for (size_t i = 0; i < in->n_relieving_copies && i < CONDITION_COPIES_MAX; i++)
        ret->relieving[ret->relieving_count++] = hash64_of(in->relieving_copies[i], strlen(in->relieving_copies[i]));
    return 0;
}

bool agent_condition_relieved_by(const struct agent_condition *c, const char *task_id) {
    for (size_t i = 0; c->offers_nothing && i < c->relieving_count; i++)
        if (c->relieving[i] == hash64_of(task_id, strlen(task_id))) return true;
    return false;
}

int agent_condition_decode(const uint8_t *payload, size_t len, struct agent_condition *ret, struct err *err) {
    struct arena arena;
    ProtobufCMessage *message;
    arena_init(&arena, ARENA_BYTES_MAX);
    int rc = protobuf_parse(&conclave__link__condition__descriptor, payload, len, 0, &arena, &message, err);
    if (rc == 0) rc = take((const Conclave__Link__Condition *)message, ret, err);
    arena_done(&arena);
    return rc;
}
