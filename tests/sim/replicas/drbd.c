/* SPDX-License-Identifier: Apache-2.0
 * What DRBD 8.4 does with protocol C, --fencing=resource-and-stonith and --on-io-error=detach, as far as it decides
 * which writes are acknowledged and which data survive. */
#include "model.h"

#define KO_MS 7600 /* ko-count times timeout */

static struct host *peer_of(const struct host *h) {
    return &model.hosts[h->device.peer];
}

static bool is_attached(const struct host *h) {
    return h->device.disk > DISK_DISKLESS;
}

static bool reaches(const struct host *a, const struct host *b) {
    return host_computes(a) && host_computes(b) && !lasts(a->cut_ms) && !lasts(b->cut_ms);
}

static bool session_works(const struct host *h) {
    const struct device *d = &h->device, *other = &peer_of(h)->device;
    return d->link == LINK_CONNECTED && other->link == LINK_CONNECTED && d->session == other->session &&
           reaches(h, peer_of(h));
}

/* ---- the bitmap ---- */

static void row_set(struct rows *rows, unsigned row) {
    rows->bits[row / 64] |= UINT64_C(1) << row % 64;
}

static void marks_fill(struct disk *disk) {
    memset(&disk->marks, 0xff, sizeof disk->marks);
}

static uint64_t marked_bytes(const struct disk *disk) {
    uint64_t count = 0;
    for (size_t i = 0; i < ROWS / 64; i++)
        if (disk->marks.bits[i]) count += (uint64_t)__builtin_popcountll(disk->marks.bits[i]);
    return count * (disk->device_bytes / ROWS);
}

/* Each extent of the activity log has 8 rows. */
struct disk drbd_disk_after_crash(const struct host *h) {
    struct disk disk = h->disk;
    if (!h->device.primary || !is_attached(h)) return disk;
    disk.crashed = true;
    for (unsigned i = 0; i < 8; i++)
        row_set(&disk.marks, disk.last_row / 8 * 8 + i);
    return disk;
}

/* ---- generations ---- */

static void history_add(struct disk *disk, uint64_t id) {
    if (id) disk->history[disk->history_count++ % HISTORY] = id;
}

static void generation_begin(struct host *h) {
    if (!is_attached(h) || h->disk.bitmap) return;
    h->disk.bitmap = h->disk.current;
    h->device.exposed = h->disk.current = ++model.serial;
}

static bool descends(const struct disk *disk, const struct disk *from) {
    for (unsigned i = 0; i < HISTORY; i++)
        if (disk->history[i] == from->current) return true;
    return disk->bitmap == from->current;
}

enum { A_IS_SOURCE = 1, B_IS_SOURCE = -1, SPLIT_BRAIN = 100 };

static int generations_compare(const struct host *a, const struct host *b) {
    const struct disk *x = &a->disk, *y = &b->disk;
    if (x->inconsistent || y->inconsistent) return y->inconsistent - x->inconsistent;
    if (x->current == y->current && !x->bitmap != !y->bitmap) return x->bitmap ? A_IS_SOURCE : B_IS_SOURCE;
    if (x->current == y->current && (x->crashed || y->crashed) && a->device.primary != b->device.primary)
        return a->device.primary - b->device.primary;
    if (x->current == y->current) return x->crashed && y->crashed ? A_IS_SOURCE : x->crashed - y->crashed;
    if (descends(x, y)) return A_IS_SOURCE;
    if (descends(y, x)) return B_IS_SOURCE;
    return a->device.discards == b->device.discards ? SPLIT_BRAIN : b->device.discards - a->device.discards;
}

/* ---- the link ---- */

static void disk_state_set(struct host *h, enum replica_disk state) {
    h->device.disk = state;
    h->disk.inconsistent = state == DISK_INCONSISTENT;
    h->disk.outdated = state == DISK_OUTDATED;
}

/* A side whose peer has lost its disk begins a new generation, and that is what a primary then shows. */
static void state_learn(struct host *h, struct host *peer) {
    bool is_news = peer->device.disk == DISK_DISKLESS && h->device.peer_disk != DISK_DISKLESS;
    h->device.peer_disk = peer->device.disk;
    if (!is_news || h->device.disk != DISK_UP_TO_DATE || !(h->device.primary || peer->device.primary)) return;
    generation_begin(h);
    peer->device.exposed = h->disk.current;
}

