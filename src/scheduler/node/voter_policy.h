/* SPDX-License-Identifier: Apache-2.0
 * Moves the voters toward the best set (voter_set.h), one step at a time. Pure. Every step follows from the log and
 * the current health, so a new leader can continue at any point.
 *
 * No step lowers the number of master failures that the cluster tolerates. A failed voter is therefore demoted before
 * its successor is promoted, and a healthy voter afterward. The intent is logged before each demotion, so that a later
 * leader can tell it from an operator's demotion:
 *
 *   failed voter:   BEGIN -> DEMOTE -> RECORD_DEMOTED -> PROMOTE -> RECORD_PROMOTED
 *   healthy voter:  PROMOTE -> RECORD_PROMOTED -> BEGIN -> DEMOTE -> RECORD_DEMOTED
 *
 * Every odd number of voters becomes the intended number. An operator's promotion raises it (MemberPin), and a removal
 * that leaves too few masters lowers it to an odd number. A joining master may be meant to enlarge the cluster or to
 * replace another, and only a later removal tells which. So three voters and a standby become five voters when another
 * master joins, and three voters and a standby again when one is removed. */
#ifndef CONCLAVE_SCHEDULER_NODE_VOTER_POLICY_H
#define CONCLAVE_SCHEDULER_NODE_VOTER_POLICY_H

#include "scheduler/node/voter_set.h"

enum voter_action {
    VOTER_WAIT,
    VOTER_RECORD_GOAL,
    VOTER_UNPIN,
    VOTER_TRANSFER, /* the leader itself must give up its vote */
    VOTER_BEGIN,
    VOTER_CANCEL,
    VOTER_DEMOTE,
    VOTER_RECORD_DEMOTED,
    VOTER_PROMOTE,
    VOTER_RECORD_PROMOTED
};

struct voter_step {
    enum voter_action action;
    unsigned index;         /* into `masters` */
    struct voter_goal goal; /* for VOTER_RECORD_GOAL */
};

struct voter_step voter_policy_next(const struct voter_view *view);

/* Returns the voters of a zone that automatic changes have made fatal, or 0. Without a stored goal the history is
 * unknown, so it reports every fatal zone that a standby could relieve. */
uint32_t voter_policy_fatal_zone(const struct voter_view *view);

#endif
