/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/framework_why.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/client/api.h"

#define RUN_PREFIX "run-"
#define RUN_DIGITS 8

const char *framework_state_words(const char *state) {
    static const char *const words[][2] = {{"hungry", "wants offers"},      {"sated", "declines offers"},
                                           {"silent", "answers no offers"}, {"suppressed", "wants no offers"},
                                           {"behind", "reads no events"},   {"services", "runs the services"},
                                           {"batches", "runs the batches"}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (!strcmp(state, words[i][0])) return words[i][1];
    return state;
}

/* Whether conclave run has chosen the name. Its user has written no framework, so calls of Mesos mean nothing to it. */
static bool is_run(const Conclave__Roles__Leaf *leaf) {
    if (strncmp(leaf->name, RUN_PREFIX, strlen(RUN_PREFIX)) != 0) return false;
    const char *digits = leaf->name + strlen(RUN_PREFIX);
    return strspn(digits, "0123456789abcdef") == RUN_DIGITS && !digits[RUN_DIGITS];
}

static void run_say(struct service_client *c, const Conclave__Roles__Leaf *leaf) {
    bool gone = !strcmp(leaf->state, "disconnected"), launched = *leaf->used || !strcmp(leaf->state, "suppressed");
    service_say(c, "%s is a conclave run command in role %s and %s.", leaf->name, leaf->role,
                gone       ? "is disconnected from the leader"
                : launched ? "has been assigned a machine"
                           : "is waiting for a machine");
    if (launched)
        service_say(c, "Run conclave task logs %s to view its output.", leaf->name);
    else if (leaf->least && leaf->reason)
        service_say(c, "%s", leaf->reason);
    else if (!gone)
        service_say(
            c, "The command must run on a specific machine because of --host or a volume. The output of conclave run "
               "shows which machine and which resources are missing; check free capacity with conclave agent ls.");
    service_say(c, "To stop the command, press Ctrl-C in its terminal or run conclave framework teardown %s",
                leaf->framework);
}

static void leaf_say(struct service_client *c, const Conclave__Roles__Leaf *leaf) {
    service_say(c, "%s (%s) in role %s: %s, with a share of %.1f%%", leaf->name, leaf->framework, leaf->role,
                framework_state_words(leaf->state), leaf->share * 100);
    if (leaf->reason) service_say(c, "%s", leaf->reason);
    if (leaf->has_offered_ago_ms)
        service_say(c, "The last offer was sent %" PRIu64 " s ago.", leaf->offered_ago_ms / 1000);
    (void)putchar('\n');
}

bool framework_why(struct service_client *c, const char *text) {
    const Conclave__Roles__Why *why = NULL;
    struct err err = {0};
    if (!*text || strlen(text) > 255) return false;
    int rc = api_read_leader(&c->o, API(explain_framework, &why, .framework = text), &c->arena, &err);
    if (rc || why->n_leaves == 0) return false;
    if (c->o.output != OUTPUT_TABLE) {
        print_row(&why->base);
        return true;
    }
    if (why->n_leaves == 1 && is_run(why->leaves[0])) {
        run_say(c, why->leaves[0]);
        return true;
    }
    for (size_t i = 0; i < why->n_leaves; i++)
        leaf_say(c, why->leaves[i]);
    service_say(c, "Of %" PRIu32 " schedulable agents, %" PRIu32 " have enough free resources for an offer.",
                why->agents, why->free);
    return true;
}
