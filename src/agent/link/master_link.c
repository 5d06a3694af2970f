/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/master_link.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/link/master_list.h"
#include "agent/link/search.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/ipv4.h"
#include "base/log.h"
#include "base/rng.h"
#include "net/http_guard.h"
#include "wire/arena.h"
#include "wire/protobuf.h"

#define CONN_MAGIC       0x434f4e4eu
#define BACKOFF_FIRST_MS 20
#define BACKOFF_MAX_MS   500
#define ASKED_MS         1000 /* a master that does not answer a Hello is left */
#define TIMEOUTS_MAX     2    /* that double that time: see patience_ms */
#define REDIRECT_MS      250  /* a master that does not know the leader is left, after this */
#define CURRENT_MS       5000 /* a leader that is not current yet is waited for */
#define WATCH_RETRY_MS   200
#define DEAD_MS          2000 /* for so long a master that names the lost leader is passed over: it may not know yet */
#define WATCH_REFUSED_MS 30000
#define CROWDED_PING_MS  1000 /* a leader pings more slowly only if it has thousands of agents */
#define CROWDED_PART     4    /* of that interval, over which those come back */
#define DIRECT_FIRST_MS  5000 /* after which a relayed agent tries its leader; twice as long for each relay of a term */
#define DIRECT_MAX_MS    600000
#define SILENT_PINGS     5
#define REFUSED_FIRST_MS 500 /* a refusal that may pass is waited out, twice as long each time */
#define REFUSED_MAX_MS   30000
#define FRAME_BYTES_MAX  (2u << 20)
#define ARENA_BYTES_MAX  (1u << 20)

#define FRAME(name) CONCLAVE__LINK__FRAME_TYPE__##name

enum conn_state { CONN_DIALING, CONN_ASKED, CONN_REDIRECTED, CONN_WELCOME };

struct conn { /* one connection; freed in its link's on_close, also when it was abandoned */
    uint32_t magic;
    struct master_link *owner;
    struct link *link;
    struct address address;
    enum conn_state state;
    bool watch;
    bool refused;        /* by a master that will say the same again */
    uint64_t hello_term; /* it named itself as this term's leader, and has a Hello for it: a Welcome follows */
    bool abandoned;      /* no longer main or watch */
};

struct master_link {
    struct master_link_options options;
    struct master_list masters;
    struct conn *main, *watch; /* NULL: none now */
    unsigned conns;            /* links not closed yet */
    size_t next_main, next_watch;
    struct address leader; /* valid if leader_known */
    bool leader_known;
    uint64_t leader_term; /* of the newest word about leadership */
    uint64_t dead_term;   /* `dead` was lost as the leader of this term, */
    uint64_t dead_ms;     /* at this time */
    struct address dead;
    bool relayed;          /* the last Welcome came through a follower */
    struct address direct; /* of the leader that sent it */
    uint64_t direct_wait_ms;
    struct fence fence; /* of the last Welcome */
    uint32_t ping_ms;
    unsigned backoff_ms;    /* 0: the next dial is at once */
    unsigned timeouts;      /* of main links since the last Welcome, up to TIMEOUTS_MAX */
    unsigned refused_ms;    /* how long the last refusal was waited out; 0: welcome since */
    uint64_t refused_until; /* no master is asked before; a newer term ends that */
    uint64_t turn_ms;       /* in a crowd no master is asked before, unless there is an update to report */
    struct search search;   /* logs why there is no leader */
    struct rng rng;
    struct host_meter meter;
    uv_timer_t main_timer, watch_timer;
    struct buf out;
    struct master_link_stats stats;
    bool tls_logged; /* a failure of TLS was logged since the last welcome */
    char leader_text[ADDRESS_TEXT_MAX];
    struct http_guard_list http_names; /* of the last Welcome */
    bool closing;
    unsigned timers; /* not closed yet */
    void (*closed)(void *ctx);
    void *closed_ctx;
};

static void main_dial(struct master_link *m);
static void watch_dial(struct master_link *m);
static const struct link_callbacks callbacks;

/* ---- timers ---- */

static void on_main_timer(uv_timer_t *timer);
static void on_watch_timer(uv_timer_t *timer);

