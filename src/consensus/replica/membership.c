/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/membership.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/log.h"
#include "consensus/peers/peers.h"

void membership_init(struct membership *m, struct local *local) {
    *m = (struct membership){.local = local};
}

/* ---- whom we talk to ---- */

struct contacts {
    unsigned n;
    struct {
        uint64_t id;
        const char *address;
    } items[MEMBERSHIP_CONTACTS_MAX];
};

/* The first address of an id counts. */
static void contacts_add(struct contacts *c, uint64_t id, const char *address) {
    for (unsigned i = 0; i < c->n; i++)
        if (c->items[i].id == id) return;
    CHECK(c->n < sizeof c->items / sizeof *c->items);
    c->items[c->n].id = id;
    c->items[c->n++].address = address;
}

/* Those that count as members for the guard, although the configuration of our log may not name them. */
static void guard_follow(const struct membership *m) {
    uint64_t ids[2 * PEER_CONFIGURATION_MAX];
    _Static_assert(sizeof ids / sizeof *ids <= GUARD_INTRODUCED_MAX, "the guard takes all");
    unsigned n = 0;
    if (m->recalled) {
        guard_introduce(m->local->guard, m->contacts,
                        m->contact_count < GUARD_INTRODUCED_MAX ? m->contact_count : GUARD_INTRODUCED_MAX);
        return;
    }
    for (unsigned i = 0; i < m->introduced.n; i++)
        ids[n++] = m->introduced.items[i].id;
    for (unsigned i = 0; i < m->committed.n; i++)
        ids[n++] = m->committed.items[i].id;
    guard_introduce(m->local->guard, ids, n);
}

static void peers_follow(struct membership *m) {
    const struct raft_configuration *ours = core_members(&m->local->core);
    const struct replica_config *given = &m->local->config;
    struct contacts contacts = {0};
    struct err err;
    for (unsigned i = 0; i < m->introduced.n; i++)
        contacts_add(&contacts, m->introduced.items[i].id, m->introduced.items[i].address);
    for (unsigned i = 0; m->recalled && i < m->recalled->n && m->recalled->index > core_last_index(&m->local->core);
         i++)
        contacts_add(&contacts, m->recalled->items[i].id, m->recalled->items[i].address);
    for (unsigned i = 0; i < ours->n && i < PEER_CONFIGURATION_MAX; i++)
        contacts_add(&contacts, ours->servers[i].id, ours->servers[i].address);
    /* What we were started with counts while there is no log, as after a reinstall. */
    for (unsigned i = 0; (ours->n == 0 || m->recalled) && i < given->member_count; i++)
        contacts_add(&contacts, given->members[i].id, given->members[i].address);
    for (unsigned i = 0; i < m->committed.n; i++)
        contacts_add(&contacts, m->committed.items[i].id, m->committed.items[i].address);
    for (unsigned i = 0; i < contacts.n; i++)
        m->contacts[i] = contacts.items[i].id;
    m->contact_count = contacts.n;
    guard_follow(m);
    peers_members_keep(m->local->peers, m->contacts, contacts.n);
    for (unsigned i = 0; i < contacts.n; i++)
        if (peers_member_set(m->local->peers, contacts.items[i].id, contacts.items[i].address, &err) != 0)
            log_event(LOG_ERROR, "member_unusable", "text=\"%s\"", err.text);
}

/* ---- what is committed ---- */

/* The index of our configuration, if it is known to be committed; else 0. After a restart the core takes the last one
 * of the log for committed, whatever it is. */
static uint64_t committed_configuration(const struct membership *m) {
    const struct raft *core = &m->local->core;
    bool committed = core_members_uncommitted_index(core) == 0 && core_members_index(core) <= core_commit_index(core);
    return committed && core_members(core)->n > 0 ? core_members_index(core) : 0;
}

/* A leader begins a change only after the previous one is committed. Returns that one's index, or else `lowest`. */
static uint64_t change_before(const struct raft *core, uint64_t index, uint64_t lowest) {
    while (--index > lowest) {
        const struct raft_entry *entry = core_entry(core, index);
        if (entry && entry->type == RAFT_CHANGE) break;
    }
    return index;
}

/* Keeps the newest configuration that is committed for certain: ours, or the one before it. */
static void note_committed(struct membership *m) {
    const struct raft *core = &m->local->core;
    uint64_t committed = committed_configuration(m), before = core_members_index(core);
    const uint64_t uncommitted = core_members_uncommitted_index(core);
    if (uncommitted > before && uncommitted != m->seen_uncommitted) before = change_before(core, uncommitted, before);
    if (committed != 0 && committed != m->committed.index) {
        (void)peer_members_from(core_members(core), committed, &m->committed);
    } else if (uncommitted > before && before > m->committed.index) {
        const struct raft_entry *entry = core_entry(core, before);
        if (entry) (void)peer_members_from_entry(entry->buf.base, entry->buf.len, before, &m->committed);
    }
}