static void states_exchange(struct host *a, struct host *b) {
    state_learn(a, b);
    state_learn(b, a);
}

/* The blocks are copied at the end, except for block 0, which holds no row. */
static void resync_begin(struct host *target, struct host *source) {
    struct disk *to = &target->disk, *from = &source->disk;
    bool adjacent = to->current == from->current || to->current == from->bitmap ||
                    (to->bitmap && (to->bitmap == from->bitmap || to->bitmap == from->current));
    if (!adjacent) marks_fill(to);
    for (size_t i = 0; i < ROWS / 64; i++)
        from->marks.bits[i] = to->marks.bits[i] |= from->marks.bits[i];
    from->marks.bits[0] = to->marks.bits[0] &= ~UINT64_C(1);
    disk_state_set(target, DISK_INCONSISTENT);
    target->device.synced_ms = after_ms(TICK_MS, chance(20) ? 6000 : 800);
}

/* The device takes the size of the smaller disk, but DRBD never shrinks one that has usable data. */
static bool sizes_negotiate(struct host *a, struct host *b) {
    struct disk *x = &a->disk, *y = &b->disk;
    if (!is_attached(a) || !is_attached(b)) return true;
    uint64_t size = x->backing_bytes < y->backing_bytes ? x->backing_bytes : y->backing_bytes;
    if ((size < x->device_bytes && !x->inconsistent) || (size < y->device_bytes && !y->inconsistent)) {
        model.size_refusals++;
        return false;
    }
    x->device_bytes = y->device_bytes = size;
    return true;
}

/* Returns false if DRBD refuses. */
static bool disks_negotiate(struct host *a, struct host *b) {
    struct host *const both[] = {a, b};
    if (!sizes_negotiate(a, b)) return false;
    int source = is_attached(a) && is_attached(b) ? generations_compare(a, b) : 0;
    struct host *target = source == A_IS_SOURCE ? b : source == B_IS_SOURCE ? a : NULL;
    if (source == SPLIT_BRAIN || (target && target->device.primary && target->device.disk >= DISK_CONSISTENT))
        return false;
    for (unsigned i = 0; i < 2; i++)
        if (both[i]->device.primary && !is_attached(both[i]) && both[!i]->disk.current != both[i]->device.exposed)
            return false;
    for (unsigned i = 0; i < 2; i++)
        if (both[i]->device.disk > DISK_INCONSISTENT) disk_state_set(both[i], DISK_UP_TO_DATE);
    if (target) resync_begin(target, target == a ? b : a);
    states_exchange(a, b);
    return true;
}

static void handshake(struct host *a, struct host *b) {
    bool agreed = !memcmp(a->device.secret, b->device.secret, 16) && !(a->device.primary && b->device.primary) &&
                  !(a->device.discards && b->device.discards) && a->device.checksums == b->device.checksums &&
                  disks_negotiate(a, b);
    SAY("h%u and h%u %s", a->index, b->index, agreed ? "are connected" : "refuse each other");
    a->device.link = b->device.link = agreed ? LINK_CONNECTED : LINK_STANDALONE;
    a->device.session = b->device.session = ++model.serial;
    if (agreed) a->device.suspended = b->device.suspended = a->device.discards = b->device.discards = false;
}

static void link_lose(struct host *h, enum side_link next) {
    struct device *d = &h->device;
    bool was_connected = d->link == LINK_CONNECTED;
    d->link = next;
    d->notice_ms = d->synced_ms = d->verified_ms = d->waiting_ms = 0;
    if (!was_connected) return;
    if (d->peer_disk != DISK_INCONSISTENT && d->peer_disk != DISK_OUTDATED) d->peer_disk = DISK_UNKNOWN;
    d->suspended = d->primary && d->peer_disk == DISK_UNKNOWN && d->disk >= DISK_CONSISTENT;
    if (d->primary && !d->suspended) generation_begin(h);
    SAY("h%u has lost its peer%s", h->index, d->suspended ? ", and suspends writes" : "");
}

