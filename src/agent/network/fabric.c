/* SPDX-License-Identifier: Apache-2.0
 * Brings the kernel to the topology, one transaction at a time, and looks each second whether it still is there. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/sealed.h"
#include "agent/network/kernel/netlink.h"
#include "agent/network/listeners.h"
#include "agent/network/private.h"
#include "base/clock.h"
#include "base/log.h"
#include "wire/overlay/public_address.h"

#define FABRIC_LEVEL   2
#define KEYS_LEVEL     3
#define TICK_MS        1000
#define SURVEY_TICKS   3
#define NFT_TICKS_MAX  120
#define LOCK_TICKS_MAX 10 /* The nft of an agent that was killed may still hold the lock. */

static void on_soon(uv_timer_t *timer);
static void on_tick(uv_timer_t *timer);

static void forwarding_tell(struct fabric *f) {
    bool for_stacks = !topology_is_empty(&f->topology) && (f->present || !f->failure.code);
    if (f->recovered && f->options.marks && geteuid() == 0)
        forwarding_want(&f->forwarding, for_stacks, f->tenants.bridged > 0);
}

static void follow_soon(struct fabric *f) {
    if (!f->recovered || f->closing) return;
    (void)uv_timer_start(&f->soon, on_soon, 0, 0);
    if (!uv_is_active((uv_handle_t *)&f->tick)) (void)uv_timer_start(&f->tick, on_tick, TICK_MS, TICK_MS);
}

/* ---- descriptors ---- */

static void descriptors_close(struct fabric *f) {
    int *const all[] = {&f->lock_fd, &f->routes_fd, &f->firewall_fd, &f->probes_fd};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (*all[i] >= 0) (void)close(*all[i]);
        *all[i] = -1;
    }
}

/* An abstract socket belongs to the network namespace, as the table does. Returns an errno. */
static int lock_take(struct fabric *f) {
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    int len = snprintf(at.sun_path + 1, sizeof at.sun_path - 1, "conclave-networks-%s", f->topology.tag);
    f->lock_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
    if (f->lock_fd < 0) return errno;
    if (bind(f->lock_fd, (struct sockaddr *)&at, size) == 0) return 0;
    int sys = errno;
    (void)connect(f->lock_fd, (struct sockaddr *)&at, size); /* A DNS standby that holds the lock then exits. */
    return sys;
}

static int descriptors_open(struct fabric *f, struct err *err) {
    if (f->lock_fd >= 0) return 0;
    int sys = lock_take(f);
    if (!sys && ((f->routes_fd = netlink_open(NETLINK_ROUTE)) < 0 ||
                 (f->firewall_fd = netlink_open(NETLINK_NETFILTER)) < 0 || (f->probes_fd = probes_open()) < 0))
        sys = errno;
    if (!sys) return 0;
    descriptors_close(f);
    if (sys != EADDRINUSE) return err_sys(err, sys, "opening sockets for stack networks");
    return err_set(err, ERR_LOCKED, "another agent already manages stack networks on this host; only one is allowed");
}

/* ---- the views on disk ---- */

/* It is not synced, because after a crash of the host the kernel has no rules either. */
static int views_save(struct fabric *f, struct err *err) {
    static const uint8_t head[SEALED_HEAD];
    struct buf file;
    buf_init(&file, KEPT_BYTES_MAX);
    (void)buf_append(&file, head, sizeof head);
    int rc = topology_save(&f->topology, &file) ? err_set(err, ERR_LIMIT, "the network configuration is too large") : 0;
    if (rc == 0) sealed_close(file.data, file.len, KEPT_MAGIC);
    if (rc == 0) rc = file_replace(f->options.store->meta_fd, KEPT_FILE, file.data, file.len, false, err);
    buf_done(&file);
    f->unsaved = rc != 0;
    return rc;
}