static void main_after(struct master_link *m, uint64_t ms) {
    if (!m->closing) (void)uv_timer_start(&m->main_timer, on_main_timer, ms, 0);
}

/* How long a handshake or a Hello may take. After an election a leader has a queue of agents, and would serve none if
 * all left before their turn. */
static unsigned patience_ms(const struct master_link *m) {
    return ASKED_MS << m->timeouts;
}

static void timeout_count(struct master_link *m) {
    if (m->timeouts < TIMEOUTS_MAX) m->timeouts++;
}

static void main_retry(struct master_link *m) {
    uint64_t wait = m->backoff_ms ? m->backoff_ms / 2 + rng_below(&m->rng, m->backoff_ms) : 0;
    m->backoff_ms = m->backoff_ms == 0                   ? BACKOFF_FIRST_MS
                    : m->backoff_ms * 2 < BACKOFF_MAX_MS ? m->backoff_ms * 2
                                                         : BACKOFF_MAX_MS;
    main_after(m, wait);
}

/* ---- connections ---- */

static struct conn *conn_open(struct master_link *m, const struct address *address, bool watch) {
    struct link_options options;
    struct err err = {0};
    char text[ADDRESS_TEXT_MAX];
    struct conn *c = calloc(1, sizeof *c);
    if (!c) return NULL;
    c->magic = CONN_MAGIC;
    c->owner = m;
    c->address = *address;
    c->watch = watch;
    link_options_default(&options);
    options.frame_bytes_max = options.frame_bytes_max_new = FRAME_BYTES_MAX; /* a leader's orders, from the first */
    options.connect_timeout_ms = ASKED_MS;
    options.establish_timeout_ms = 0; /* our own timers watch over the answer */
    options.handshake_timeout_ms = patience_ms(m);
    options.bind_host = m->options.bind_host;
    options.tls = m->options.tls;
    options.tls_peer.role = TLS_MASTER;
    c->link = link_connect(m->options.net, address, &options, &callbacks, c, &err);
    if (!c->link) {
        log_event(LOG_WARN, "master_dial", "master=%s %s", address_format(address, text), err.text);
        free(c);
        return NULL;
    }
    m->conns++;
    m->stats.dials++;
    return c;
}

static void conn_abandon(struct conn *c) {
    if (!c) return;
    c->abandoned = true;
    link_close(c->link);
}

static void main_lost(struct master_link *m) {
    m->leader_text[0] = '\0';
    search_begin(&m->search, clock_mono_ms());
    m->stats.losses++;
    if (m->relayed && !m->watch && !m->closing) (void)uv_timer_start(&m->watch_timer, on_watch_timer, 0, 0);
    if (m->ping_ms > CROWDED_PING_MS) m->turn_ms = clock_mono_ms() + rng_below(&m->rng, m->ping_ms / CROWDED_PART);
    m->options.on_lost(m->options.ctx);
}

/* Gives main up, whatever it was, without choosing what comes next. */
static void main_end(struct master_link *m) {
    struct conn *c = m->main;
    if (!c) return;
    m->main = NULL;
    conn_abandon(c);
    if (c->state == CONN_WELCOME) main_lost(m);
}

static void main_restart(struct master_link *m) {
    main_end(m);
    main_retry(m);
}

static void main_dial(struct master_link *m) {
    const struct address *target;
    uint64_t now = clock_mono_ms(), due = m->refused_until > m->turn_ms ? m->refused_until : m->turn_ms;
    if (m->closing || m->main) return;
    if (now < due) {
        main_after(m, due - now);
        return;
    }
    if (m->leader_known)
        target = &m->leader;
    else
        target = &m->masters.items[m->next_main++ % m->masters.count];
    (void)uv_timer_stop(&m->main_timer); /* the end of a pause must not cut this attempt short */
    m->main = conn_open(m, target, false);
    if (!m->main) main_retry(m);
}

static bool is_relayed(const struct master_link *m) {
    return m->relayed && m->main && m->main->state == CONN_WELCOME;
}

/* The follower that relays also tells of a new leader. So the second link is free to find out when the leader can be
 * reached again. */