static void resync_end(struct host *target, struct host *source) {
    history_add(&source->disk, source->disk.bitmap);
    source->disk.bitmap = 0;
    source->disk.crashed = false;
    struct rows rows;
    for (size_t i = 0; i < ROWS / 64; i++) {
        uint64_t marked = source->disk.marks.bits[i] | target->disk.marks.bits[i];
        rows.bits[i] = (source->disk.rows.bits[i] & marked) | (target->disk.rows.bits[i] & ~marked);
    }
    source->disk.marks = (struct rows){0};
    const uint64_t backing_bytes = target->disk.backing_bytes;
    target->disk = source->disk;
    target->disk.backing_bytes = backing_bytes;
    target->disk.rows = rows;
    target->device.exposed = source->disk.current;
    target->device.synced_ms = 0;
    disk_state_set(target, DISK_UP_TO_DATE);
    states_exchange(target, source);
    SAY("h%u has caught up", target->index);
}

/* A disconnect that is over before the agent notices it aborts the verify without a trace. */
static void verify_end(struct host *h, struct host *peer) {
    h->device.verified_ms = 0;
    if (!is_attached(h) || !is_attached(peer) || chance(15)) return;
    h->device.read_sectors += (uint32_t)(h->disk.device_bytes / 512);
    for (size_t i = 0; i < ROWS / 64; i++) {
        uint64_t differing = h->disk.rows.bits[i] ^ peer->disk.rows.bits[i];
        h->disk.marks.bits[i] |= differing;
        peer->disk.marks.bits[i] |= differing;
    }
}

static void link_tick(struct host *h) {
    struct device *d = &h->device;
    struct host *peer = peer_of(h);
    bool hung = lasts(h->hung_ms) || lasts(peer->hung_ms);
    if (!hung && d->link == LINK_CONNECTING && peer->device.link == LINK_CONNECTING && peer->device.peer == h->index &&
        reaches(h, peer) && chance(15))
        handshake(h, peer);
    if (d->link != LINK_CONNECTED) return;
    if (session_works(h)) {
        d->notice_ms = 0;
        states_exchange(h, peer);
        if (peer->device.disk != DISK_UP_TO_DATE) d->synced_ms = 0;
        if (d->synced_ms && !lasts(d->synced_ms) && !hung) resync_end(h, peer);
        if (d->verified_ms && !lasts(d->verified_ms) && !hung) verify_end(h, peer);
        d->waiting_ms = d->pending && lasts(peer->hung_ms) ? d->waiting_ms + TICK_MS : 0;
        if (d->waiting_ms >= KO_MS) link_lose(h, LINK_CONNECTING);
    } else if (!d->notice_ms) {
        d->notice_ms = after_ms(0, 3500);
    } else if (!lasts(d->notice_ms)) {
        link_lose(h, LINK_CONNECTING);
    }
}

/* ---- writes ---- */

/* The disk keeps no trace of it. */
static void disk_fail(struct host *h) {
    SAY("the disk of h%u is detached", h->index);
    h->disk = drbd_disk_after_crash(h);
    h->device.disk = DISK_DISKLESS;
    h->device.synced_ms = 0;
    if (session_works(h)) states_exchange(h, peer_of(h));
}

static void row_store(struct host *h, unsigned row) {
    if (is_attached(h) && lasts(h->failing_ms)) disk_fail(h);
    if (!is_attached(h) || lasts(h->hung_ms)) return;
    row_set(&h->disk.rows, row);
    h->disk.last_row = row;
}

static void acknowledge(const struct host *h, const struct host *holder, unsigned row) {
    if (!has_every_row(&holder->disk)) {
        SAY("h%u acknowledges a row, and lacks earlier ones", h->index);
        if (!loss_is_excused()) model.broken = "synced_writes_stay";
        model.excused_losses++;
        for (size_t i = 0; i < ROWS / 64; i++)
            model.acknowledged.bits[i] &= holder->disk.rows.bits[i];
    }
    if (h->disk.device_bytes < holder->disk.file_system_bytes && is_attached(h)) model.broken = "file_system_fits";
    row_set(&model.acknowledged, row);
    if (h != model.master_rollbacks.discarded) row_set(&model.master_rollbacks.written, row);
    model.acknowledged_count++;
    model.acknowledged_ms = model.now_ms;
}

static bool completes_writes(const struct host *h) {
    const struct device *d = &h->device;
    if (lasts(h->hung_ms) || (d->link == LINK_CONNECTED && lasts(peer_of(h)->hung_ms))) return false;
    return host_computes(h) && d->primary && !d->suspended && (d->link != LINK_CONNECTED || session_works(h));
}