static void views_load(struct fabric *f) {
    struct buf file;
    struct err err = {0};
    buf_init(&file, KEPT_BYTES_MAX);
    (void)unlinkat(f->options.store->meta_fd, KEPT_FILE ".tmp", 0); /* of a process that died while it saved */
    int rc = file_load(f->options.store->meta_fd, KEPT_FILE, &file, &err);
    f->present = rc != ERR_NOT_FOUND;
    if (rc == 0) rc = sealed_check(file.data, file.len, KEPT_MAGIC, &err);
    if (rc == 0) rc = topology_load(&f->topology, file.data + SEALED_HEAD, file.len - SEALED_HEAD, &err);
    if (rc && f->present)
        log_event(LOG_WARN, "networks_not_kept", "%s; the leader will resend the network configuration", err.text);
    buf_done(&file);
}

/* ---- transactions ---- */

static uint64_t table_find(const struct fabric *f) {
    char name[RULES_TABLE_BYTES];
    rules_table_name(f->topology.tag, name);
    return firewall_table(f->firewall_fd, name, RULES_MAIN_CHAIN);
}

/* The last network has gone, and so has the table. */
static void withdraw(struct fabric *f) {
    if (f->present && topology_is_empty(&f->topology)) (void)interfaces_sweep(f->topology.tag, NULL);
    if (f->present) review_finish(&f->review);
    if (f->present) (void)unlinkat(f->options.store->meta_fd, KEPT_FILE, 0);
    standby_control_stop(&f->standby);
    descriptors_close(f);
    tunnel_done(&f->tunnel);
    slab_done(&f->topology.ports_taken);
    f->failure = f->tunnel_failure = (struct err){0};
    f->findings = (struct probe_findings){0};
    paths_done(&f->paths);
    f->present = false;
    f->unsaved = true;
}

static void fail(struct fabric *f, const struct err *why) {
    f->failure = *why;
    attachments_refuse(f, why->text);
}

/* A walk through the kernel's connections costs more than all the rest of a change, so it is the last resort. */
static void flows_release(struct fabric *f) {
    const struct rules_change *c = &f->change;
    char table[RULES_TABLE_BYTES];
    bool listed = true;
    if (!c->left_count) return;
    rules_table_name(f->topology.tag, table);
    for (size_t i = 0; listed && i < c->left_count; i++)
        listed = firewall_set_lacks(f->firewall_fd, table, RULES_UNLISTED_SET, c->left[i]);
    if (!listed || !flows_end_listed(f->firewall_fd, table, RULES_FLOWS_SET, c->left, c->left_count))
        flows_end(f->firewall_fd, c->left, c->left_count);
}

/* A change fails if somebody has changed the table. The whole table is tried before that counts as a failure. */
static void on_applied(void *ctx, const struct err *failure) {
    struct fabric *f = ctx;
    bool whole = f->change.whole, removal = !f->rules.loaded;
    if (!failure) flows_release(f);
    if (!f->closing) review_change_note(&f->review, &f->change);
    rules_change_done(&f->change);
    if (f->closing) return;
    f->failure = (struct err){0};
    if (failure) rules_forget(&f->rules);
    if (removal && (!failure || failure->code == ERR_NOT_FOUND)) {
        withdraw(f);
    } else if (!failure) {
        if (whole) f->table = table_find(f);
        attachments_serve(f);
    } else if (whole) {
        fail(f, failure);
    } else {
        log_event(LOG_WARN, "network_repaired", "what=table why=\"%s\"", failure->text);
        f->repairs++;
    }
    troubles_judge(f);
    if (!f->failure.code) follow_soon(f);
}

static void elements_change(struct fabric *f) {
    char table[RULES_TABLE_BYTES];
    struct err err = {0};
    rules_table_name(f->topology.tag, table);
    int sys =
        CRASH_POINT("elements", firewall_sets_change(f->firewall_fd, table, f->change.direct, f->change.direct_count));
    if (sys) (void)err_sys(&err, sys, "updating service backends");
    on_applied(f, sys ? &err : NULL);
}