static void watch_dial(struct master_link *m) {
    if (m->closing || m->watch || (m->masters.count < 2 && !is_relayed(m))) return;
    if (is_relayed(m)) m->watch = conn_open(m, &m->direct, true);
    for (size_t i = 0; i < m->masters.count && !is_relayed(m); i++) {
        const struct address *target = &m->masters.items[m->next_watch++ % m->masters.count];
        if (m->main && address_same(&m->main->address, target)) continue;
        m->watch = conn_open(m, target, true);
        break;
    }
    if (!m->watch) (void)uv_timer_start(&m->watch_timer, on_watch_timer, WATCH_RETRY_MS, 0);
}

static void on_main_timer(uv_timer_t *timer) {
    struct master_link *m = timer->data;
    char text[ADDRESS_TEXT_MAX];
    struct conn *c = m->main;
    if (!c) {
        main_dial(m);
        return;
    }
    if (c->state == CONN_WELCOME) {
        struct link_stats stats;
        link_stats(c->link, &stats);
        uint64_t quiet = clock_mono_ms() - stats.last_in_ms, limit = (uint64_t)m->ping_ms * SILENT_PINGS;
        if (quiet < limit) {
            main_after(m, limit - quiet);
            return;
        }
        log_event(LOG_WARN, "leader_silent", "leader=%s ms=%" PRIu64, address_format(&c->address, text), quiet);
        m->leader_known = false;
    } else if (c->state != CONN_DIALING) {
        if (c->state == CONN_ASKED) timeout_count(m);
        bool leaderless = c->state == CONN_REDIRECTED && !m->leader_known;
        search_failed(&m->search, &c->address, leaderless ? SEARCH_LEADERLESS : SEARCH_SILENT, LINK_LOCAL, NULL,
                      clock_mono_ms());
        /* If it should lead, it does not answer as a leader: ask the others. */
        if (m->leader_known && address_same(&c->address, &m->leader)) m->leader_known = false;
    }
    main_restart(m);
}

static void on_watch_timer(uv_timer_t *timer) {
    watch_dial(timer->data);
}

/* ---- frames ---- */

static int conn_send(struct conn *c, enum link_lane lane, uint16_t type, const ProtobufCMessage *message) {
    struct buf *out = &c->owner->out;
    buf_clear(out);
    int rc = protobuf_print(message, out);
    return rc ? rc : link_send(c->link, lane, type, out->data, out->len, NULL, 0);
}

static bool ping_ms_valid(uint32_t ms) {
    return ms >= 10 && ms <= 60000;
}

static void pong_send(struct conn *c, const Conclave__Link__Ping *ping) {
    struct master_link *m = c->owner;
    Conclave__Link__Pong pong = CONCLAVE__LINK__PONG__INIT;
    Conclave__Link__HostUse told = CONCLAVE__LINK__HOST_USE__INIT;
    struct host_use use;
    pong.sent_ms = ping->sent_ms;
    pong.has_ping_ms = c->state == CONN_WELCOME && ping->has_ping_ms && ping_ms_valid(ping->ping_ms);
    if (pong.has_ping_ms) {
        pong.ping_ms = m->ping_ms = ping->ping_ms;
        main_after(m, (uint64_t)m->ping_ms * SILENT_PINGS);
    }
    if (!c->watch && m->options.measure && m->options.measure(m->options.ctx, &m->meter, &use)) {
        told.cpu_milli = (uint32_t)use.cpu_milli;
        told.processors = (uint32_t)use.processors;
        told.mem_used_mb = (uint32_t)use.mem_used_mb;
        told.mem_mb = (uint32_t)use.mem_mb;
        pong.use = &told;
    }
    (void)conn_send(c, LINK_CONTROL, FRAME(PONG), &pong.base);
}

static int condition_send(struct conn *c) {
    struct master_link *m = c->owner;
    buf_clear(&m->out);
    int rc = m->options.make_condition(m->options.ctx, &m->out);
    return rc ? rc : link_send(c->link, LINK_BULK, FRAME(CONDITION), m->out.data, m->out.len, NULL, 0);
}