static void write_complete(struct host *h) {
    struct device *d = &h->device;
    if (!d->pending || !completes_writes(h)) return;
    if (d->link == LINK_CONNECTED) row_store(peer_of(h), d->pending);
    const struct host *holder = d->disk != DISK_UP_TO_DATE && d->link == LINK_CONNECTED ? peer_of(h) : h;
    row_store(h, d->pending);
    bool on_peer = d->link == LINK_CONNECTED && is_attached(peer_of(h));
    if (is_attached(h) != on_peer) row_set(on_peer ? &peer_of(h)->disk.marks : &h->disk.marks, d->pending);
    if (d->writer && holder->device.disk == DISK_UP_TO_DATE) acknowledge(h, holder, d->pending);
    d->pending = 0;
}

static void writer_tick(struct host *h) {
    struct device *d = &h->device;
    if (d->writer && !d->pending && !d->suspended && model.row + 1 < ROWS) row_store(h, d->pending = ++model.row);
    write_complete(h);
}

void drbd_tick(void) {
    unsigned writers = 0;
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++) {
        if (!host_computes(h) || !h->device.exists) continue;
        link_tick(h);
        writer_tick(h);
        writers += h->device.writer && completes_writes(h) && h->device.disk == DISK_UP_TO_DATE;
    }
    if (writers > 1 && !model.master_rollbacks.forked) model.broken = "one_primary";
}

/* ---- commands ---- */

void drbd_power_cut(struct host *h) {
    h->disk = drbd_disk_after_crash(h);
    h->device = (struct device){0};
}

const char *drbd_attach(struct host *h, bool may_be_blank, uint64_t size) {
    struct device *d = &h->device;
    if (lasts(h->failing_ms)) return "Input/output error";
    if (!h->disk.exists && !may_be_blank) return "its files are missing";
    if (!h->disk.exists) {
        h->disk = (struct disk){.exists = true, .inconsistent = true, .backing_bytes = size, .device_bytes = size};
        marks_fill(&h->disk);
    }
    if (is_attached(h)) return NULL;
    bool negotiates = d->link == LINK_CONNECTED;
    if ((negotiates && !session_works(h)) || (d->primary && d->peer_disk != DISK_UP_TO_DATE))
        return "it has no access to current data";
    bool was_primary = d->primary;
    d->exists = true;
    d->disk = h->disk.inconsistent ? DISK_INCONSISTENT : h->disk.outdated ? DISK_OUTDATED : DISK_CONSISTENT;
    d->primary = false; /* A disk that is being attached may become the target. */
    bool agreed = !negotiates || disks_negotiate(h, peer_of(h));
    d->primary = was_primary;
    if (!agreed) d->disk = DISK_DISKLESS;
    return agreed ? NULL : "its peer refuses the disk";
}

const char *drbd_connect(struct host *h, unsigned peer, const uint8_t secret[16], bool discards, bool checksums) {
    struct device *d = &h->device;
    if (d->link != LINK_STANDALONE || (discards && d->primary)) return "it cannot connect";
    d->link = LINK_CONNECTING;
    d->peer = peer;
    d->discards = discards;
    d->checksums = checksums;
    memcpy(d->secret, secret, sizeof d->secret);
    return NULL;
}

void drbd_disconnect(struct host *h) {
    link_lose(h, LINK_STANDALONE);
}

const char *drbd_promote(struct host *h, bool fenced, bool forced) {
    struct device *d = &h->device;
    bool connected = d->link == LINK_CONNECTED;
    if (connected && (!session_works(h) || peer_of(h)->device.primary)) return "its peer refuses";
    if (!connected && fenced && d->peer_disk == DISK_UNKNOWN) return "its peer is not fenced";
    bool reads_from_peer = connected && d->disk == DISK_INCONSISTENT && d->peer_disk == DISK_UP_TO_DATE;
    if (d->disk < DISK_CONSISTENT && !(forced && is_attached(h)) && !reads_from_peer) return "it needs up-to-date data";
    if (!reads_from_peer) disk_state_set(h, DISK_UP_TO_DATE);
    d->primary = true;
    d->discards = false;
    d->exposed = h->disk.current;
    if (!connected || d->peer_disk == DISK_DISKLESS) generation_begin(h);
    return NULL;
}