static void rules_follow(struct fabric *f) {
    rules_derive(&f->rules, &f->topology, &f->change);
    attachments_ruled(f);
    if (f->change.script.failed) {
        rules_forget(&f->rules);
        fail(f, &(struct err){.code = ERR_LIMIT, .text = "this machine's network rule set is too large"});
    } else if (f->change.script.len) {
        f->transactions++;
        f->ticks_running = 0;
        if (f->change.direct)
            elements_change(f);
        else
            nft_start(&f->nft, f->options.loop, &f->change.script, f->lock_fd);
        return;
    } else {
        f->failure = (struct err){0};
        review_change_note(&f->review, &f->change);
        attachments_serve(f);
    }
    rules_change_done(&f->change);
}

/* Returns the address of a machine, our own if possible, that stacks use too; or 0. */
static uint32_t host_taken(const struct topology *p) {
    if (topology_peer(p, p->host)) return p->host;
    for (size_t i = 0; ipv4_range_has(p->settings.service_pool, p->host) && i < p->network_count; i++)
        if (netview_service(&p->networks[i]->view, p->host)) return p->host;
    for (size_t i = 0; i < p->peer_count; i++)
        if (ipv4_range_has(p->settings.pool, p->peers[i].host) && topology_peer(p, p->peers[i].host))
            return p->peers[i].host;
    return 0;
}

/* Routes and rules for the address of a machine could cut it off. */
static int host_prepare(struct fabric *f, struct err *err) {
    struct topology *p = &f->topology;
    struct err unsaved = {0};
    if (!f->tunnel.mtu) tunnel_survey(&f->tunnel, f->routes_fd, p);
    uint32_t taken = host_taken(p);
    if (taken)
        return err_set(err, ERR_INVALID,
                       "%s address " IPV4_FORMAT " conflicts with network_pool or service_pool: set a different pool",
                       taken == p->host ? "this machine's" : "another machine's", IPV4_PARTS(taken));
    if (f->unsaved && views_save(f, &unsaved) != 0 && !f->present) return err_set(err, ERR_IO, "%s", unsaved.text);
    f->present = true;
    if (!f->rules.loaded || p->stale_all || slab_count(&p->stale_services))
        listeners_look(p, &f->tenants, clock_mono_ms());
    const struct tunnel_means means = encryption_means(&f->encryption, p);
    if (tunnel_follow(&f->tunnel, f->routes_fd, p, &means, &f->tunnel_failure) == 0)
        f->tunnel_failure = (struct err){0};
    return 0;
}

static void follow(struct fabric *f) {
    struct topology *p = &f->topology;
    struct err err = {0};
    if (f->nft.running) return; /* on_applied comes back here. */
    topology_settle(p);
    bool empty = topology_is_empty(p);
    if (empty && !f->present) {
        withdraw(f);
        return;
    }
    if (!empty && !p->settings.tunnel_port) return; /* Copies run, and the views were lost: the table stays as it is. */
    int rc = descriptors_open(f, &err);
    if (rc == 0 && !empty) rc = host_prepare(f, &err);
    gateways_follow(&f->gateways, rc == 0);
    if (rc == 0)
        standby_control_update(&f->standby, f->lock_fd);
    else if (rc != ERR_LOCKED)
        standby_control_stop(&f->standby);
    if (rc == 0) rules_follow(f);
    if (rc && (rc != ERR_LOCKED || f->ticks_locked_out >= LOCK_TICKS_MAX)) fail(f, &err);
}

/* While the rules are not known, the proxy keeps its routes, as the kernel keeps its table. */
static void ipv6_follow(struct fabric *f) {
    Conclave__Networks__ProxyRoutes routes = CONCLAVE__NETWORKS__PROXY_ROUTES__INIT;
    struct network_settings *settings = &f->topology.settings;
    bool disabled = topology_is_empty(&f->topology) || (settings->tunnel_port && !*settings->ipv6_addresses);
    struct arena arena;
    if (!disabled && !f->rules.loaded) return;
    arena_init(&arena, 2 * (size_t)NETVIEW_ARENA_BYTES);
    routes.addresses = settings->ipv6_addresses;
    routes.has_shared_host = routes.shared_host = ipv4_is_loopback(f->topology.host);
    if (!disabled) rules_tcp_ports(&f->rules, &arena, &routes);
    ipv6_control_update(&f->ipv6, &routes);
    arena_done(&arena);
}

