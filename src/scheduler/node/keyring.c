/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/keyring.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/rng.h"
#include "conclave/secrets.pb-c.h"
#include "consensus/log/disk_file.h"
#include "scheduler/state/keys/retired_values.h"
#include "wire/protobuf.h"
#include "wire/utf8.h"
#include "scheduler/state/batches/environment.h"
#include "scheduler/state/sites/certificates.h"

#define ASK_MS      100   /* between two notes to a master that is not known to have all keys */
#define LOOK_MS     2000  /* between two notes to the others, and between two looks at the file */
#define ARRIVAL_MS  2500  /* in which a key that another master has would have come */
#define OVERDUE_MS  15000 /* after which a master that is connected should have them */
#define NOTE_BYTES  2048
#define NOTE_ARENA  65536
#define ANSWERS_MAX 3 /* what it has; the keys that it lacks; what it has then */

struct erasure_report {
    uint64_t digest; /* retired_keys_digest, as of the last erasure */
    char error[200];
};

struct holder { /* another master, as its last note was */
    uint64_t id;
    uint32_t held;       /* bit i: it has keys.items[i] */
    uint64_t lacking_ms; /* since when it is connected without all of them; 0: it is not */
    bool has_retired;    /* its file has a retired key */
    struct erasure_report erasure;
};

struct keyring {
    struct leader *lead;
    char path[PATH_MAX], lock[PATH_MAX];
    struct keys keys;
    struct err failure; /* of the file; code 0: none */
    bool has_retired;   /* the file has a retired key, because it cannot be rewritten */
    struct erasure_report erasure;
    struct holder holders[REPLICA_MEMBERS_MAX];
    unsigned holder_count;
    uint64_t begun_ms, ask_ms, look_ms;
    struct queue waiters;
};

static uint32_t all_keys(const struct keyring *ring) {
    return (1u << ring->keys.count) - 1;
}

const struct keys *keyring_keys(const struct keyring *ring) {
    static const struct keys none;
    return ring ? &ring->keys : &none;
}

/* ---- the file ---- */

static int failure_note(struct keyring *ring, int rc, const struct err *err) {
    if (rc && strcmp(err->text, ring->failure.text) != 0) log_event(LOG_ERROR, "secret_key_file", "%s", err->text);
    ring->failure = rc ? *err : (struct err){0};
    return rc;
}

/* Removes the keys in that phase, and returns a bit for each of their former positions. */
static uint32_t keys_filter(struct keys *keys, const struct state *state, enum seal_key_phase phase) {
    uint32_t removed = 0;
    unsigned kept = 0;
    for (unsigned i = 0; i < keys->count; i++) {
        if (seal_key_phase(state, keys->items[i].id) == phase)
            removed |= 1u << i;
        else
            keys->items[kept++] = keys->items[i];
    }
    explicit_bzero(keys->items + kept, (keys->count - kept) * sizeof *keys->items);
    keys->count = kept;
    return removed;
}

static void retired_keys_forget(struct keyring *ring) {
    const uint32_t removed = keys_filter(&ring->keys, ring->lead->state, SEAL_KEY_RETIRED);
    if (!removed) return;
    for (struct holder *h = ring->holders; h < ring->holders + ring->holder_count; h++) {
        uint32_t held = 0;
        for (unsigned i = 0, kept = 0; i < KEYS_MAX; i++)
            if (!(removed >> i & 1)) held |= (h->held >> i & 1) << kept++;
        h->has_retired |= (h->held & removed) != 0;
        h->held = held;
    }
    ring->has_retired = true;
    ring->look_ms = 0;
}

/* Makes file and memory the union of both and of `more`, without retired keys. A file that cannot be read is
 * left as it is, because it may have the only copy of a key. */
