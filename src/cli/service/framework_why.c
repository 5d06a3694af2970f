/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/framework_why.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "conclave/roles.pb-c.h"

static void leaf_say(struct service_client *c, const Conclave__Roles__Leaf *leaf) {
    service_say(c, "%s (%s) in role %s: %s, with a share of %.1f%%", leaf->name, leaf->framework, leaf->role,
                leaf->state, leaf->share * 100);
    if (leaf->reason) service_say(c, "%s", leaf->reason);
    if (leaf->has_offered_ago_ms)
        service_say(c, "Its last offer was made %" PRIu64 " s ago.", leaf->offered_ago_ms / 1000);
    (void)putchar('\n');
}

bool framework_why(struct service_client *c, const char *text) {
    ProtobufCMessage *message = NULL;
    struct err err = {0};
    struct buf path;
    if (strlen(text) > 255) return false;
    buf_init(&path, 4096);
    (void)buf_append_str(&path, "/conclave/v1/frameworks/why?framework=");
    url_component(text, &path);
    CHECK(buf_append_byte(&path, '\0') == 0);
    int rc =
        client_ask_leader(&c->o, (const char *)path.data, &conclave__roles__why__descriptor, &c->arena, &message, &err);
    buf_done(&path);
    const Conclave__Roles__Why *why = (const Conclave__Roles__Why *)message;
    if (rc || why->n_leaves == 0) return false;
    if (c->o.output != OUTPUT_TABLE) {
        print_row(message);
        return true;
    }
    for (size_t i = 0; i < why->n_leaves; i++)
        leaf_say(c, why->leaves[i]);
    service_say(c, "Of %" PRIu32 " agents that take tasks, %" PRIu32 " have enough free for an offer.", why->agents,
                why->free);
    return true;
}
