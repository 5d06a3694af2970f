/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/verify.h"

#include <string.h>
#include <time.h>

#include "consensus/log/cross_check.h"
#include "consensus/log/known_nodes.h"
#include "consensus/log/snapshot_file.h"
#include "consensus/log/vote.h"
#include "consensus/log/wal_scan.h"

#define LIVE_TRIES    8u        /* what looks damaged while it is being written is read so often */
#define LIVE_PAUSE_NS 20000000L /* longer than a write and its seal usually take */

static void pause_briefly(void) {
    const struct timespec pause = {.tv_nsec = LIVE_PAUSE_NS};
    (void)nanosleep(&pause, NULL);
}

/* ---- report ---- */

/* The last slot is reserved for damage of the vote file, which is the most serious fault and is found last. */
static void fault_add(struct verify_report *r, const struct fault *fault) {
    bool weighs = fault->remedy == fault_remedy_newid || fault->remedy == fault_remedy_foreign;
    r->faults_total++;
    if (r->n_faults + !weighs < VERIFY_FAULTS_MAX)
        r->faults[r->n_faults++] = *fault;
    else if (weighs)
        r->faults[VERIFY_FAULTS_MAX - 1] = *fault;
}

static bool scan_fault(void *ctx, const struct fault *fault) {
    fault_add(ctx, fault);
    return true;
}

/* Damage that is known only as an error text. */
static void fault_of_err(struct verify_report *r, const char *file, const char *kind, const char *remedy,
                         const struct err *err) {
    struct fault fault;
    fault_set(&fault, file, 0, kind, remedy, "%s", err->text);
    fault_add(r, &fault);
}

static int vote_verify(struct disk *disk, struct verify_report *r, struct vote *ret, struct err *err) {
    struct fault fault;
    bool repair;
    int rc = vote_read(disk, &r->identity, ret, &repair, &fault, err);
    if (rc != 0 && rc != ERR_CORRUPT) return rc;
    if (fault.file[0]) fault_add(r, &fault);
    if (rc == 0 && ret->marks & VOTE_MARK_DIVERGED) {
        fault_set(&fault, VOTE_FILE, 0, "diverged", fault_remedy_reinstall, "%s",
                  "this node stopped because its state diverged from the majority");
        fault_add(r, &fault);
    }
    r->term = ret->term;
    r->non_voting = ret->non_voting != 0;
    r->voted_for = ret->voted_for;
    return 0;
}

static int known_nodes_verify(struct disk *disk, struct verify_report *r, struct err *err) {
    struct known_nodes known_nodes;
    struct fault fault;
    bool repair;
    int rc = known_nodes_read(disk, &r->identity, &known_nodes, &repair, &fault, err);
    if (rc != 0 && rc != ERR_CORRUPT && rc != ERR_NOT_FOUND) return rc;
    if (fault.file[0]) fault_add(r, &fault);
    return 0;
}

static int log_verify(struct disk *disk, struct verify_report *r, struct wal_scan *scan, struct err *err) {
    struct wal_visitor v = {.ctx = r, .fault = scan_fault};
    int rc = wal_scan_run(disk, r->identity.cluster_id, r->identity.node_id, &v, scan, err);
    r->first = scan->start;
    r->last = scan->next - 1;
    r->last_term = scan->term;
    r->groups = scan->groups;
    r->segments = scan->n_segments;
    r->torn_bytes = scan->torn_bytes;
    return rc;
}

/* Sets *ret_newest to the newest good one, its index 0 if there is none. */
static int snapshots_verify(struct disk *disk, struct verify_report *r, const struct wal_scan *scan,
                            struct snapshot_id *ret_newest, struct err *err) {
    struct snapshot_id ids[SNAPSHOT_FILES_MAX] = {{0}};
    struct fault faults[SNAPSHOT_FILES_MAX];
    size_t n, n_faults = 0;
    int rc = snapshot_list(disk, ids, &n, err);
    if (rc != 0) return rc;
    *ret_newest = (struct snapshot_id){0};
    for (size_t i = 0; i < n; i++) {
        rc = snapshot_read(disk, r->identity.cluster_id, &ids[i], NULL, &faults[n_faults], err);
        if (rc == ERR_CORRUPT) {
            n_faults++;
        } else if (rc != 0) {
            return rc;
        } else if (ret_newest->index == 0) {
            *ret_newest = ids[i];
        }
    }
    r->snapshots = n;
    r->snapshot_index = ret_newest->index;
    r->snapshot_term = ret_newest->term;
    bool reached = scan->start <= ret_newest->index + 1;
    for (size_t i = 0; i < n_faults; i++) {
        faults[i].remedy = reached ? fault_remedy_snapshot : fault_remedy_replace;
        fault_add(r, &faults[i]);
    }
    return 0;
}

static int verify_once(struct disk *disk, struct verify_report *r, struct err *err) {
    struct vote vote = {0};
    struct log_proof proof = {0};
    struct wal_scan scan;
    struct snapshot_id newest = {0};
    struct fault fault;
    *r = (struct verify_report){.first = 1};
    if (identity_unfinished(disk, &fault)) {
        fault_add(r, &fault);
        return 0;
    }
    int rc = identity_read(disk, &r->identity, err);
    if (rc == ERR_NOT_FOUND) {
        r->pristine = true;
        return 0;
    }
    if (rc == ERR_CORRUPT) {
        fault_of_err(r, IDENTITY_FILE, "identity", fault_remedy_newid, err);
        return 0; /* without an identity the other files cannot be judged */
    }
    /* Beside a running master, each file must be read before those that it describes. */
    if (rc == 0) rc = proof_read(disk, &r->identity, &proof, err);
    if (rc == 0) rc = vote_verify(disk, r, &vote, err);
    if (rc == 0) rc = known_nodes_verify(disk, r, err);
    if (rc != 0) return rc;
    rc = log_verify(disk, r, &scan, err);
    if (rc == 0) rc = snapshots_verify(disk, r, &scan, &newest, err);
    /* After other damage, these checks report only an old vote file, because the gaps in the log are already
     * reported. */
    bool alone = r->faults_total == 0, known = rc == 0 && vote.version != 0;
    if (known && !cross_check_vote(&vote, &proof, &scan, &fault) && (alone || fault.remedy == fault_remedy_newid))
        fault_add(r, &fault);
    alone = r->faults_total == 0;
    if (known && !cross_check_snapshot(&vote, &scan, newest.index ? &newest : NULL, &fault) &&
        (alone || fault.remedy == fault_remedy_newid))
        fault_add(r, &fault);
    wal_scan_done(&scan);
    return rc;
}

int verify_run(struct disk *disk, bool live, struct verify_report *ret, struct err *err) {
    int rc = verify_once(disk, ret, err);
    for (unsigned i = 1; live && i < LIVE_TRIES && (rc == ERR_NOT_FOUND || (rc == 0 && ret->faults_total)); i++) {
        pause_briefly();
        rc = verify_once(disk, ret, err);
    }
    ret->ok = rc == 0 && ret->faults_total == 0;
    return rc;
}