static void hello_send(struct conn *c) {
    struct master_link *m = c->owner;
    buf_clear(&m->out);
    int rc = m->options.make_hello(m->options.ctx, c->watch, &m->out);
    if (rc == 0) rc = link_send(c->link, LINK_BULK, FRAME(HELLO), m->out.data, m->out.len, NULL, 0);
    if (rc == 0 && !c->watch) rc = condition_send(c); /* in one write: nothing is offered before it is read */
    if (rc) {
        log_event(LOG_ERROR, "hello", "%s", err_text(rc));
        link_close(c->link);
        return;
    }
    c->state = CONN_ASKED;
    if (!c->watch) main_after(m, patience_ms(m));
}

/* `from` says that the master which main has asked leads now. As a follower it has dropped our Hello, so it gets
 * another one: once a term, and only if it says so itself. Other masters may name it before it is ready for a Hello, or
 * while it still answers the first. */
static void main_leads(struct conn *c, const struct conn *from, uint64_t term) {
    if (from == c && c->hello_term != term) {
        c->hello_term = term;
        hello_send(c);
    } else {
        main_after(c->owner, from == c ? CURRENT_MS : ASKED_MS);
    }
}

/* Somebody says who leads. */
static void leader_take(struct conn *from, const Conclave__Link__Leader *leader) {
    struct master_link *m = from->owner;
    struct address address;
    struct conn *c = m->main;
    m->stats.leader_frames++;
    if (leader->term < m->leader_term) return;
    bool newer = leader->term > m->leader_term;
    m->leader_term = leader->term;
    if (newer) m->refused_until = 0; /* a new leader may accept this agent */
    if (!leader->link || address_parse(leader->link, 0, 0, &address, NULL) != 0) {
        if (!newer) return;
        m->leader_known = false;
        if (c && c->state == CONN_WELCOME) { /* it is deposed, and its successor not known yet */
            c->state = CONN_REDIRECTED;
            main_lost(m);
            main_after(m, REDIRECT_MS);
        }
        return;
    }
    bool lost = leader->term == m->dead_term && address_same(&address, &m->dead);
    if (!newer && lost && clock_mono_ms() < m->dead_ms + DEAD_MS) return;
    m->leader = address;
    m->leader_known = true;
    if (c && address_same(&c->address, &address)) {
        if (newer && c->state == CONN_WELCOME) { /* elected again: its next Welcome needs a new Hello */
            m->backoff_ms = 0;
            main_restart(m);
        } else if (c->state == CONN_REDIRECTED) {
            main_leads(c, from, leader->term);
        }
        return;
    }
    bool recovered = from->watch && is_relayed(m) && address_same(&from->address, &m->direct);
    if (c && c->state == CONN_WELCOME && !newer && !recovered) return; /* we know better */
    main_end(m);
    m->backoff_ms = 0;
    main_dial(m);
}

static bool fence_from(const Conclave__Link__Fence *in, struct fence *ret) {
    if (in->cluster_id.len != sizeof ret->cluster_id) return false;
    *ret = (struct fence){.set = true, .incarnation = in->incarnation, .began_ms = in->began_ms, .term = in->term};
    memcpy(ret->cluster_id, in->cluster_id.data, sizeof ret->cluster_id);
    return true;
}

static enum fence_verdict fence_verdict_of(const struct master_link *m, const Conclave__Link__Fence *in,
                                           struct fence *ret) {
    if (!fence_from(in, ret)) return FENCE_OTHER_CLUSTER;
    return fence_judge(&m->options.store->fence, m->options.cluster_id, ret);
}

/* Judges a fence; a newer one is on disk when this returns true. */
static bool fence_take(struct master_link *m, const Conclave__Link__Fence *in, const char *what) {
    struct fence fence;
    struct err err = {0};
    struct store *store = m->options.store;
    switch (fence_verdict_of(m, in, &fence)) {
    case FENCE_SAME:
        return true;
    case FENCE_NEWER:
        if (store_fence_set(store, &fence, &err) == 0) return true;
        m->options.on_fatal(m->options.ctx, ERR_IO, err.text);
        return false;
    case FENCE_OLDER:
        m->stats.fence_refused++;
        log_event(LOG_WARN, "fence_refused", "what=%s term=%" PRIu64 " incarnation=%" PRIu32 " ours=%" PRIu64, what,
                  fence.term, fence.incarnation, store->fence.term);
        return false;
    case FENCE_OTHER_CLUSTER:
        m->stats.other_cluster_refused++;
        log_event(LOG_ERROR, "other_cluster_refused",
                  "what=%s: it belongs to another cluster, perhaps under the same id", what);
        return false;
    }
    return false;
}

