/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/election_text.h"

#include <stdio.h>

#define TRANSFERRED "leadership was transferred"

static const struct {
    const char *name, *text;
} causes[ELECTION_CAUSES] = {
    [ELECTION_START] = {"restart", "it has known no leader since its start"},
    [ELECTION_SILENCE] = {"silence", "the previous leader stopped responding"},
    [ELECTION_CONNECTION_LOST] = {"connection-lost", "the previous leader's process exited"},
    [ELECTION_QUORUM_LOST] = {"quorum-lost", "it was re-elected after losing its quorum"},
    [ELECTION_TRANSFER] = {"transfer", TRANSFERRED},
    [ELECTION_OPERATOR] = {"operator", TRANSFERRED " by an operator"},
    [ELECTION_SHUTDOWN] = {"shutdown", TRANSFERRED " because the previous leader was shutting down"},
    [ELECTION_DISK_HUNG] = {"hung-disk", TRANSFERRED " because the previous leader's disk hung"},
    [ELECTION_DISK_SLOW] = {"slow-disk", TRANSFERRED " because the previous leader's disk was slow"},
    [ELECTION_DISK_FULL] = {"full-disk", TRANSFERRED " because the previous leader was low on disk space"},
    [ELECTION_AGENTS_UNREACHABLE] = {"agents-unreachable",
                                     TRANSFERRED " because most agents could not reach the previous leader"},
    [ELECTION_VOTER_PLACEMENT] = {"voter-placement", TRANSFERRED " so that the previous leader could give up its vote"},
};

const char *election_cause_name(enum election_cause cause) {
    return causes[cause].name;
}

const char *election_reason_text(const struct election_reason *reason, char ret[ELECTION_TEXT_BYTES]) {
    if (!*reason->user) return causes[reason->cause].text;
    (void)snprintf(ret, ELECTION_TEXT_BYTES, TRANSFERRED " by user %s", reason->user);
    return ret;
}