/* The proxy learns of a copy only when the rules that lead there are in place. */
static void proxy_follow(struct fabric *f) {
    if (f->nft.running) return;
    proxy_writer_follow(&f->proxy, &f->topology);
    if (!f->failure.code && (f->rules.loaded || topology_is_empty(&f->topology))) route_receipt_follow(f);
}

static void on_soon(uv_timer_t *timer) {
    follow(timer->data);
    ipv6_follow(timer->data);
    proxy_follow(timer->data);
    forwarding_tell(timer->data);
    troubles_judge(timer->data);
}

/* ---- each second ---- */

/* A firewall that is loaded anew removes the table, or brings back an old copy of it. */
static void firewall_look(struct fabric *f) {
    uint32_t generation = firewall_generation(f->firewall_fd);
    if (f->nft.running || !f->rules.loaded || generation == f->generation) return;
    f->generation = generation;
    if (f->table && table_find(f) == f->table) return;
    log_event(LOG_WARN, "network_repaired", "what=table why=\"the firewall was flushed\"");
    f->repairs++;
    rules_forget(&f->rules);
}

static void on_tick(uv_timer_t *timer) {
    struct fabric *f = timer->data;
    f->hosts_rewrites = 0;
    gateways_reap(&f->gateways);
    if (f->nft.running && ++f->ticks_running > NFT_TICKS_MAX) nft_kill(&f->nft);
    f->ticks_locked_out = f->lock_fd < 0 && !topology_is_empty(&f->topology) ? f->ticks_locked_out + 1 : 0;
    if (f->lock_fd >= 0 && !topology_is_empty(&f->topology)) {
        topology_settle(&f->topology);
        firewall_look(f);
        if (++f->ticks % SURVEY_TICKS == 0) tunnel_survey(&f->tunnel, f->routes_fd, &f->topology);
        listeners_look(&f->topology, &f->tenants, clock_mono_ms());
        if (f->rules.loaded) review_tick(&f->review);
        if (f->rules.loaded) path_ends_probe(f);
        if (f->tunnel.index) f->findings = probes_round(f->probes_fd, &f->topology, f->tunnel.mtu);
    }
    on_soon(timer);
}

/* ---- the leader ---- */

void fabric_welcome(struct fabric *f, uint32_t level) {
    struct arena arena;
    if (level >= KEYS_LEVEL) encryption_report(&f->encryption);
    proxy_writer_welcome(&f->proxy);
    if (level < FABRIC_LEVEL || !f->options.host || geteuid() != 0) return;
    route_receipt_welcome(f);
    arena_init(&arena, NETVIEW_ARENA_BYTES);
    Conclave__Networks__Holdings *holdings = topology_holdings(&f->topology, &arena);
    holdings->ingress = f->options.ingress;
    (void)f->options.send(f->options.ctx, CONCLAVE__LINK__FRAME_TYPE__NETWORKS_HELD, &holdings->base);
    arena_done(&arena);
}

int fabric_update_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    int rc = topology_take(&f->topology, payload, len, err);
    f->unsaved |= rc == 0;
    f->standby.stale = true;
    follow_soon(f);
    return rc;
}

int fabric_key_order_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    topology_settle(&f->topology);
    return encryption_order_take(&f->encryption, &f->topology, payload, len, err);
}

int fabric_storage_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    return storage_guard_take(&f->storage, payload, len, err);
}

int fabric_route_query_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    follow_soon(f);
    return route_receipt_query_take(f, payload, len, err);
}

int fabric_proxy_piece_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    follow_soon(f);
    return proxy_writer_take(&f->proxy, payload, len, err);
}

/* ---- tasks ---- */

void fabric_task_add(struct fabric *f, struct instance *task, const struct launch_task *launched) {
    const struct tenant *tenant = tenants_add(&f->tenants, task, launched);
    storage_guard_tenant_added(&f->storage, tenant);
    if (task->confined) conntrack_shares_watch(&f->conntrack);
    forwarding_tell(f);
    if (!launched->attachment || !task->path) return;
    task->attached = attachment_new(f, task, launched);
    f->standby.stale = true;
    if (launched->attachment->guest) task->own_network = true;
    if (!f->options.host) attachments_refuse(f, "stack networks require an IPv4 address, but this machine has none");
    follow_soon(f);
}