/* How long a refusal is waited out when the master does not say it: longer each time, with jitter. */
static uint64_t refused_pause(struct master_link *m) {
    m->refused_ms = m->refused_ms == 0 ? REFUSED_FIRST_MS : m->refused_ms * 2;
    if (m->refused_ms > REFUSED_MAX_MS) m->refused_ms = REFUSED_MAX_MS;
    return m->refused_ms / 2 + rng_below(&m->rng, m->refused_ms / 2);
}

/* Leaves a master that is of no use now, and asks none for `ms`. */
static void main_restart_after(struct master_link *m, uint64_t ms) {
    m->refused_until = clock_mono_ms() + ms;
    m->leader_known = false;
    main_restart(m);
}

static void http_names_take(struct master_link *m, char *const *names, size_t n) {
    memset(&m->http_names, 0, sizeof m->http_names);
    for (size_t i = 0; i < n; i++)
        http_guard_add(&m->http_names, names[i]);
}

static void http_masters_take(const struct master_link *m, char *const *masters, size_t n) {
    if (n > 0 && m->options.on_http_masters) m->options.on_http_masters(m->options.ctx, masters, n);
}

static void level_take(const struct master_link *m, const Conclave__Link__Welcome *w) {
    if (m->options.on_level) m->options.on_level(m->options.ctx, w->has_level ? w->level : 1);
}

/* Call it before the fence is taken. A path that carries the second link may still fail the first, so each relay of a
 * term is kept for longer than the one before. */
static void relay_follow(struct master_link *m, const Conclave__Link__Welcome *w) {
    m->relayed = w->leader && address_parse(w->leader, 0, 0, &m->direct, NULL) == 0;
    if (w->fence->term != m->fence.term) m->direct_wait_ms = 0;
    if (!m->relayed) return;
    m->direct_wait_ms = m->direct_wait_ms ? m->direct_wait_ms * 2 : DIRECT_FIRST_MS;
    if (m->direct_wait_ms > DIRECT_MAX_MS) m->direct_wait_ms = DIRECT_MAX_MS;
    conn_abandon(m->watch);
    m->watch = NULL;
    (void)uv_timer_start(&m->watch_timer, on_watch_timer, m->direct_wait_ms, 0);
    log_event(LOG_WARN, "relayed", "leader=%s cannot be reached, so a follower passes the link on", w->leader);
}

static void welcome_take(struct conn *c, const Conclave__Link__Welcome *w) {
    struct master_link *m = c->owner;
    struct err err = {0};
    struct fence fence;
    if (c->state == CONN_WELCOME && fence_from(w->fence, &fence) &&
        fence_judge(&m->fence, m->options.cluster_id, &fence) == FENCE_SAME) { /* our leader has news for us */
        http_names_take(m, w->http_names, w->n_http_names);
        level_take(m, w);
        return;
    }
    if (c->state == CONN_WELCOME || !fence_take(m, w->fence, "welcome")) {
        bool foreign = c->state != CONN_WELCOME && fence_verdict_of(m, w->fence, &fence) == FENCE_OTHER_CLUSTER;
        m->leader_term = 0; /* the master that named this one may be of another cluster too */
        main_restart_after(m, foreign ? refused_pause(m) : 0);
        return;
    }
    if (store_agent_id_set(m->options.store, w->agent_id, &err) != 0) {
        m->options.on_fatal(m->options.ctx, err.code, err.text);
        return;
    }
    link_established(c->link);
    c->state = CONN_WELCOME;
    relay_follow(m, w);
    m->fence = m->options.store->fence;
    m->ping_ms = ping_ms_valid(w->ping_ms) ? w->ping_ms : 1000;
    m->leader = c->address;
    m->leader_known = true;
    m->leader_term = m->fence.term;
    m->backoff_ms = 0;
    m->timeouts = 0;
    m->refused_ms = 0;
    search_end(&m->search);
    m->stats.welcomes++;
    m->tls_logged = false;
    (void)address_format(m->relayed ? &m->direct : &c->address, m->leader_text);
    log_event(LOG_INFO, "welcome", "leader=%s term=%" PRIu64 " agent=%s", m->leader_text, m->fence.term,
              m->options.store->agent_id);
    main_after(m, (uint64_t)m->ping_ms * SILENT_PINGS);
    if (m->watch && address_same(&m->watch->address, &c->address)) { /* watch must use another master than main */
        conn_abandon(m->watch);
        m->watch = NULL;
    }
    master_list_take(&m->masters, w->masters, w->n_masters);
    if (!m->relayed) watch_dial(m);
    http_names_take(m, w->http_names, w->n_http_names);
    http_masters_take(m, w->http_masters, w->n_http_masters);
    level_take(m, w);
    m->options.on_welcome(m->options.ctx);
}