static int keys_merge(struct keyring *ring, const ProtobufCBinaryData *more, size_t count) {
    retired_keys_forget(ring);
    struct keys stored = {0}, all = ring->keys;
    struct err err = {0};
    int rc = keys_load(&stored, ring->path, &err);
    if (rc == ERR_NOT_FOUND) rc = 0;
    const bool has_retired = keys_filter(&stored, ring->lead->state, SEAL_KEY_RETIRED) != 0;
    for (unsigned i = 0; i < stored.count; i++)
        if (!keys_add(&all, stored.items[i].bytes))
            rc = err_set(&err, ERR_LIMIT, "loading %.150s would exceed the limit of %d keys", ring->path, KEYS_MAX);
    ring->keys = all;
    for (size_t i = 0; i < count; i++)
        if (more[i].len == SEAL_KEY_BYTES) (void)keys_add(&all, more[i].data);
    (void)keys_filter(&all, ring->lead->state, SEAL_KEY_RETIRED);
    if (rc == 0 && (all.count > stored.count || has_retired)) /* A directory that somebody has emptied stays empty. */
        rc = access(ring->lock, F_OK) ? err_set(&err, ERR_IO, "the data directory is missing")
                                      : keys_save(&all, ring->path, &err);
    if (rc == 0 && all.count > ring->keys.count) log_event(LOG_INFO, "secret_key_stored", "file=%s", ring->path);
    if (rc == 0 && has_retired) log_event(LOG_INFO, "secret_key_retired", "file=%s", ring->path);
    if (rc == 0) ring->keys = all;
    ring->has_retired = rc != 0 && (has_retired || ring->has_retired);
    explicit_bzero(&stored, sizeof stored);
    explicit_bzero(&all, sizeof all);
    return failure_note(ring, rc, &err);
}

static int unreadable_file_replace(const struct keyring *ring, struct err *err) {
    char aside[PATH_MAX + 32];
    (void)snprintf(aside, sizeof aside, "%s.damaged-%" PRIu64, ring->path, clock_wall_ms());
    if (link(ring->path, aside) != 0)
        return err_sys(err, errno, "cannot set aside the unreadable file %.150s", ring->path);
    int rc = keys_save(&ring->keys, ring->path, err);
    struct stat st;
    if (rc != 0 && stat(aside, &st) == 0 && st.st_nlink > 1) (void)unlink(aside);
    return rc;
}

int keyring_repair(struct keyring *ring, struct err *ret_damage, struct err *err) {
    struct keys stored = {0};
    errno = 0;
    int rc = keys_load(&stored, ring->path, ret_damage);
    bool unreadable = rc == ERR_PARSE || rc == ERR_INVALID || (rc == ERR_IO && errno == EIO);
    if (!unreadable) ret_damage->code = 0;
    for (unsigned i = 0; i < ring->keys.count && (rc == 0 || rc == ERR_NOT_FOUND); i++)
        if (!keys_find(&stored, ring->keys.items[i].id)) (void)err_set(ret_damage, ERR_CORRUPT, "a key is missing");
    explicit_bzero(&stored, sizeof stored);
    rc = unreadable && ring->keys.count > 0 ? unreadable_file_replace(ring, err) : 0;
    if (rc != 0) return rc;
    rc = keys_merge(ring, NULL, 0);
    return rc == 0 ? 0 : err_set(err, rc, "%s", ring->failure.text);
}

struct keyring *keyring_new(struct leader *lead) {
    struct keyring *ring = calloc(1, sizeof *ring);
    CHECK(ring);
    ring->lead = lead;
    ring->begun_ms = clock_mono_ms();
    queue_init(&ring->waiters);
    (void)snprintf(ring->path, sizeof ring->path, "%s/" DISK_KEY_FILE, lead->config->replica.data_dir);
    (void)snprintf(ring->lock, sizeof ring->lock, "%s/" DISK_LOCK_FILE, lead->config->replica.data_dir);
    (void)keys_merge(ring, NULL, 0);
    return ring;
}

void keyring_free(struct keyring *ring) {
    if (ring) explicit_bzero(ring, sizeof *ring);
    free(ring);
}

/* ---- the other masters ---- */

static struct holder *holder_find(const struct keyring *ring, uint64_t id) {
    for (unsigned i = 0; i < ring->holder_count; i++)
        if (ring->holders[i].id == id) return (struct holder *)(uintptr_t)&ring->holders[i];
    return NULL;
}

static uint32_t held_by(const struct keyring *ring, uint64_t id) {
    const struct holder *holder = holder_find(ring, id);
    return id == ring->lead->config->replica.node_id ? all_keys(ring) : holder ? holder->held : 0;
}

bool keyring_owes(const struct keyring *ring, uint64_t id) {
    return ring && held_by(ring, id) != all_keys(ring);
}

