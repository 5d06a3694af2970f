/* SPDX-License-Identifier: Apache-2.0
 * Order on disk: the vote file says "non_voting" and "being set aside" in one write, then the files are renamed, then
 * the vote file says that it is done. Before the first write nothing has happened; after it every start comes here. */
#include "consensus/log/reinstall.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "consensus/log/aside.h"
#include "consensus/log/known_nodes.h"
#include "consensus/log/loss.h"
#include "consensus/log/progress.h"
#include "consensus/log/snapshot_file.h"
#include "consensus/log/wal_format.h"

struct selection {
    struct disk *disk;
    const struct identity *identity;
    bool keeps_intact_snapshots;
};

static bool is_selected(void *ctx, const char *name) {
    const struct selection *s = ctx;
    struct snapshot_id id;
    struct fault fault;
    uint64_t seq;
    if (!snapshot_name_parse(name, &id)) return wal_segment_name_parse(name, &seq) || wal_spare_name_parse(name, &seq);
    return !s->keeps_intact_snapshots ||
           snapshot_read(s->disk, s->identity->cluster_id, &id, NULL, &fault, NULL) == ERR_CORRUPT;
}

/* The vote as it is, one slot repaired if it must be. */
static int vote_get(struct disk *disk, const struct identity *identity, struct vote *ret, struct err *err) {
    struct fault fault;
    bool repair;
    int rc = vote_read(disk, identity, ret, &repair, &fault, err);
    if (rc != 0) return rc;
    return repair ? vote_repair(disk, identity, err) : 0;
}

/* Verifies the directory into a new report. *ret_damage is the first fault that a reinstall remedies, or NULL.
 * ERR_CORRUPT: there is also one that it does not remedy, such as a damaged vote file. */
static int damage_find(struct disk *disk, struct verify_report **ret_report, const struct fault **ret_damage,
                       struct err *err) {
    struct verify_report *report = *ret_report = malloc(sizeof *report);
    *ret_damage = NULL;
    if (!report) return err_set(err, ERR_NOMEM, "not enough memory to verify the directory");
    int rc = verify_run(disk, false, report, err);
    for (size_t i = 0; rc == 0 && i < report->n_faults; i++) {
        const struct fault *fault = &report->faults[i];
        log_event(LOG_WARN, "directory_damaged", "file=%s offset=%" PRIu64 " text=\"%s\"", fault->file, fault->offset,
                  fault->text);
        if (fault->remedy == fault_remedy_replace && !*ret_damage) *ret_damage = fault;
        if (fault->remedy == fault_remedy_newid || fault->remedy == fault_remedy_foreign) rc = fault_err(fault, err);
    }
    return rc;
}

static int reinstall_begin(struct disk *disk, const struct identity *identity, struct vote *vote, enum vote_mark mark,
                           struct err *err) {
    if (vote->term > vote->non_voting) vote->non_voting = vote->term;
    vote->version++;
    vote->term++;
    vote->voted_for = 0;
    vote->log_group = 0; /* the log that this was about is not the node's any more */
    vote->marks = mark;
    return vote_write(disk, identity, vote, err);
}

static int reinstall_finish(struct disk *disk, const struct identity *identity, struct vote *vote, struct err *err) {
    struct selection selection = {disk, identity, .keeps_intact_snapshots = !(vote->marks & VOTE_MARK_ASIDE)};
    int rc = aside_move(disk, is_selected, &selection, err);
    if (rc == 0) rc = progress_forget(disk, err);
    if (rc != 0) return rc;
    vote->version++;
    vote->marks = 0;
    rc = vote_write(disk, identity, vote, err);
    if (rc == 0)
        log_event(LOG_WARN, "reinstalled", "term=%" PRIu64 " non_voting=%" PRIu64, vote->term, vote->non_voting);
    return rc;
}