void membership_loaded(struct membership *m, const struct raft_snapshot *snapshot, uint64_t first,
                       const struct raft_entry *entries, size_t n) {
    struct peer_members found;
    uint64_t last = 0;
    for (size_t i = n; i > 0; i--) { /* the last one, then the one before it */
        if (entries[i - 1].type != RAFT_CHANGE) continue;
        uint64_t index = first + i - 1;
        if (last == 0) {
            last = index;
        } else if (peer_members_from_entry(entries[i - 1].buf.base, entries[i - 1].buf.len, index, &found)) {
            m->committed = found;
            break;
        }
    }
    if (snapshot && snapshot->configuration_index > m->committed.index)
        (void)peer_members_from(&snapshot->configuration, snapshot->configuration_index, &m->committed);
}

void membership_recall(struct membership *m, const struct peer_members *members) {
    m->recalled = members;
    m->followed = false;
}

void membership_follow(struct membership *m) {
    const struct raft *core = &m->local->core;
    uint64_t before = m->committed.index;
    note_committed(m);
    if (!m->followed || before != m->committed.index || core_members_index(core) != m->seen ||
        core_members_uncommitted_index(core) != m->seen_uncommitted) {
        m->followed = true;
        m->seen = core_members_index(core);
        m->seen_uncommitted = core_members_uncommitted_index(core);
        if (core_members_index(core) >= m->introduced.index) m->introduced = (struct peer_members){0};
        peers_follow(m);
    }
    uint64_t committed = committed_configuration(m);
    if (committed != 0 && m->introduced.index != 0 && m->introduced.index <= committed) {
        m->introduced = (struct peer_members){0};
        peers_follow(m);
    }
    /* A master that has lost its log may know nobody, and there may be no leader to commit anything. */
    if (committed == 0 && m->committed.index > m->shown) peers_members_show(m->local->peers, &m->committed);
    if (committed == 0 || committed == m->shown) return;
    struct peer_members members;
    m->shown = committed;
    if (!peer_members_from(core_members(core), committed, &members)) return;
    peers_members_show(m->local->peers, &members);
    log_event(LOG_INFO, "members", "index=%" PRIu64 " count=%u", committed, members.n);
}

/* ---- what the peers say ---- */

void membership_introduced(struct membership *m, uint64_t from, const struct peer_members *members) {
    if (!local_runs(m->local) || !m->local->core_ready) return;
    /* The committed configuration from the disk counts even before the commit index is known. Otherwise a master that
     * was removed long ago could get in by showing its old configuration. */
    uint64_t committed = committed_configuration(m),
             ours = committed > m->committed.index ? committed : m->committed.index;
    bool newer = members->index > ours && members->index > m->introduced.index &&
                 members->index != core_members_uncommitted_index(&m->local->core);
    if (!newer || !peer_members_find(members, from) || !peer_members_find(members, m->local->id)) return;
    log_event(LOG_INFO, "members_shown", "by=%" PRIu64 " index=%" PRIu64 " ours=%" PRIu64, from, members->index,
              core_members_index(&m->local->core));
    m->introduced = *members;
    peers_follow(m);
}

void membership_removed(struct membership *m, uint64_t by, uint64_t index) {
    if (m->local->closing || !core_member(&m->local->core, m->local->id)) return; /* we wait to be added */
    /* Nobody who was removed comes back, so any committed configuration with us in it is enough to compare with. */
    bool committed = peer_members_find(&m->committed, m->local->id) != NULL;
    uint64_t known = committed ? m->committed.index : core_members_index(&m->local->core);
    if (index <= known || index <= m->introduced.index) return; /* it knows less than we do */
    local_fail(m->local, 0,
               "node %" PRIu64 " was removed from the cluster (reported by member %" PRIu64 ", log entry %" PRIu64
               "); its data directory and ID cannot be reused",
               m->local->id, by, index);
}

uint64_t membership_highest_id(const struct membership *m) {
    const struct raft_configuration *members = core_members(&m->local->core);
    uint64_t highest = m->local->id;
    for (unsigned i = 0; i < members->n; i++)
        if (members->servers[i].id > highest) highest = members->servers[i].id;
    return highest;
}