bool keyring_is_held(const struct keyring *ring, uint64_t id, const uint8_t key_id[16]) {
    const struct key *key = keys_find(&ring->keys, key_id);
    return key && (held_by(ring, id) >> (key - ring->keys.items) & 1);
}

bool keyring_has_retired(const struct keyring *ring, uint64_t id) {
    const struct holder *holder = holder_find(ring, id);
    for (unsigned i = 0; i < ring->keys.count; i++)
        if (seal_key_phase(ring->lead->state, ring->keys.items[i].id) == SEAL_KEY_RETIRED) return true;
    if (id == ring->lead->config->replica.node_id) return ring->has_retired;
    return !holder || !holder->held || holder->has_retired;
}

static void erasure_report_set(struct erasure_report *report, uint64_t digest, const char *error) {
    report->digest = digest;
    (void)snprintf(report->error, sizeof report->error, "%s", error ? error : "");
    (void)utf8_repair(report->error);
}

void keyring_erasure_set(struct keyring *ring, uint64_t digest, const char *error) {
    if (digest != ring->erasure.digest) ring->look_ms = 0;
    erasure_report_set(&ring->erasure, digest, error);
}

const char *keyring_erasure_pending(const struct keyring *ring, uint64_t id) {
    const struct holder *holder = holder_find(ring, id);
    const struct erasure_report *report = holder ? &holder->erasure : NULL;
    if (id == ring->lead->config->replica.node_id) report = &ring->erasure;
    if (!report) return "";
    return report->digest == retired_keys_digest(ring->lead->state) ? NULL : report->error;
}

/* `wanted` has a bit for each key that is sent itself. */
static void note_send(struct keyring *ring, uint64_t id, uint32_t wanted, uint32_t answers) {
    Conclave__Secrets__KeyNote note = CONCLAVE__SECRETS__KEY_NOTE__INIT;
    ProtobufCBinaryData held[KEYS_MAX], keys[KEYS_MAX];
    uint8_t packed[NOTE_BYTES];
    note.held = held;
    note.keys = keys;
    note.answers = answers;
    note.has_erased = ring->erasure.digest != 0;
    note.erased = ring->erasure.digest;
    note.erase_error = *ring->erasure.error ? ring->erasure.error : NULL;
    for (unsigned i = 0; i < ring->keys.count; i++) {
        struct key *key = &ring->keys.items[i];
        held[note.n_held++] = (ProtobufCBinaryData){sizeof key->id, key->id};
        if (wanted >> i & 1) keys[note.n_keys++] = (ProtobufCBinaryData){sizeof key->bytes, key->bytes};
    }
    replica_note(ring->lead->replica, id, packed, conclave__secrets__key_note__pack(&note, packed));
    explicit_bzero(packed, sizeof packed);
}

static void holders_ask(struct keyring *ring, bool all, uint64_t now_ms) {
    struct holder holders[REPLICA_MEMBERS_MAX];
    struct replica_status status;
    unsigned count = 0;
    replica_status(ring->lead->replica, &status);
    for (const struct replica_peer_status *p = status.peers; p < status.peers + status.peer_count; p++) {
        const struct holder *known = holder_find(ring, p->id);
        if (p->id == status.node_id) continue;
        struct holder *holder = &holders[count++];
        *holder = known ? *known : (struct holder){.id = p->id};
        bool lacks = p->connected && holder->held != all_keys(ring);
        if (!lacks || !holder->lacking_ms) holder->lacking_ms = lacks ? now_ms : 0;
        if (all || (lacks && now_ms < holder->lacking_ms + OVERDUE_MS)) note_send(ring, p->id, 0, ANSWERS_MAX);
    }
    memcpy(ring->holders, holders, count * sizeof *holders);
    ring->holder_count = count;
}

static bool majority_holds(const struct keyring *ring, unsigned key) {
    struct replica_status status;
    unsigned voters = 0, holders = 0;
    replica_status(ring->lead->replica, &status);
    for (const struct replica_peer_status *p = status.peers; p < status.peers + status.peer_count; p++) {
        voters += p->voter;
        holders += p->voter && (held_by(ring, p->id) >> key & 1);
    }
    return holders > voters / 2;
}

/* ---- sealing ---- */

