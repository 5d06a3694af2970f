/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/loss.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consensus/log/progress.h"
#include "consensus/log/proof.h"
#include "consensus/log/snapshot_file.h"

/* Finds the latest place that the small files and the snapshots' names say the log had, or that was committed. */
static int recorded_end(struct disk *disk, const struct identity *identity, const struct log_proof *proof,
                        struct log_place *ret, struct err *err) {
    struct snapshot_id snapshots[SNAPSHOT_FILES_MAX];
    struct progress progress;
    size_t n = 0;
    int rc = progress_read(disk, identity, &progress, err);
    if (rc == 0) rc = snapshot_list(disk, snapshots, &n, err);
    if (rc != 0) return rc;
    *ret = log_place_max(proof->end, progress.applied);
    if (n > 0) *ret = log_place_max(*ret, (struct log_place){snapshots[0].index, snapshots[0].term});
    return 0;
}

/* Without a proof, the extent is known only if the last intact group is the last one of the log. */
static bool is_bounded(const struct log_proof *proof, const struct vote *vote, const struct fragments *f) {
    if (vote->non_voting != 0) return vote->lost.end.index != 0;
    if (proof->group != 0) return true;
    return f->last_group.number != 0 && f->last_group.number >= vote->log_group && !f->last_group.final;
}

static int readable_end(const struct verify_report *report, const struct fragments *f, struct log_place *ret,
                        struct err *err) {
    struct entry_runs *runs = calloc(2, sizeof *runs);
    if (!runs) return err_set(err, ERR_NOMEM, "not enough memory to read the damaged log");
    const struct entry_runs *source = &runs[1];
    struct chain_step step;
    *ret = (struct log_place){report->snapshot_index, report->snapshot_term};
    if (ret->index != 0) entry_runs_add(&runs[0], (struct entry_run){ret->index, ret->index, ret->term, 0});
    fragments_add_runs(f, &runs[1]);
    if (chain_plan(&(struct chain_log){&runs[0], ret->index}, &source, 1, &step)) *ret = step.goal;
    free(runs);
    return 0;
}

struct fragment_files loss_files(const struct vote *vote, const char *data_dir, uint64_t snapshot_index) {
    const bool is_given_up = vote->non_voting != 0 && vote->lost.end.index == 0;
    return (struct fragment_files){.aside_from = vote->non_voting ? vote->aside_from : 0,
                                   .data_dir = is_given_up ? NULL : data_dir,
                                   .archived_from = snapshot_index};
}

int loss_assess(struct disk *disk, const char *data_dir, const struct verify_report *report, const struct vote *vote,
                struct log_loss *ret, struct err *err) {
    struct fragment_files files = loss_files(vote, data_dir, report->snapshot_index);
    struct fragments f = {0};
    struct log_proof proof;
    struct log_place end;
    files.current = true;
    *ret = (struct log_loss){0};
    int rc = proof_read(disk, &report->identity, &proof, err);
    if (rc == 0) rc = recorded_end(disk, &report->identity, &proof, &end, err);
    if (rc == 0) rc = fragments_read(disk, &report->identity, files, &f, err);
    if (rc == 0) rc = readable_end(report, &f, &ret->readable, err);
    if (rc == 0 && is_bounded(&proof, vote, &f)) {
        const struct log_place last = f.last_group.end;
        ret->extent.end = log_place_max(log_place_max(end, vote->lost.end), log_place_max(last, ret->readable));
        ret->extent.length = vote->lost.length;
        if (last.term == 0 && last.index > ret->extent.end.index && last.index > ret->extent.length)
            ret->extent.length = last.index;
    }
    ret->last_seq = f.last_group.seq;
    fragments_done(&f);
    return rc;
}

const char *loss_describe(const struct log_extent *extent, struct log_place end, char ret[LOSS_TEXT_BYTES]) {
    const uint64_t first = end.index + 1,
                   last = extent->length > extent->end.index ? extent->length : extent->end.index;
    if (last == 0)
        (void)snprintf(ret, LOSS_TEXT_BYTES, "any entries after %" PRIu64, end.index);
    else if (last < first) /* The entries at those indexes are from an earlier term. */
        (void)snprintf(ret, LOSS_TEXT_BYTES, "the entries of term %" PRIu64 " up to %" PRIu64, extent->end.term, last);
    else
        (void)snprintf(ret, LOSS_TEXT_BYTES, "entries %" PRIu64 " to %" PRIu64, first, last);
    return ret;
}

#define ACCEPTANCE_PREFIX "accept-loss-%" PRIu64 "-"

struct acceptance_search {
    char prefix[DISK_NAME_MAX];
    uint64_t readable; /* the lowest that was accepted; UINT64_MAX: none */
};

static void acceptance_note(void *data, const char *name) {
    struct acceptance_search *search = data;
    const size_t len = strlen(search->prefix);
    char *end;
    if (strncmp(name, search->prefix, len) != 0) return;
    const uint64_t readable = strtoull(name + len, &end, 10);
    if (end != name + len && *end == '\0' && readable < search->readable) search->readable = readable;
}

static uint64_t acceptance_find(struct disk *disk, uint64_t term) {
    struct acceptance_search search = {.readable = UINT64_MAX};
    (void)snprintf(search.prefix, sizeof search.prefix, ACCEPTANCE_PREFIX, term);
    (void)disk_list(disk, acceptance_note, &search, NULL);
    return search.readable;
}

void loss_acceptance_name(uint64_t term, uint64_t readable, char ret[DISK_NAME_MAX]) {
    (void)snprintf(ret, DISK_NAME_MAX, ACCEPTANCE_PREFIX "%" PRIu64, term, readable);
}

bool loss_is_accepted(struct disk *disk, uint64_t term, uint64_t readable) {
    const uint64_t accepted = acceptance_find(disk, term);
    return accepted != UINT64_MAX && accepted <= readable;
}

void loss_acceptance_remove(struct disk *disk, uint64_t term) {
    char name[DISK_NAME_MAX];
    loss_acceptance_name(term, acceptance_find(disk, term), name);
    (void)disk_remove(disk, name, NULL); /* If it stays, it has no effect. */
}
