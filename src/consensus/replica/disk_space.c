/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/disk_space.h"

#include <inttypes.h>

#include "base/log.h"

#define LOOK_MS           250u
#define HANDOVER_AGAIN_MS 2000u

void disk_space_init(struct disk_space *s, struct local *local, const struct peer_healths *healths,
                     struct member_change *change) {
    *s = (struct disk_space){.local = local, .healths = healths, .change = change};
}

/* ---- the level ---- */

/* A level is left only with an eighth more than its mark, so that it does not flutter. */
enum replica_space disk_space_judge(enum replica_space before, const struct store_space *space) {
    uint64_t soft = space->soft_bytes, hard = space->hard_bytes, free_bytes = space->free_bytes;
    if (free_bytes < hard || (before >= REPLICA_SPACE_HARD && free_bytes < hard + hard / 8))
        return space->log_room < space->segment_bytes ? REPLICA_SPACE_FULL : REPLICA_SPACE_HARD;
    if (free_bytes < soft || (before != REPLICA_SPACE_OK && free_bytes < soft + soft / 8)) return REPLICA_SPACE_SOFT;
    return REPLICA_SPACE_OK;
}

static const char *level_name(enum replica_space level) {
    static const char *const names[] = {"ok", "soft", "hard", "full"};
    return names[level];
}

/* Returns false when the disk does not say. */
static bool look(struct disk_space *s, uint64_t now_ms) {
    s->looked_ms = now_ms;
    if (store_space(s->local->store, &s->found, NULL) != 0) return false;
    enum replica_space level = disk_space_judge(s->level, &s->found);
    if (level != s->level) {
        log_event(level > s->level ? LOG_WARN : LOG_INFO, "disk_space",
                  "level=%s free=%" PRIu64 " soft=%" PRIu64 " hard=%" PRIu64, level_name(level), s->found.free_bytes,
                  s->found.soft_bytes, s->found.hard_bytes);
        s->level_ms = now_ms;
    }
    s->level = level;
    return true;
}

/* ---- handing over ---- */

/* The voter with most room that hears us; 0: nobody has more than we. */
static uint64_t roomiest(const struct disk_space *s) {
    const struct raft_configuration *members = core_members(&s->local->core);
    uint64_t best = 0, most = 0;
    for (unsigned i = 0; i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        const struct peer_health *health = peer_healths_of(s->healths, server->id);
        if (server->role != RAFT_VOTER || !health || health->space >= REPLICA_SPACE_HARD) continue;
        uint64_t room = health->free_bytes / 2 + (health->space == REPLICA_SPACE_OK ? UINT64_MAX / 2 : 0);
        if (room <= most || !member_change_is_level(s->change, server->id)) continue;
        most = room;
        best = server->id;
    }
    return best;
}

static void on_handed_over(void *ctx, int status, const char *why) {
    struct disk_space *s = ctx;
    s->handing_over = false;
    if (status != 0 && status != ERR_CLOSED)
        log_event(LOG_WARN, "disk_hand_over_failed", "status=%s text=\"%s\"", err_name(status), why ? why : "");
}

static void hand_over(struct disk_space *s, uint64_t now_ms) {
    struct err err;
    if (!local_leads(s->local) || s->handing_over) return;
    if (s->handed_ms != 0 && now_ms - s->handed_ms < HANDOVER_AGAIN_MS) return;
    struct replica_change change = {.type = REPLICA_TRANSFER, .id = roomiest(s), .cause = ELECTION_DISK_FULL};
    if (change.id == 0) return; /* stay, and serve what does not grow */
    s->handed_ms = now_ms;
    s->handing_over = true;
    int rc = member_change_ask(s->change, &change, on_handed_over, s, &err);
    if (rc != 0) s->handing_over = false;
    log_event(LOG_WARN, "disk_hand_over", "to=%" PRIu64 " free=%" PRIu64 " text=\"%s\"", change.id, s->found.free_bytes,
              rc == 0 ? "" : err.text);
}

void disk_space_tick(struct disk_space *s, uint64_t now_ms) {
    if (!local_runs(s->local) || !s->local->store) return;
    if (now_ms - s->looked_ms >= LOOK_MS && !look(s, now_ms)) return;
    if (s->level >= REPLICA_SPACE_HARD) hand_over(s, now_ms);
}

