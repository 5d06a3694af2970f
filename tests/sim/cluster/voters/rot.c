/* SPDX-License-Identifier: Apache-2.0
 * A master has at most one damaged file at a time. The judge sits between the replica and its store. */
#include "rot.h"

#include <inttypes.h>
#include <string.h>

#include "../cluster.h"
#include "consensus/log/file_repair.h"
#include "consensus/log/store_private.h"
#include "consensus/log/verify.h"
#include "sim_disk.h"

#define FILES_MAX 1024u

/* ---- the fault ---- */

/* Returns NULL if the master has no file of the chosen kind. */
static const char *file_choose(struct host *h) {
    static const char *const kinds[] = {"log-",      "log-",    "log-",        "log-",          "snapshot-",
                                        "snapshot-", VOTE_FILE, IDENTITY_FILE, KNOWN_NODES_FILE};
    static char names[FILES_MAX][DISK_NAME_MAX];
    struct rng *rng = &h->c->rng;
    const char *kind = kinds[rng_below(rng, sizeof kinds / sizeof *kinds)];
    size_t n = sim_disk_names(h->disk, names, FILES_MAX), found = 0;
    for (size_t i = 0; i < n && i < FILES_MAX; i++)
        if (strncmp(names[i], kind, strlen(kind)) == 0) memmove(names[found++], names[i], DISK_NAME_MAX);
    if (found > 2 && rng_below(rng, 2)) return names[found - 2]; /* the open segment */
    return found > 0 ? names[rng_below(rng, found)] : NULL;
}

bool rot_strike(struct host *h) {
    struct rng *rng = &h->c->rng;
    const char *name = h->up && !rot_pending(h) ? file_choose(h) : NULL;
    if (!name) return false;
    struct snapshot_id id;
    uint64_t seq;
    size_t len = 0;
    const uint8_t *data = sim_disk_data(h->disk, name, &len);
    while (len > 1 && data[len - 1] == 0)
        len--;
    uint64_t offset = rng_below(rng, len);
    if (wal_segment_name_parse(name, &seq) || rng_below(rng, 3) > 0)
        sim_disk_flip(h->disk, name, offset, (unsigned)rng_below(rng, 8));
    else if (snapshot_name_parse(name, &id))
        sim_disk_truncate(h->disk, name, offset + (offset == 0));
    else
        sim_disk_set_bad_sector(h->disk, name, offset);
    if (rng_below(rng, 4) == 0) sim_disk_corrupt_next_sync(h->disk, REPAIR_TEMP);
    memcpy(h->rot.file, name, sizeof h->rot.file);
    h->rot.in_pass = false;
    return true;
}

bool rot_pending(const struct host *h) {
    return h->rot.file[0] != '\0';
}

/* ---- the judge ---- */

/* Verifies what a power cut would leave now. */
static void disk_judge(struct host *h, const struct store *store, const char *rule) {
    static struct verify_report report;
    struct err err = {0};
    struct sim_disk *copy = sim_disk_copy_durable(h->disk);
    int rc = verify_run(sim_disk_face(copy), false, &report, &err);
    sim_disk_free(copy);
    for (size_t i = 0; rc == 0 && i < report.n_faults; i++) {
        /* A third snapshot was kept only for a transfer, and no start uses it. */
        bool unused = report.faults[i].remedy == fault_remedy_snapshot && report.snapshots > SNAPSHOT_KEPT;
        if (!unused) rc = fault_err(&report.faults[i], &err);
    }
    uint64_t last = report.last > report.snapshot_index ? report.last : report.snapshot_index;
    if (rc != 0)
        cluster_red(h->c, rule, "node %" PRIu64 ": %s", h->id, err.text);
    else if (last < medium_durable(h) || report.term != store->vote.term || report.voted_for != store->vote.voted_for)
        cluster_red(h->c, "scrub-forgot",
                    "node %" PRIu64 " has %" PRIu64 " of %" PRIu64 " entries, and vote %" PRIu64 " for %" PRIu64, h->id,
                    last, medium_durable(h), report.voted_for, store->vote.voted_for);
}

__typeof__(store_scrub_begin) __real_store_scrub_begin, __wrap_store_scrub_begin;
__typeof__(store_scrub_step) __real_store_scrub_step, __wrap_store_scrub_step;
__typeof__(store_repair_step) __real_store_repair_step, __wrap_store_repair_step;

void __wrap_store_scrub_begin(struct store *s, const struct known_nodes *known_nodes) {
    shim_host->rot.in_pass = rot_pending(shim_host);
    __real_store_scrub_begin(s, known_nodes);
}

bool __wrap_store_scrub_step(struct store *s) {
    struct host *h = shim_host;
    bool more = __real_store_scrub_step(s);
    for (unsigned i = 0; i < s->repair.n_files; i++) {
        const struct store_damage *damage = &s->repair.files[i].damage;
        if (strcmp(damage->file, h->rot.file) != 0)
            cluster_red(h->c, "scrub-invented", "node %" PRIu64 ": %s: %s", h->id, damage->file, damage->text);
    }
    /* The pass found nothing, so the damage must have been harmless, overwritten or compacted. */
    if (!more && h->rot.in_pass && !store_needs_repair(s) && !wal_replacing_files(s->wal)) {
        disk_judge(h, s, "scrub-missed");
        h->rot = (struct host_rot){0};
    }
    return more;
}

int __wrap_store_repair_step(struct store *s, const struct store_repair_ops *ops, struct err *err) {
    struct host *h = shim_host;
    /* A slow snapshot lets entries arrive, which the repair then has to rewrite. */
    if (s->repair.phase == REPAIR_SNAPSHOT && rng_below(&h->c->rng, 100) > 0) return ERR_BUSY;
    int rc = __real_store_repair_step(s, ops, err);
    bool old_segments_remain = s->repair.phase == REPAIR_LOG && !wal_damaged(s->wal);
    if (rc == 0 || old_segments_remain) disk_judge(h, s, "scrub-unusable");
    if (rc == 0) h->rot = (struct host_rot){0};
    return rc;
}

void rot_judge(struct cluster *c) {
    for (const struct host *h = c->hosts; h < c->hosts + c->host_count; h++)
        if (h->up && rot_pending(h))
            cluster_red(c, "scrub-missed", "node %" PRIu64 " has not repaired %s", h->id, h->rot.file);
}