static void leader_frame(struct conn *c, const Conclave__Link__Leader *leader) {
    struct address address;
    if (!c->watch && c->state == CONN_ASKED) { /* the answer to our Hello */
        bool self = leader->link && address_parse(leader->link, 0, 0, &address, NULL) == 0 &&
                    address_same(&address, &c->address);
        if (self) c->hello_term = leader->term;
        c->state = CONN_REDIRECTED;
        main_after(c->owner, REDIRECT_MS);
    }
    if (!c->watch && c->state == CONN_WELCOME && leader->n_masters > 0) {
        master_list_take(&c->owner->masters, leader->masters, leader->n_masters);
        http_masters_take(c->owner, leader->http_masters, leader->n_http_masters);
    }
    leader_take(c, leader);
}

static uint64_t refused_wait(struct master_link *m, const Conclave__Link__Refused *refused) {
    if (!refused->has_wait_ms) return refused_pause(m);
    return refused->wait_ms < REFUSED_MAX_MS ? refused->wait_ms : REFUSED_MAX_MS;
}

/* After the first Welcome of this process, only a master on the leader's list can refuse it permanently. An old address
 * of --masters may belong to another cluster by now. */
static bool refused_for_good(const struct conn *c, const Conclave__Link__Refused *refused) {
    const struct master_link *m = c->owner;
    if (!refused->permanent) return false;
    if (m->stats.welcomes == 0 || m->masters.learned == 0 || c->state == CONN_WELCOME) return true;
    for (size_t i = 0; i < m->masters.learned; i++)
        if (address_same(&m->masters.items[i], &c->address)) return true;
    return false;
}

static void refused_take(struct conn *c, const Conclave__Link__Refused *refused) {
    struct master_link *m = c->owner;
    char text[ADDRESS_TEXT_MAX];
    bool ends = !c->watch && refused_for_good(c, refused);
    uint64_t wait = ends ? 0 : c->watch ? WATCH_REFUSED_MS : refused_wait(m, refused);
    c->refused = true;
    if (ends) {
        char why[ADDRESS_TEXT_MAX + 1024];
        (void)snprintf(why, sizeof why, "master %s: %s", address_format(&c->address, text), refused->reason);
        if (refused->gone && fence_take(m, refused->gone, "gone"))
            m->options.on_gone(m->options.ctx, why);
        else
            m->options.on_fatal(m->options.ctx, ERR_FORBIDDEN, why);
        return;
    }
    log_event(LOG_ERROR, "refused", "master=%s again_in_ms=%" PRIu64 " %s", address_format(&c->address, text), wait,
              refused->reason);
    if (c->watch) return; /* the link closes; the other one matters */
    main_restart_after(m, wait);
}

static const ProtobufCMessageDescriptor *frame_descriptor(uint16_t type) {
    switch (type) {
    case FRAME(WELCOME):
        return &conclave__link__welcome__descriptor;
    case FRAME(LEADER):
        return &conclave__link__leader__descriptor;
    case FRAME(REFUSED):
        return &conclave__link__refused__descriptor;
    case FRAME(PING):
        return &conclave__link__ping__descriptor;
    default:
        return NULL;
    }
}