/* ---- what is not done ---- */

/* Whether a majority of the voters has more room than `level` means. A voter that has not reported has room. */
static bool majority_has_room(const struct disk_space *s, enum replica_space level) {
    const struct raft_configuration *members = core_members(&s->local->core);
    unsigned voters = 0, below = 0;
    for (unsigned i = 0; i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        const struct peer_health *health = peer_healths_of(s->healths, server->id);
        if (server->role != RAFT_VOTER) continue;
        voters++;
        below += server->id == s->local->id ? s->level < level : !health || health->space < level;
    }
    return 2 * below > voters || voters == 0;
}

static unsigned voter_count(const struct disk_space *s) {
    const struct raft_configuration *members = core_members(&s->local->core);
    unsigned voters = 0;
    for (unsigned i = 0; i < members->n; i++)
        voters += members->servers[i].role == RAFT_VOTER;
    return voters;
}

bool disk_space_may_grow(const struct disk_space *s) {
    return s->level == REPLICA_SPACE_OK && majority_has_room(s, REPLICA_SPACE_SOFT);
}

/* The masters have snapshots of the same size, so our own mark stands for theirs. */
uint64_t disk_space_wanted(const struct disk_space *s) {
    const struct raft_configuration *members = core_members(&s->local->core);
    uint64_t wanted = s->found.soft_bytes + s->found.soft_bytes / 4;
    if (s->found.free_bytes < wanted) return wanted;
    for (unsigned i = 0; i < members->n; i++) {
        const struct peer_health *health = peer_healths_of(s->healths, members->servers[i].id);
        if (health && health->free_bytes < wanted) return wanted;
    }
    return 0;
}

bool disk_space_log_full(const struct disk_space *s) {
    if (s->level == REPLICA_SPACE_FULL && s->found.log_room < s->found.segment_bytes / 4) return true;
    /* The only voter needs no follower to take its entries. Without the last segment, its usable reserve would be
     * whatever happens to be left of the current one, which may be too little to stop the task that filled the disk. */
    return voter_count(s) > 1 && !majority_has_room(s, REPLICA_SPACE_FULL);
}

bool disk_space_receives(const struct store_space *space, uint64_t bytes) {
    return space->free_bytes >= space->segment_bytes && space->free_bytes - space->segment_bytes >= bytes;
}

void disk_space_trim(struct disk_space *s, struct raft_message *message) {
    /* A snapshot is on our disk already, and its install is what gives room back: see disk_space_receives. */
    if (s->level != REPLICA_SPACE_FULL || message->type != RAFT_IO_APPEND_ENTRIES) return;
    struct raft_append_entries *args = &message->append_entries;
    if (args->n_entries == 0) return;
    /* What remains is a heartbeat: the leader is heard, and nothing is acknowledged. */
    raft_free(args->entries[0].batch);
    raft_free(args->entries);
    args->entries = NULL;
    args->n_entries = 0;
    if (args->leader_commit > args->prev_log_index) args->leader_commit = args->prev_log_index;
    s->requests_declined++;
}

void disk_space_alarms(const struct disk_space *s, struct alarms *ret) {
    static const char next[] = "free up space on the data directory's disk, and service resumes automatically; a "
                               "removed volume stays in the trash on its disk until conclave volume rm --purge NAME";
    if (s->level == REPLICA_SPACE_SOFT)
        alarms_add(ret, ALARM_DISK_SOFT, s->level_ms, next,
                   "%" PRIu64
                   " MiB are free; new work is rejected when the leader or half of the voters have less than %" PRIu64
                   " MiB",
                   s->found.free_bytes >> 20, s->found.soft_bytes >> 20);
    if (s->level >= REPLICA_SPACE_HARD)
        alarms_add(ret, ALARM_DISK_HARD, s->level_ms, next,
                   "%" PRIu64 " MiB are free; below %" PRIu64
                   " MiB, this master gives up leadership and cannot allocate more disk space for its log",
                   s->found.free_bytes >> 20, s->found.hard_bytes >> 20);
}