uint64_t secrets_lost(const struct state *state, const struct keys *keys, const struct secret **ret_example) {
    uint64_t count = 0;
    for (const struct secret *s = NULL; (s = state_secret_next(state, s ? s->number : 0));)
        if (!keys_find(keys, s->key_id) && count++ == 0 && ret_example) *ret_example = s;
    return count;
}

/* Right after its start, a master does not take a key for lost. */
static bool keys_may_arrive(const struct keyring *ring) {
    const struct seal_key *current = seal_key_in(ring->lead->state, SEAL_KEY_CURRENT);
    if (clock_mono_ms() >= ring->begun_ms + ARRIVAL_MS) return false;
    return (current && !keys_find(&ring->keys, current->id)) || secrets_lost(ring->lead->state, &ring->keys, NULL) > 0;
}

/* All masters prefer the same key, in whatever order they have got theirs. Returns NULL if none may seal. */
static const struct key *key_preferred(const struct keyring *ring) {
    const struct state *state = ring->lead->state;
    const struct seal_key *current = seal_key_in(state, SEAL_KEY_CURRENT);
    const struct secret *oldest = state_secret_next(state, 0);
    const struct key *key = current ? keys_find(&ring->keys, current->id) : NULL;
    if (key) return key;
    key = oldest ? keys_find(&ring->keys, oldest->key_id) : NULL;
    if (key && seal_key_phase(state, key->id) == SEAL_KEY_UNLISTED) return key;
    for (key = ring->keys.items; key < ring->keys.items + ring->keys.count; key++)
        if (seal_key_phase(state, key->id) == SEAL_KEY_UNLISTED) return key;
    return NULL;
}

static bool is_settled(const struct keyring *ring) {
    const struct key *key = key_preferred(ring);
    return !keys_may_arrive(ring) && (!key || majority_holds(ring, (unsigned)(key - ring->keys.items)));
}

int keyring_add(struct keyring *ring, const struct key *key, struct err *err) {
    const ProtobufCBinaryData bytes = {.len = sizeof key->bytes, .data = (uint8_t *)(uintptr_t)key->bytes};
    if (keys_merge(ring, &bytes, 1) != 0) return err_set(err, ERR_IO, "%s", ring->failure.text);
    if (!keys_find(&ring->keys, key->id))
        return err_set(err, ERR_LIMIT, "%.150s already has %d keys", ring->path, KEYS_MAX);
    holders_ask(ring, true, clock_mono_ms());
    return 0;
}

void keyring_export(const struct keyring *ring, char ret[KEYS_TEXT_BYTES]) {
    struct keys keys = ring->keys;
    (void)keys_filter(&keys, ring->lead->state, SEAL_KEY_STAGED);
    (void)keys_filter(&keys, ring->lead->state, SEAL_KEY_RETIRED);
    keys_print(&keys, ret);
    explicit_bzero(&keys, sizeof keys);
}

int keyring_sealer(struct keyring *ring, const struct key **ret, struct err *err) {
    if (!key_preferred(ring) && !keys_may_arrive(ring) && keys_merge(ring, NULL, 0) == 0 && !key_preferred(ring)) {
        uint8_t bytes[SEAL_KEY_BYTES];
        random_bytes(bytes, sizeof bytes);
        if (keys_merge(ring, &(ProtobufCBinaryData){sizeof bytes, bytes}, 1) == 0)
            holders_ask(ring, true, clock_mono_ms());
        explicit_bzero(bytes, sizeof bytes);
    }
    if (!key_preferred(ring) && ring->failure.code)
        return err_set(err, ERR_IO, "The leader cannot store the secrets encryption key: %.180s", ring->failure.text);
    if (!key_preferred(ring) || !is_settled(ring))
        return err_set(err, ERR_BUSY,
                       "The secrets encryption key has not been replicated to a majority of the masters: try again");
    *ret = key_preferred(ring);
    return 0;
}

void keyring_await(struct keyring *ring, struct key_waiter *waiter) {
    waiter->until_ms = clock_mono_ms() + KEYRING_WAIT_MS;
    queue_push(&ring->waiters, &waiter->in_ring);
}