static void own_frame(struct conn *c, uint16_t type, const ProtobufCMessage *message) {
    if (type == FRAME(LEADER)) {
        leader_frame(c, (const Conclave__Link__Leader *)message);
    } else if (type == FRAME(REFUSED)) {
        refused_take(c, (const Conclave__Link__Refused *)message);
    } else if (type == FRAME(WELCOME)) {
        if (!c->watch) welcome_take(c, (const Conclave__Link__Welcome *)message);
    } else {
        pong_send(c, (const Conclave__Link__Ping *)message);
    }
}

static void on_frame(void *ctx, struct link *link, uint16_t type, const uint8_t *payload, size_t len) {
    struct conn *c = ctx;
    CHECK_MAGIC(c, CONN_MAGIC);
    struct master_link *m = c->owner;
    (void)link;
    if (c->abandoned) return;
    const ProtobufCMessageDescriptor *descriptor = frame_descriptor(type);
    if (!descriptor) {
        if (!c->watch && c->state == CONN_WELCOME) m->options.on_order(m->options.ctx, type, payload, len);
        return; /* an order from anyone else is not obeyed */
    }
    struct arena arena;
    struct err err = {0};
    ProtobufCMessage *message;
    arena_init(&arena, ARENA_BYTES_MAX);
    if (protobuf_parse(descriptor, payload, len, 0, &arena, &message, &err) == 0) {
        own_frame(c, type, message);
    } else {
        log_event(LOG_ERROR, "master_frame_malformed", "type=%u %s", type, err.text);
        link_close(c->link);
    }
    arena_done(&arena);
}

static void on_open(void *ctx, struct link *link) {
    struct conn *c = ctx;
    CHECK_MAGIC(c, CONN_MAGIC);
    (void)link;
    if (!c->abandoned) hello_send(c);
}

static void closed_check(struct master_link *m) {
    if (!m->closing || m->conns || m->timers) return;
    void (*closed)(void *) = m->closed;
    void *ctx = m->closed_ctx;
    buf_done(&m->out);
    free(m);
    if (closed) closed(ctx);
}

static void on_close(void *ctx, struct link *link, enum link_reason reason, const struct err *err) {
    struct conn *c = ctx;
    CHECK_MAGIC(c, CONN_MAGIC);
    struct master_link *m = c->owner;
    char text[ADDRESS_TEXT_MAX];
    (void)link;
    m->conns--;
    if (!c->abandoned && reason == LINK_TLS && !m->tls_logged) {
        m->tls_logged = true;
        log_event(LOG_ERROR, "master_tls", "master=%s %s", address_format(&c->address, text), err->text);
    }
    if (!c->abandoned && c->watch) {
        m->watch = NULL;
        (void)uv_timer_start(&m->watch_timer, on_watch_timer, c->refused ? WATCH_REFUSED_MS : WATCH_RETRY_MS, 0);
    } else if (!c->abandoned) {
        m->main = NULL;
        if (c->state == CONN_DIALING && reason == LINK_TIMEOUT) timeout_count(m);
        if (c->state != CONN_WELCOME && reason != LINK_TLS) /* TLS was logged above */
            search_failed(&m->search, &c->address, SEARCH_CLOSED, reason, err, clock_mono_ms());
        if (c->state == CONN_WELCOME || c->state == CONN_DIALING)
            log_event(c->state == CONN_WELCOME ? LOG_WARN : LOG_DEBUG, "leader_gone", "leader=%s reason=%s %s",
                      address_format(&c->address, text), link_reason_name(reason), err ? err->text : "");
        if (m->leader_known && address_same(&m->leader, &c->address)) {
            m->leader_known = false;
            m->dead = c->address;
            m->dead_term = m->leader_term;
            m->dead_ms = clock_mono_ms();
        }
        if (c->state == CONN_WELCOME) main_lost(m);
        main_retry(m);
    }
    free(c);
    closed_check(m);
}

static void on_writable(void *ctx, struct link *link) {
    struct conn *c = ctx;
    (void)link;
    if (!c->abandoned && c->state == CONN_WELCOME) c->owner->options.on_writable(c->owner->options.ctx);
}

