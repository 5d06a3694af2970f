/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/removal/membership.h"

#include <inttypes.h>

#include "scheduler/node/keyring.h"
#include "scheduler/node/members.h"

static int tolerance_of(int voters, int working) {
    return working - (voters / 2 + 1);
}

struct departure departure_predict(const struct leader *lead, uint64_t id) {
    struct replica_status status;
    struct member_view views[REPLICA_MEMBERS_MAX];
    struct departure d = {0};
    int others = 0, working = 0;
    replica_status(lead->replica, &status);
    for (unsigned i = 0, count = members_view(lead, &status, views); i < count; i++) {
        const bool works = status.health.masters[i].works;
        if (views[i].id == id) {
            d.is_member = true;
            d.is_voter = views[i].voter;
            d.works = works;
        } else if (views[i].voter) {
            others++;
            working += works;
        } else if (views[i].standby && works) {
            d.successor = views[i].id;
        }
    }
    if (!d.is_voter || others % 2) d.successor = 0;
    d.is_last_voter = d.is_voter && !others && !d.successor;
    d.tolerance_before = tolerance_of(others + d.is_voter, working + (d.is_voter && d.works));
    d.tolerance_after = tolerance_of(others + (d.successor != 0), working + (d.successor != 0));
    return d;
}

static void on_changed(void *ctx, int status, const char *why) {
    (void)status, (void)why; /* the replica logs them */
    members_change_end(ctx);
}

static int change_start(const struct master_parts *parts, const struct replica_change *change, struct err *err) {
    if (!members_change_begin(parts->members)) return err_set(err, ERR_BUSY, "a membership change is in progress");
    int rc = replica_change(parts->lead->replica, change, on_changed, parts->members, err);
    if (rc) members_change_end(parts->members);
    return rc;
}

int departure_advance(const struct master_parts *parts, uint64_t id, bool *is_noted, struct err *err) {
    struct leader *lead = parts->lead;
    const struct departure d = departure_predict(lead, id);
    const struct replica_change removal = {.type = REPLICA_REMOVE, .id = id};
    if (d.successor && d.works) {
        if (keyring_owes(lead->keyring, d.successor))
            return err_set(err, ERR_BUSY, "master %" PRIu64 " does not have the key of the secrets yet", d.successor);
        return change_start(parts, &(struct replica_change){.type = REPLICA_PROMOTE, .id = d.successor}, err);
    }
    /* The guard reports the leadership last, so it is not moved for a removal that would be rejected anyway. */
    int rc = replica_change_check(lead->replica, &removal, err);
    if (rc == ERR_FORBIDDEN && id == lead->leader_id)
        return change_start(parts, &(struct replica_change){.type = REPLICA_TRANSFER, .cause = ELECTION_OPERATOR}, err);
    if (rc) return rc;
    if (*is_noted || state_member(lead->state, id)) return change_start(parts, &removal, err);
    /* An initial master has no record, so the log must first note that its ID is used. members_tick drops records. */
    *is_noted = leader_propose(lead, NULL, COMMAND(member_remove, .id = id), NULL, NULL) == 0;
    return *is_noted ? 0 : err_set(err, ERR_BUSY, "the leader cannot commit changes; see conclave status");
}
