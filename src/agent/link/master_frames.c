/* SPDX-License-Identifier: Apache-2.0
 * The frames that an agent and its masters exchange about the link itself: who leads, the Hello and its answers, pings
 * and fences. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/link/master_link_private.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/released_text.h"
#include "wire/arena.h"
#include "wire/health/standbys.h"
#include "wire/protobuf.h"

#define REDIRECT_MS      250  /* a master that does not know the leader is left, after this */
#define CURRENT_MS       5000 /* a leader that is not current yet is waited for */
#define DEAD_MS          2000 /* for so long a master that names the lost leader is passed over: it may not know yet */
#define DIRECT_FIRST_MS  5000 /* after which a relayed agent tries its leader; twice as long for each relay of a term */
#define DIRECT_MAX_MS    600000
#define REFUSED_FIRST_MS 500 /* a refusal that may pass is waited out, twice as long each time */
#define SILENT_ROUNDS    2   /* without an answer, before a master is reported to the leader */
#define MUTE_MS          15000
#define ARENA_BYTES_MAX  (1u << 20)
#define FRAME(name)      CONCLAVE__LINK__FRAME_TYPE__##name

/* Leaders before 0.4.0 move work only away from a silent agent, so an agent that stays blocked falls silent. */
static bool is_muted(const struct master_link *m) {
    return m->blocked_ms >= MUTE_MS && !m->handles_stalls;
}

int conn_send(struct conn *c, enum link_lane lane, uint16_t type, const ProtobufCMessage *message) {
    struct buf *out = &c->owner->out;
    if (is_muted(c->owner)) return ERR_CLOSED;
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
    pong.has_padding = ping->has_padding;
    pong.padding = ping->padding;
    pong.has_ping_ms = c->state == CONN_WELCOME && ping->has_ping_ms && ping_ms_valid(ping->ping_ms);
    if (pong.has_ping_ms) {
        pong.ping_ms = m->ping_ms = ping->ping_ms;
        main_after(m, (uint64_t)m->ping_ms * SILENT_PINGS);
    }
    if (!c->standby && m->options.measure && m->options.measure(m->options.ctx, &m->meter, &use)) {
        told.cpu_milli = (uint32_t)use.cpu_milli;
        told.processors = (uint32_t)use.processors;
        told.mem_used_mb = (uint32_t)use.mem_used_mb;
        told.mem_mb = (uint32_t)use.mem_mb;
        pong.use = &told;
    }
    (void)conn_send(c, LINK_CONTROL, FRAME(PONG), &pong.base);
}

int conn_condition_send(struct conn *c) {
    struct master_link *m = c->owner;
    if (is_muted(m)) return 0;
    buf_clear(&m->out);
    int rc = m->options.make_condition(m->options.ctx, &m->out);
    return rc ? rc : link_send(c->link, LINK_BULK, FRAME(CONDITION), m->out.data, m->out.len, NULL, 0);
}

void conn_hello_send(struct conn *c) {
    struct master_link *m = c->owner;
    if (is_muted(m) && !c->standby) {
        link_close(c->link);
        return;
    }
    buf_clear(&m->out);
    int rc = m->options.make_hello(m->options.ctx, c->standby, &m->out);
    if (rc == 0) rc = link_send(c->link, LINK_BULK, FRAME(HELLO), m->out.data, m->out.len, NULL, 0);
    if (rc == 0 && !c->standby) rc = conn_condition_send(c); /* in one write: nothing is offered before it is read */
    if (rc) {
        log_event(LOG_ERROR, "hello", "%s", err_text(rc));
        link_close(c->link);
        return;
    }
    c->state = CONN_ASKED;
    if (!c->standby) main_after(m, main_patience_ms(m));
}

/* `from` says that the master which main has asked leads now. As a follower it has dropped our Hello, so it gets
 * another one: once a term, and only if it says so itself. Other masters may name it before it is ready for a Hello, or
 * while it still answers the first. */