bool fabric_task_host(struct instance *task) {
    const struct attached_copy *own = task->attached;
    if (!own || !own->copy.attachment->guest) return true;
    const struct local_copy *host = topology_copy_at(&own->fabric->topology, own->copy.attachment->address);
    task->network_of = host ? QUEUE_ENTRY(host, struct attached_copy, copy)->task : NULL;
    return host != NULL;
}

bool fabric_task_has_all_networks(const struct instance *task) {
    return task->attached && task->attached->copy.all_networks;
}

bool fabric_task_is_proxy(const struct instance *task) {
    return task->attached && task->attached->copy.is_proxy;
}

bool fabric_task_has_guests(const struct instance *task) {
    const struct attached_copy *own = task->attached;
    if (!own || own->copy.attachment->guest) return false;
    const struct queue *all = &own->fabric->topology.copies;
    for (const struct queue *q = all->next; q != all; q = q->next) {
        const Conclave__Networks__Attachment *other = QUEUE_ENTRY(q, struct local_copy, in_topology)->attachment;
        if (other->guest && other->address == own->copy.attachment->address) return true;
    }
    return false;
}

void fabric_task_restart(struct instance *task) {
    struct tenant *tenant = tenant_of(task);
    if (tenant) storage_guard_tenant_restarts(&QUEUE_ENTRY(tenant->owner, struct fabric, tenants)->storage, tenant);
    if (!task->attached) return;
    task->attached->answered = false;
    follow_soon(task->attached->fabric);
}

enum storage_rules_need fabric_task_storage_rules(const struct instance *task) {
    const struct tenant *tenant = tenant_of(task);
    if (!tenant || !tenant->guarded) return STORAGE_RULES_NONE;
    const struct storage_guard *guard = &QUEUE_ENTRY(tenant->owner, struct fabric, tenants)->storage;
    if (!storage_guard_has_list(guard)) return STORAGE_RULES_UNKNOWN;
    return storage_guard_has_servers(guard) ? STORAGE_RULES_NEEDED : STORAGE_RULES_NONE;
}

void fabric_task_ended(struct instance *task) {
    struct tenants *tenants = tenants_remove(task);
    if (tenants) forwarding_tell(QUEUE_ENTRY(tenants, struct fabric, tenants));
    if (!task->attached) return;
    struct fabric *f = task->attached->fabric;
    attachment_free(task->attached);
    task->attached = NULL;
    f->standby.stale = true;
    follow_soon(f);
}

/* ---- life ---- */

/* Only a draining proxy is in a local route without being among its service's serving copies (networks/draft.c). */
void fabric_sites_visit(const struct fabric *f, void (*visit)(void *ctx, const char *service, const char *role),
                        void *ctx) {
    const struct held_network *public = topology_network(&f->topology, NETWORK_PUBLIC);
    for (size_t i = 0; public && i < public->view.service_count; i++) {
        const Conclave__Networks__Service *service = public->view.services[i]->parsed;
        if (service->site_name && service->role) visit(ctx, service->site_name, service->role);
    }
}

bool fabric_proxy_drains(const struct fabric *f) {
    const struct held_network *public = topology_network(&f->topology, NETWORK_PUBLIC);
    for (size_t i = 0; public && i < public->view.service_count; i++) {
        const Conclave__Networks__Service *s = public->view.services[i]->parsed;
        for (size_t k = 0; k < s->n_local_routes; k++) {
            const Conclave__Networks__Route *route = s->local_routes[k];
            for (size_t n = 0; n < route->n_serving; n++) {
                const struct local_copy *copy = topology_copy_at(&f->topology, route->serving[n]);
                if (copy && copy->is_proxy && addresses_have(s->others, s->n_others, route->serving[n])) return true;
            }
        }
    }
    return false;
}

