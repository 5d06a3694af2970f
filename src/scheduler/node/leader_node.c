/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/leader_node.h"

#include <stdio.h>

#include "scheduler/node/master_info.h"
#include "wire/json.h"

static int info_print(const struct leader *lead, struct buf *ret) {
    struct arena arena;
    arena_init(&arena, 1u << 20);
    Mesos__V1__MasterInfo *info = event_master_info(lead, &arena);
    if (info) info->address->ip = info->hostname; /* clients connect to address.ip, so a name must stand there too */
    int rc = info ? json_print(&info->base, 0, ret) : ERR_NOMEM;
    arena_done(&arena);
    return rc;
}

bool leader_node_update(const struct leader *lead, struct zk_node *node) {
    const struct leader_record *record = state_leader(lead->state);
    if (!leader_known(lead, NULL, NULL)) return false;
    if (node->zxid == record->index) return true;
    struct buf json;
    buf_init(&json, sizeof node->data - 1);
    bool printed = info_print(lead, &json) == 0;
    if (printed) {
        *node = (struct zk_node){.zxid = record->index, .wall_ms = record->wall_ms};
        (void)snprintf(node->name, sizeof node->name, "json.info_%010d", (int)(record->index & INT32_MAX));
        memcpy(node->data, json.data, json.len);
    }
    buf_done(&json);
    return printed;
}