static void waiters_wake(struct keyring *ring, uint64_t now_ms) {
    while (!queue_empty(&ring->waiters)) {
        struct key_waiter *waiter = QUEUE_ENTRY(ring->waiters.next, struct key_waiter, in_ring);
        if (now_ms < waiter->until_ms && ring->lead->current && !is_settled(ring)) return;
        queue_remove(&waiter->in_ring);
        waiter->done(waiter);
    }
}

/* ---- events ---- */

static void note_follow(struct keyring *ring, uint64_t id, const Conclave__Secrets__KeyNote *note) {
    struct holder *holder = holder_find(ring, id);
    uint32_t held = 0;
    bool has_retired = false;
    retired_keys_forget(ring);
    const unsigned before = ring->keys.count;
    if (note->n_keys) (void)keys_merge(ring, note->keys, note->n_keys);
    for (size_t i = 0; i < note->n_held; i++) {
        const struct key *key = note->held[i].len == 16 ? keys_find(&ring->keys, note->held[i].data) : NULL;
        if (key) held |= 1u << (key - ring->keys.items);
        has_retired |=
            note->held[i].len == 16 && seal_key_phase(ring->lead->state, note->held[i].data) == SEAL_KEY_RETIRED;
    }
    if (holder) holder->held = held;
    if (holder) holder->has_retired = has_retired;
    if (holder) erasure_report_set(&holder->erasure, note->erased, note->erase_error);
    bool news = note->answers == ANSWERS_MAX || ring->keys.count > before || held != all_keys(ring);
    if (news && note->answers > 0 && note->answers <= ANSWERS_MAX)
        note_send(ring, id, all_keys(ring) & ~held, note->answers - 1);
}

void keyring_note_take(struct keyring *ring, uint64_t id, const uint8_t *data, size_t len) {
    struct arena arena;
    arena_init(&arena, NOTE_ARENA);
    const Conclave__Secrets__KeyNote *note =
        len <= NOTE_BYTES ? protobuf_load(&conclave__secrets__key_note__descriptor, data, len, &arena) : NULL;
    if (note) note_follow(ring, id, note);
    arena_done(&arena);
}

void keyring_tick(struct keyring *ring, uint64_t now_ms) {
    retired_keys_forget(ring);
    bool looks = now_ms >= ring->look_ms;
    if (looks) ring->look_ms = now_ms + LOOK_MS;
    if (looks &&
        (ring->keys.count || ring->has_retired || ring->failure.code || state_secret_count(ring->lead->state) ||
         state_environment_count(ring->lead->state) || state_has_certificates(ring->lead->state)))
        (void)keys_merge(ring, NULL, 0);
    if (ring->keys.count && (looks || now_ms >= ring->ask_ms)) {
        ring->ask_ms = now_ms + ASK_MS;
        holders_ask(ring, looks, now_ms);
    }
    waiters_wake(ring, now_ms);
}

void keyring_alarms(const struct keyring *ring, struct alarms *ret) {
    const char *repair = "repair " DISK_KEY_FILE " in the master's data directory; see the master's log for details";
    const struct secret *example = NULL;
    uint64_t now_ms = clock_mono_ms();
    uint64_t lost =
        ring->lead->current && !keys_may_arrive(ring) ? secrets_lost(ring->lead->state, &ring->keys, &example) : 0;
    if (lost)
        alarms_add(ret, ALARM_SECRETS_LOST, 0,
                   "append the saved key to " DISK_KEY_FILE
                   " in a master's data directory, or set the secrets again; list them with conclave secret ls",
                   "the leader has no encryption key for %" PRIu64
                   " secret versions, including %.100s, so copies that mount them cannot start",
                   lost, example->name);
    if (*ring->erasure.error)
        alarms_add(ret, ALARM_SECRET_KEY, 0, "remove the cause; the master retries automatically",
                   "cannot erase the values that a retired key opens: %.180s", ring->erasure.error);
    if (ring->failure.code)
        alarms_add(ret, ALARM_SECRET_KEY, 0, repair, "cannot store the secrets encryption key: %.180s",
                   ring->failure.text);
    for (const struct holder *h = ring->holders; ring->lead->current && h < ring->holders + ring->holder_count; h++)
        if (h->lacking_ms && now_ms >= h->lacking_ms + OVERDUE_MS)
            alarms_add(ret, ALARM_SECRET_KEY, h->lacking_ms, repair,
                       "master %" PRIu64 " is not accepting the secrets encryption key", h->id);
}