int reinstall_check(struct disk *disk, const struct identity *identity, bool wanted, bool *ret_done, struct err *err) {
    const uint32_t interrupted = VOTE_MARK_ASIDE | VOTE_MARK_DAMAGED;
    struct vote vote;
    *ret_done = false;
    int rc = vote_get(disk, identity, &vote, err);
    if (rc != 0) return rc;
    if (wanted && !(vote.marks & interrupted)) {
        if (!(vote.marks & (VOTE_MARK_DIVERGED | VOTE_MARK_REPLACED))) {
            log_event(LOG_INFO, "reinstall_not_needed", "text=\"the data does not conflict with the other masters\"");
            return 0;
        }
        vote.aside_from = 0; /* Nothing that the operator has given up may return, or be deleted. */
        vote.lost = (struct log_extent){0};
        rc = reinstall_begin(disk, identity, &vote, VOTE_MARK_ASIDE, err);
        if (rc != 0) return rc;
    }
    if (vote.marks & interrupted) {
        rc = reinstall_finish(disk, identity, &vote, err);
        *ret_done = rc == 0;
        return rc;
    }
    if (!(vote.marks & VOTE_MARK_DIVERGED)) return 0;
    return err_set(err, ERR_CORRUPT,
                   "this node's state diverged from the majority: keep the directory for diagnosis, and start with "
                   "--reinstall to resync from the leader");
}

/* A master that has never met another one cannot get anything back. */
static int lone_master_check(struct disk *disk, const struct identity *identity, const struct vote *vote,
                             const struct fault *damage, const struct log_loss *loss, struct err *err) {
    char entries[LOSS_TEXT_BYTES];
    if (log_extent_reached(&loss->extent, loss->readable) || known_nodes_any(disk, identity)) return 0;
    if (loss_is_accepted(disk, vote->term, loss->readable.index)) return 0;
    return err_set(err, ERR_CORRUPT,
                   "%s at offset %" PRIu64 " is damaged, and %s are missing: no other master has them; %s",
                   damage->file, damage->offset, loss_describe(&loss->extent, loss->readable, entries),
                   loss->readable.index ? "to continue without them, run " LOSS_COMMAND : LOSS_RESTORE);
}

static int damaged_set_aside(struct disk *disk, const struct identity *identity, struct vote *vote,
                             const struct log_loss *loss, struct err *err) {
    const bool continues = vote->non_voting != 0 && vote->aside_from != 0; /* The earlier files are still needed. */
    uint32_t next_set;
    int rc = aside_free_space(disk, continues ? 0 : vote->aside_from, loss->last_seq, err);
    if (rc == 0) rc = aside_next_set(disk, &next_set, err);
    if (rc != 0) return rc;
    if (!continues || next_set < vote->aside_from) vote->aside_from = next_set;
    vote->lost = loss->extent;
    rc = reinstall_begin(disk, identity, vote, VOTE_MARK_DAMAGED, err);
    return rc == 0 ? reinstall_finish(disk, identity, vote, err) : rc;
}

int reinstall_damaged(struct disk *disk, const char *data_dir, const struct identity *identity, bool *ret_done,
                      struct err *err) {
    struct verify_report *report = NULL;
    const struct fault *damage = NULL;
    struct log_loss loss;
    struct vote vote;
    int rc = vote_get(disk, identity, &vote, err);
    if (rc == 0) rc = damage_find(disk, &report, &damage, err);
    if (rc == 0 && damage && vote.marks != 0) /* An operator has yet to choose between two histories. */
        rc = fault_err(&(struct fault){.file = VOTE_FILE,
                                       .text = "the log is damaged, and has entries that the other masters lack",
                                       .remedy = fault_remedy_reinstall},
                       err);
    if (rc == 0 && damage) rc = loss_assess(disk, data_dir, report, &vote, &loss, err);
    if (rc == 0 && damage) rc = lone_master_check(disk, identity, &vote, damage, &loss, err);
    if (rc == 0 && damage) rc = damaged_set_aside(disk, identity, &vote, &loss, err);
    *ret_done = rc == 0 && damage;
    free(report);
    return rc;
}