static void main_leads(struct conn *c, const struct conn *from, uint64_t term) {
    if (from == c && c->hello_term != term) {
        c->hello_term = term;
        conn_hello_send(c);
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
    if (c && c->state != CONN_WELCOME && address_same(&c->address, &address)) {
        if (c->state == CONN_REDIRECTED) main_leads(c, from, leader->term);
        return;
    }
    bool recovered = from->standby && main_is_relayed(m) && address_same(&from->address, &m->direct);
    if (c && c->state == CONN_WELCOME && !newer && !recovered) return; /* we know better */
    bool waits = !c && m->turn_ms > clock_mono_ms();                   /* its timer is set for that */
    main_demote(m); /* also if its master was elected again: the next Welcome needs a new Hello */
    m->backoff_ms = 0;
    if (leader->calls) m->turn_ms = 0;
    if (leader->calls || !waits) main_dial(m);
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

bool master_link_is_current(const struct master_link *m, const Conclave__Link__Fence *in) {
    struct fence fence;
    enum fence_verdict stored = fence_verdict_of(m, in, &fence);
    return (stored == FENCE_SAME || stored == FENCE_NEWER) &&
           fence_judge(&m->fence, m->options.cluster_id, &fence) == FENCE_SAME;
}

/* Counts and logs a refusal. */
static bool fence_accept(struct master_link *m, enum fence_verdict verdict, const struct fence *fence,
                         const char *what) {
    switch (verdict) {
    case FENCE_SAME:
    case FENCE_NEWER:
        return true;
    case FENCE_OLDER:
        m->stats.fence_refused++;
        log_event(LOG_WARN, "fence_refused", "what=%s term=%" PRIu64 " incarnation=%" PRIu32 " ours=%" PRIu64, what,
                  fence->term, fence->incarnation, m->options.store->fence.term);
        return false;
    case FENCE_OTHER_CLUSTER:
        m->stats.other_cluster_refused++;
        log_event(LOG_ERROR, "other_cluster_refused",
                  "what=%s: the sender belongs to a different cluster, possibly with the same ID", what);
        return false;
    }
    return false;
}

/* Judges a fence; a newer one is on disk when this returns true. */
static bool fence_save(struct master_link *m, const struct fence *fence, const char *what) {
    struct err err = {0};
    enum fence_verdict verdict = fence_judge(&m->options.store->fence, m->options.cluster_id, fence);
    if (!fence_accept(m, verdict, fence, what)) return false;
    if (verdict == FENCE_SAME || store_fence_set(m->options.store, fence, &err) == 0) return true;
    m->options.on_fatal(m->options.ctx, ERR_IO, err.text);
    return false;
}

bool master_fence_take(struct master_link *m, const Conclave__Link__Fence *in, const char *what) {
    struct fence fence = {0};
    return fence_from(in, &fence) ? fence_save(m, &fence, what) : fence_accept(m, FENCE_OTHER_CLUSTER, &fence, what);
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

/* Call it before the fence is taken. A path that carries a standby link may still fail main, so each relay of a
 * term is kept for longer than the one before. */
static void relay_follow(struct master_link *m, const Conclave__Link__Welcome *w) {
    m->relayed = w->leader && address_parse(w->leader, 0, 0, &m->direct, NULL) == 0;
    if (w->fence->term != m->fence.term) m->direct_wait_ms = 0;
    if (!m->relayed) return;
    m->direct_wait_ms = m->direct_wait_ms ? m->direct_wait_ms * 2 : DIRECT_FIRST_MS;
    if (m->direct_wait_ms > DIRECT_MAX_MS) m->direct_wait_ms = DIRECT_MAX_MS;
    log_event(LOG_WARN, "relayed", "leader=%s is unreachable; relaying the connection through a follower", w->leader);
}

/* The half of a Welcome that uses the disk. The link may end during each write. */
static void welcome_save(struct master_link *m, const Conclave__Link__Welcome *w) {
    const struct address master = *link_peer(m->main->link);
    uint64_t losses = m->stats.losses;
    struct err err = {0};
    if (!master_fence_take(m, w->fence, "welcome")) {
        main_restart_after(m, 0);
        return;
    }
    if (store_agent_id_set(m->options.store, w->agent_id, &err) != 0) {
        m->options.on_fatal(m->options.ctx, err.code, err.text);
        return;
    }
    master_link_masters_take(m, w->masters, w->n_masters);
    if (m->stats.losses != losses) return;
    m->welcome_saved = true;
    if (m->relayed) standby_delay(m, &m->direct, m->direct_wait_ms);
    log_event(LOG_INFO, "welcome", "leader=%s term=%" PRIu64 " agent=%s", m->leader_text, m->fence.term,
              m->options.store->agent_id);
    http_masters_take(m, w->http_masters, w->n_http_masters);
    if (m->options.on_accepted) m->options.on_accepted(m->options.ctx, &master);
    level_take(m, w);
    const enum lost_reports lost = w->awaits_health ? LOST_HEALTH : LOST_NONE;
    m->options.on_welcome(m->options.ctx, w->rolled_back ? LOST_ANY : lost);
}

static void welcome_deliver(struct master_link *m, const struct inbox_event *event) {
    Conclave__Link__Welcome *w = conclave__link__welcome__unpack(NULL, event->len, event->payload);
    if (!w)
        master_link_drop(m, "out of memory");
    else if (m->welcome_saved)
        level_take(m, w);
    else
        welcome_save(m, w);
    conclave__link__welcome__free_unpacked(w, NULL);
}

uint64_t master_link_agent_timeout_ms(const struct master_link *m) {
    return m->agent_timeout_ms;
}

static void position_take(const struct master_link *m, const Conclave__Link__TimelinePosition *position) {
    witness_update(&m->options.store->witness, m->fence.incarnation, timeline_position_read(position));
}

static void welcome_take(struct conn *c, const Conclave__Link__Welcome *w, const struct inbox_event *frame) {
    struct master_link *m = c->owner;
    struct fence fence = {0};
    if (c->state == CONN_WELCOME && fence_from(w->fence, &fence) &&
        fence_judge(&m->fence, m->options.cluster_id, &fence) == FENCE_SAME) { /* our leader has news for us */
        http_names_take(m, w->http_names, w->n_http_names);
        inbox_post_or_drop(m, welcome_deliver, frame);
        return;
    }
    enum fence_verdict verdict = fence_verdict_of(m, w->fence, &fence);
    if (verdict == FENCE_SAME || verdict == FENCE_NEWER) /* The last Welcome may not be on disk yet. */
        verdict = fence_judge(&m->fence, m->options.cluster_id, &fence);
    if (c->state == CONN_WELCOME || !fence_accept(m, verdict, &fence, "welcome")) {
        bool foreign = c->state != CONN_WELCOME && verdict == FENCE_OTHER_CLUSTER;
        m->leader_term = 0; /* the master that named this one may be of another cluster too */
        main_restart_after(m, foreign ? refused_pause(m) : 0);
        return;
    }
    link_established(c->link);
    c->state = CONN_WELCOME;
    standby_answered(c);
    relay_follow(m, w);
    m->fence = fence;
    m->handles_stalls = w->handles_stalls;
    m->agent_timeout_ms = w->agent_timeout_ms;
    position_take(m, w->position);
    if (w->rolled_back) m->options.store->witness.rollback_wall_ms = clock_wall_ms();
    m->ping_ms = ping_ms_valid(w->ping_ms) ? w->ping_ms : 1000;
    m->round_ms = clock_mono_ms() + (uint64_t)m->ping_ms * STANDBY_ROUND_PINGS;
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
    main_after(m, (uint64_t)m->ping_ms * SILENT_PINGS);
    http_names_take(m, w->http_names, w->n_http_names);
    if (m->options.on_linked) m->options.on_linked(m->options.ctx, true);
    inbox_post_or_drop(m, welcome_deliver, frame);
}

/* Whether a master has sent this before its own election, of which another master has told us first. */
static bool is_overtaken(const struct conn *c, const Conclave__Link__Leader *leader) {
    const struct master_link *m = c->owner;
    if (!c->promoted || !m->leader_known || !address_same(&m->leader, &c->address)) return false;
    return leader->term < m->leader_term || (leader->term == m->leader_term && !leader->link);
}

static void masters_deliver(struct master_link *m, const struct inbox_event *event) {
    Conclave__Link__Leader *leader = conclave__link__leader__unpack(NULL, event->len, event->payload);
    if (!leader) return; /* The next Welcome has the lists too. */
    master_link_masters_take(m, leader->masters, leader->n_masters);
    http_masters_take(m, leader->http_masters, leader->n_http_masters);
    conclave__link__leader__free_unpacked(leader, NULL);
}

static void leader_frame(struct conn *c, const Conclave__Link__Leader *leader, struct inbox_event frame) {
    struct address address;
    standby_answered(c);
    if (!c->standby && c->state == CONN_ASKED && !is_overtaken(c, leader)) { /* the answer to our Hello */
        bool self = leader->link && address_parse(leader->link, 0, 0, &address, NULL) == 0 &&
                    address_same(&address, &c->address);
        if (self) c->hello_term = leader->term;
        c->state = CONN_REDIRECTED;
        main_after(c->owner, REDIRECT_MS);
    }
    if (!c->standby && c->state == CONN_WELCOME && leader->n_masters > 0) {
        frame.outlives_link = true;
        (void)inbox_post(c->owner, masters_deliver, &frame);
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

struct refusal {
    bool permanent, clone, gone;
    struct fence fence; /* with `gone` */
    char why[ADDRESS_TEXT_MAX + 1024];
};

static void refusal_deliver(struct master_link *m, const struct inbox_event *event) {
    struct refusal r;
    memcpy(&r, event->payload, sizeof r);
    if (!r.permanent)
        m->options.on_duplicate(m->options.ctx, r.clone);
    else if (r.gone && fence_save(m, &r.fence, "gone"))
        m->options.on_gone(m->options.ctx, r.why);
    else
        m->options.on_fatal(m->options.ctx, ERR_FORBIDDEN, r.why);
}

/* If the inbox is full, the master repeats its refusal at the next Hello. */
static void refusal_post(const struct conn *c, const Conclave__Link__Refused *refused, bool permanent) {
    struct refusal r = {.permanent = permanent, .clone = refused->clone};
    const struct inbox_event event = {.payload = (const uint8_t *)&r, .len = sizeof r, .outlives_link = true};
    char text[ADDRESS_TEXT_MAX];
    r.gone = refused->gone && fence_from(refused->gone, &r.fence);
    (void)snprintf(r.why, sizeof r.why, "master %s: %s", address_format(&c->address, text), refused->reason);
    (void)inbox_post(c->owner, refusal_deliver, &event);
}

static void refused_take(struct conn *c, const Conclave__Link__Refused *refused) {
    struct master_link *m = c->owner;
    char text[ADDRESS_TEXT_MAX];
    bool ends = !c->standby && refused_for_good(c, refused);
    uint64_t wait = ends ? 0 : c->standby ? REFUSED_MAX_MS : refused_wait(m, refused);
    c->refused = true;
    if (ends) {
        refusal_post(c, refused, true);
        return;
    }
    log_event(LOG_ERROR, "refused", "master=%s again_in_ms=%" PRIu64 " %s", address_format(&c->address, text), wait,
              refused->reason);
    if (c->standby) return; /* the link closes; only main matters */
    if (m->options.on_duplicate && (refused->clone || released_refusal_is_duplicate(refused->reason)))
        refusal_post(c, refused, false);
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

/* The leader answers the standby link of a relayed agent only after a large probe. If that is lost, try a new link. */
static void direct_path_retry(struct master_link *m) {
    const struct standby *direct = main_is_relayed(m) ? standby_at(&m->standbys, &m->direct) : NULL;
    struct link_stats stats;
    if (!direct || !direct->conn || direct->conn->state == CONN_DIALING) return;
    link_stats(direct->conn->link, &stats);
    if (clock_mono_ms() > stats.last_in_ms + DIRECT_FIRST_MS) standby_delay(m, &m->direct, DIRECT_FIRST_MS);
}

/* Masters of every release answer a repeated Hello. A silent link is replaced, because TCP retries too slowly. */
static void standby_probe(struct master_link *m, const struct standby *s) {
    if (!s->conn || s->conn->state == CONN_DIALING) return;
    if (s->conn->probed) {
        standby_delay(m, &s->address, 0);
        return;
    }
    s->conn->probed = true;
    conn_hello_send(s->conn);
}

/* Runs a round of wire/health/standbys.h. A relayed agent has an alarm already. An agent that reaches the leader at an
 * address that is not advertised may reach the followers in the same way. */
static void standbys_check(struct conn *leader) {
    struct master_link *m = leader->owner;
    Conclave__Link__Leader report = CONCLAVE__LINK__LEADER__INIT;
    char texts[MASTERS_MAX][ADDRESS_TEXT_MAX], *silent[MASTERS_MAX];
    const struct standby *own = standby_at(&m->standbys, &leader->address);
    uint64_t now_ms = clock_mono_ms();
    if (now_ms < m->round_ms || m->relayed || !own || !m->masters.learned) return;
    m->round_ms = now_ms + (uint64_t)m->ping_ms * STANDBY_ROUND_PINGS - m->ping_ms / 2;
    for (struct standby *s = NULL; (s = standby_after(&m->standbys, s));) {
        if (s == own) continue;
        standby_probe(m, s);
        if (s->silent_rounds++ < SILENT_ROUNDS) continue;
        silent[report.n_masters] = texts[report.n_masters];
        (void)address_format(&s->address, texts[report.n_masters++]);
    }
    report.term = m->fence.term;
    report.masters = silent;
    if (report.n_masters) (void)conn_send(leader, LINK_CONTROL, FRAME(STANDBY_REPORT), &report.base);
}

static void own_frame(struct conn *c, const struct inbox_event *frame, const ProtobufCMessage *message) {
    uint16_t type = frame->type;
    if (type == FRAME(LEADER)) {
        leader_frame(c, (const Conclave__Link__Leader *)message, *frame);
    } else if (type == FRAME(REFUSED)) {
        refused_take(c, (const Conclave__Link__Refused *)message);
    } else if (type == FRAME(WELCOME)) {
        if (c->standby) /* It answers a Hello of before. Its master must not count on the link. */
            standby_delay(c->owner, &c->address, 0);
        else
            welcome_take(c, (const Conclave__Link__Welcome *)message, frame);
    } else {
        const Conclave__Link__Ping *ping = (const Conclave__Link__Ping *)message;
        if (c->state == CONN_WELCOME) position_take(c->owner, ping->position);
        if (c->state == CONN_WELCOME && c->owner->options.on_master_disk)
            c->owner->options.on_master_disk(c->owner->options.ctx, ping->master_disk_bytes);
        pong_send(c, ping);
        if (!c->standby) direct_path_retry(c->owner);
        if (c->state == CONN_WELCOME) standbys_check(c);
    }
}

static void order_deliver(struct master_link *m, const struct inbox_event *event) {
    m->options.on_order(m->options.ctx, event->type, event->payload, event->len);
}

static void order_post(struct master_link *m, const struct inbox_event *frame) {
    if (m->options.on_urgent && m->options.on_urgent(m->options.ctx, frame->type, frame->payload, frame->len)) return;
    inbox_post_or_drop(m, order_deliver, frame);
}

void conn_on_frame(void *ctx, struct link *link, uint16_t type, const uint8_t *payload, size_t len) {
    struct conn *c = ctx;
    CHECK_MAGIC(c, CONN_MAGIC);
    struct master_link *m = c->owner;
    (void)link;
    if (c->abandoned) return;
    c->probed = false;
    const struct inbox_event frame = {.type = type, .payload = payload, .len = len};
    const ProtobufCMessageDescriptor *descriptor = frame_descriptor(type);
    if (!descriptor) {
        if (!c->standby && c->state == CONN_WELCOME) order_post(m, &frame);
        return; /* an order from anyone else is not obeyed */
    }
    struct arena arena;
    struct err err = {0};
    ProtobufCMessage *message;
    arena_init(&arena, ARENA_BYTES_MAX);
    if (protobuf_parse(descriptor, payload, len, 0, &arena, &message, &err) == 0) {
        own_frame(c, &frame, message);
    } else {
        log_event(LOG_ERROR, "master_frame_malformed", "type=%u %s", type, err.text);
        link_close(c->link);
    }
    arena_done(&arena);
}