static const struct link_callbacks callbacks = {on_open, on_frame, on_close, on_writable};

/* ---- face ---- */

int master_link_open(const struct master_link_options *options, struct master_link **ret, struct err *err) {
    if (options->master_n == 0 || options->master_n > MASTERS_MAX)
        return err_set(err, ERR_INVALID, "between 1 and %d masters", MASTERS_MAX);
    struct master_link *m = calloc(1, sizeof *m);
    if (!m) return err_set(err, ERR_NOMEM, "no memory");
    m->options = *options;
    m->leader_term = options->store->fence.set ? options->store->fence.term : 0;
    rng_seed_system(&m->rng);
    master_list_init(&m->masters, options->store, options->masters, options->master_n);
    m->next_main = (size_t)rng_below(&m->rng, m->masters.count);
    m->next_watch = m->next_main + 1;
    buf_init(&m->out, FRAME_BYTES_MAX);
    (void)uv_timer_init(net_loop(options->net), &m->main_timer);
    (void)uv_timer_init(net_loop(options->net), &m->watch_timer);
    m->main_timer.data = m->watch_timer.data = m;
    m->timers = 2;
    search_begin(&m->search, clock_mono_ms());
    main_after(m, 0);
    (void)uv_timer_start(&m->watch_timer, on_watch_timer, 0, 0);
    *ret = m;
    return 0;
}

static void on_timer_closed(uv_handle_t *handle) {
    struct master_link *m = handle->data;
    m->timers--;
    closed_check(m);
}

void master_link_close(struct master_link *m, void (*closed)(void *ctx), void *ctx) {
    CHECK(!m->closing);
    m->closing = true;
    m->closed = closed;
    m->closed_ctx = ctx;
    conn_abandon(m->main);
    conn_abandon(m->watch);
    m->main = m->watch = NULL;
    uv_close((uv_handle_t *)&m->main_timer, on_timer_closed);
    uv_close((uv_handle_t *)&m->watch_timer, on_timer_closed);
}

bool master_link_is_welcome(const struct master_link *m) {
    return m->main && m->main->state == CONN_WELCOME;
}

const char *master_link_leader(const struct master_link *m) {
    return m->leader_text;
}

static bool host_read(const struct address *address, uint32_t *ret) {
    return ipv4_parse(address->host, strlen(address->host), ret);
}

static bool conn_answers(const struct conn *c, uint32_t *ret) {
    return c && c->state >= CONN_REDIRECTED && host_read(link_peer(c->link), ret);
}

size_t master_link_living(const struct master_link *m, uint32_t ret[MASTERS_MAX]) {
    size_t count = 0;
    if (conn_answers(m->main, ret) || conn_answers(m->watch, ret)) return 1;
    for (size_t i = 0; i < m->masters.count; i++)
        count += host_read(&m->masters.items[i], &ret[count]);
    return count;
}

const char *master_link_http_names(const struct master_link *m) {
    return m->http_names.text;
}

int master_link_send(struct master_link *m, enum link_lane lane, uint16_t type, const ProtobufCMessage *message) {
    return master_link_is_welcome(m) ? conn_send(m->main, lane, type, message) : ERR_CLOSED;
}

void master_link_hurry(struct master_link *m) {
    if (m->turn_ms <= clock_mono_ms()) return;
    m->turn_ms = 0;
    if (!m->main) main_after(m, 0);
}

size_t master_link_backlog(const struct master_link *m) {
    return master_link_is_welcome(m) ? link_backlog(m->main->link) : 0;
}

void master_link_condition(struct master_link *m) {
    struct conn *c = m->main;
    /* Also where a Hello still waits for its answer: that master has the condition of before. */
    if (c && c->state != CONN_DIALING && condition_send(c) != 0)
        master_link_drop(m, "it does not take the agent's condition");
}

bool master_link_obeys(struct master_link *m, const Conclave__Link__Fence *fence) {
    return fence_take(m, fence, "order");
}

void master_link_drop(struct master_link *m, const char *why) {
    log_event(LOG_WARN, "leader_dropped", "%s", why);
    main_restart(m);
}

const struct master_link_stats *master_link_stats(const struct master_link *m) {
    return &m->stats;
}