struct fabric_stats fabric_stats(const struct fabric *f) {
    struct fabric_stats ret = {.networks = f->topology.network_count,
                               .backends = f->rules.backends,
                               .peers_silent = f->findings.silent,
                               .address_public = address_is_public(f->options.host),
                               .has_ipv4 = f->options.host != 0,
                               .ipv6_listeners = f->ipv6.listeners,
                               .ipv6_connections = f->ipv6.connections,
                               .transactions = f->transactions,
                               .encrypted = f->tunnel.index && f->tunnel.kind != TUNNEL_VXLAN,
                               .repairs = f->repairs + f->tunnel.repairs};
    for (size_t i = 0; i < f->topology.peer_count; i++)
        ret.peers += f->topology.peers[i].host != f->topology.host;
    return ret;
}

struct fabric *fabric_open(const struct fabric_options *options) {
    struct fabric *f = calloc(1, sizeof *f);
    if (!f) return NULL;
    f->options = *options;
    f->lock_fd = f->routes_fd = f->firewall_fd = f->probes_fd = -1;
    f->nft = (struct nft_run){.done = on_applied, .ctx = f};
    topology_init(&f->topology, options->host);
    tenants_init(&f->tenants, &f->topology, options->marks && options->marks->parent_fd);
    forwarding_init(&f->forwarding, options->loop);
    docker_forwarding_open(&f->docker, options->loop, options->docker_forwarding);
    ipv6_control_init(&f->ipv6, options->store, options->groups);
    storage_guard_init(&f->storage, &f->options, &f->topology, &f->tenants);
    conntrack_shares_init(&f->conntrack, &f->options, &f->tenants);
    rules_init(&f->rules);
    proxy_writer_init(&f->proxy, &f->options);
    route_receipt_open(f);
    encryption_init(&f->encryption, &f->options);
    gateways_init(&f->gateways, options->dns_loop, &f->topology, options->upstream, options->masters);
    standby_control_open(&f->standby, &f->options, &f->gateways);
    review_init(&f->review, options->loop, &f->topology);
    (void)uv_timer_init(options->loop, &f->tick);
    (void)uv_timer_init(options->loop, &f->soon);
    f->tick.data = f->soon.data = f;
    if (options->host) views_load(f);
    return f;
}

void fabric_recovered(struct fabric *f) {
    if (f->recovered) return;
    f->recovered = true;
    forwarding_tell(f);
    if (f->present) follow_soon(f);
}

/* WireGuard peers send to whichever address has last used a key. The blackhole routes stay, so packets of tasks that
 * still run do not leave unencrypted. */
void fabric_disconnect(struct fabric *f) {
    f->recovered = false;
    (void)uv_timer_stop(&f->soon);
    (void)uv_timer_stop(&f->tick);
    if (!f->tunnel.index) return;
    int sys = interface_remove(f->routes_fd, INTERFACE_TUNNEL);
    if (sys && sys != ENODEV)
        log_event(LOG_ERROR, "tunnel_not_removed", "%s; run ip link delete " INTERFACE_TUNNEL, strerror(sys));
    else
        tunnel_done(&f->tunnel);
}

void fabric_close(struct fabric *f) {
    f->closing = true;
    gateways_follow(&f->gateways, false);
    standby_control_close(&f->standby);
    route_receipt_close(f);
    review_close(&f->review);
    forwarding_close(&f->forwarding);
    docker_forwarding_close(&f->docker);
    ipv6_control_disconnect(&f->ipv6);
    storage_guard_close(&f->storage);
    conntrack_shares_close(&f->conntrack);
    encryption_close(&f->encryption);
    uv_close((uv_handle_t *)&f->tick, NULL);
    uv_close((uv_handle_t *)&f->soon, NULL);
}

void fabric_free(struct fabric *f) {
    if (!f) return;
    proxy_writer_done(&f->proxy);
    while (!queue_empty(&f->topology.copies))
        attachment_free(QUEUE_ENTRY(f->topology.copies.next, struct attached_copy, copy.in_topology));
    gateways_reap(&f->gateways);
    descriptors_close(f);
    tunnel_done(&f->tunnel);
    paths_done(&f->paths);
    rules_forget(&f->rules);
    storage_guard_done(&f->storage);
    tenants_done(&f->tenants);
    topology_done(&f->topology);
    free(f);
}