void drbd_resume(struct host *h) {
    if (!h->device.suspended) return;
    h->device.suspended = false;
    generation_begin(h);
    write_complete(h);
}

void drbd_demote(struct host *h) {
    struct device *d = &h->device;
    d->open = false;
    if (model.bug == BUG_RESUMES_BEFORE_KILL) drbd_resume(h);
    d->writer = false;
    if (d->link == LINK_CONNECTED && !session_works(h)) link_lose(h, LINK_CONNECTING);
    drbd_resume(h);
    write_complete(h);
    if (d->pending && is_attached(h)) row_set(&h->disk.marks, d->pending);
    d->pending = 0;
    d->primary = false;
}

const char *drbd_verify(struct host *h) {
    if (!session_works(h) || h->device.synced_ms || peer_of(h)->device.synced_ms) return "it needs an idle connection";
    h->device.verified_ms = after_ms(TICK_MS, chance(20) ? 6000 : 800);
    model.verifies++;
    return NULL;
}

/* Block 0 stands for the new blocks, which a forced resize marks. */
const char *drbd_resize(struct host *h, const struct replica_metadata *metadata) {
    const struct side_facts f = drbd_facts(h);
    if (!is_attached(h) || lasts(h->failing_ms)) return "Input/output error";
    if (h->disk.backing_bytes < metadata->order.view.size) {
        if (lasts(h->full_ms)) return "No space left on device";
        h->disk.backing_bytes = metadata->order.view.size;
    }
    if (f.primary && session_works(h) && f.peer_disk == DISK_UP_TO_DATE && !f.resyncing && !f.verifying) {
        (void)sizes_negotiate(h, peer_of(h));
    } else if (side_may_force_resize(metadata, &f) && h->disk.device_bytes < h->disk.backing_bytes) {
        h->disk.device_bytes = h->disk.backing_bytes;
        row_set(&h->disk.marks, 0);
        model.lone_resizes++;
    }
    return NULL;
}

const char *drbd_file_system_grow(struct host *h) {
    if (!is_attached(h) || !h->device.primary) return "Input/output error";
    if (h->disk.file_system_bytes < h->disk.device_bytes) h->disk.file_system_bytes = h->disk.device_bytes;
    if (session_works(h) && is_attached(peer_of(h))) peer_of(h)->disk.file_system_bytes = h->disk.file_system_bytes;
    return NULL;
}

void drbd_invalidate(struct host *h) {
    disk_state_set(h, DISK_INCONSISTENT);
    marks_fill(&h->disk);
}

/* A secondary that leaves in good order becomes outdated, and its primary goes on without suspending. */
void drbd_down(struct host *h) {
    if (session_works(h) && peer_of(h)->device.primary) {
        if (h->device.disk == DISK_UP_TO_DATE && peer_of(h)->device.disk == DISK_UP_TO_DATE)
            disk_state_set(h, DISK_OUTDATED);
        states_exchange(h, peer_of(h));
        link_lose(peer_of(h), LINK_CONNECTING);
    }
    h->device = (struct device){0};
}

struct side_facts drbd_facts(const struct host *h) {
    const struct device *d = &h->device, *other = &peer_of(h)->device;
    bool connected = d->link == LINK_CONNECTED;
    return (struct side_facts){.exists = d->exists,
                               .link = d->link,
                               .disk = d->exists ? d->disk : DISK_DISKLESS,
                               .peer_disk = d->peer_disk,
                               .primary = d->primary,
                               .peer_primary = connected && other->primary,
                               .suspended = d->suspended,
                               .resyncing = connected && (d->synced_ms || other->synced_ms),
                               .verifying = connected && (d->verified_ms || other->verified_ms),
                               .read_sectors = d->read_sectors,
                               .received_kb = h->disk.last_row,
                               .out_of_sync = is_attached(h) ? marked_bytes(&h->disk) : 0,
                               .files_busy = h->jobs[LANE_FILES].action != ACT_NOTHING,
                               .device_bytes = d->exists ? h->disk.device_bytes : 0,
                               .backing_bytes = is_attached(h) ? h->disk.backing_bytes : 0,
                               .open = d->open,
                               .in_use = d->writer,
                               .plain_kept = h->has_plain,
                               .halts = h->halts};
}
