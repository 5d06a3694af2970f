/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/storage_guard.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/network/kernel/interfaces.h"
#include "agent/network/kernel/netlink.h"
#include "agent/network/storage_rules.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

#define OWN_NAMESPACE  "/proc/thread-self/ns/net"
#define SLICE_MS       5
#define BUSY_MS        10 /* between passes while a task lacks current rules */
#define IDLE_MS        1000
#define LOOKUP_MS      30000 /* between lookups of the same names */
#define LOOKUP_WAIT_MS 10000 /* for which new tasks wait for the addresses of a new list */

static void on_timer(uv_timer_t *timer);

static void pass_schedule(struct storage_guard *g, uint64_t delay_ms) {
    if (!atomic_load(&g->closing)) (void)uv_timer_start(&g->timer, on_timer, delay_ms, 0);
}

bool storage_guard_has_list(const struct storage_guard *g) {
    return g->servers != NULL;
}

bool storage_guard_has_servers(const struct storage_guard *g) {
    return g->servers && g->servers->list->n_servers;
}

/* ---- the list of servers ---- */

static void on_lookup(uv_work_t *work) {
    struct storage_guard *g = work->data;
    storage_servers_resolve(g->resolving, g->servers, &g->closing);
}

static void on_lookup_done(uv_work_t *work, int status) {
    struct storage_guard *g = work->data;
    (void)status;
    if (g->frames_resolved != g->frames_resolving || !storage_servers_same_addresses(g->servers, g->resolving))
        g->version++;
    storage_servers_free(g->servers);
    g->servers = g->resolving;
    g->resolving = NULL;
    g->frames_resolved = g->frames_resolving;
    g->resolved_ms = clock_mono_ms();
    pass_schedule(g, 0);
}

static int lookup_start(struct storage_guard *g, struct err *err) {
    bool due = g->frames != g->frames_resolved ||
               (storage_guard_has_servers(g) && clock_mono_ms() >= g->resolved_ms + LOOKUP_MS);
    if (!due || g->resolving) return 0;
    int rc = storage_servers_read(g->frame.data, g->frame.len, &g->resolving, err);
    if (rc) return rc;
    g->frames_resolving = g->frames;
    if (g->resolving->list->n_servers)
        CHECK(uv_queue_work(g->options->loop, &g->lookup, on_lookup, on_lookup_done) == 0);
    else
        on_lookup_done(&g->lookup, 0);
    return 0;
}

int storage_guard_take(struct storage_guard *g, const uint8_t *payload, size_t len, struct err *err) {
    if (geteuid() != 0 || atomic_load(&g->closing)) return 0;
    if (g->frames && len == g->frame.len && (!len || !memcmp(payload, g->frame.data, len))) return 0;
    buf_clear(&g->frame);
    if (buf_append(&g->frame, payload, len)) return err_set(err, ERR_LIMIT, "the list of storage servers is too large");
    if (g->frames++ == g->frames_resolved) g->received_ms = clock_mono_ms();
    return lookup_start(g, err);
}

/* ---- tasks with their own namespace ---- */

/* Returns a netfilter socket in the shim's namespace, or a negative errno. -ESRCH: the shim has not created its
 * namespace yet, or has exited. */
static int task_socket_open(int shim_fd) {
    struct stat host, task;
    if (shim_fd < 0) return -ESRCH;
    int own = open(OWN_NAMESPACE, O_RDONLY | O_CLOEXEC), fd = -1;
    if (own < 0) return -errno;
    bool entered = fstat(own, &host) == 0 && setns(shim_fd, CLONE_NEWNET) == 0;
    if (entered && stat(OWN_NAMESPACE, &task) == 0) {
        errno = ESRCH;
        if (task.st_ino != host.st_ino) fd = netlink_open(NETLINK_NETFILTER);
    }
    int sys = errno;
    if (entered) CHECK(setns(own, CLONE_NEWNET) == 0);
    (void)close(own);
    return fd < 0 ? -sys : fd;
}

static struct storage_client client_of(const struct storage_guard *g, const struct tenant *tenant) {
    const struct network_settings *settings = &g->topology->settings;
    struct storage_client ret = {.role = tenant->task->role, .confined = tenant->task->confined};
    if (tenant->task->attached) {
        ret.peers[0] = settings->pool;
        ret.peers[1] = settings->service_pool;
        ret.gateway = gateway_of(settings->pool.base);
        ret.gateway_mask = (uint32_t)-ipv4_range_size(settings->pool) | (BLOCK_SPAN - 1);
    } else if (tenant->bridged && ipv4_range_parse(g->options->bridge_subnet, &ret.peers[0])) {
        ret.gateway = ret.peers[0].base + 1;
        ret.gateway_mask = UINT32_MAX;
    }
    return ret;
}

/* Returns 0 or an errno. ESRCH: it is too early. */
static int task_rules_set(const struct storage_guard *g, const struct tenant *tenant) {
    if (tenant->task->attached && !g->topology->settings.tunnel_port) return ESRCH;
    int fd = task_socket_open(g->options->shim_fd(tenant->task)), sys = 0;
    if (fd < 0) return -fd;
    const struct storage_client client = client_of(g, tenant);
    if (g->servers || !storage_rules_handle(fd, TAG_ALONE))
        sys = storage_rules_set_task(fd, TAG_ALONE, g->servers, &client);
    (void)close(fd);
    return sys;
}

static bool preparer_release(const struct storage_guard *g, const struct instance *task, int sys) {
    if (task->workload.state == WORKLOAD_RUNNING) return true;
    const char *answer = sys ? strerror(sys) : PREPARER_GUARDED_OK;
    int fd = openat(g->options->store->work_fd, task->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return false;
    int rc = file_replace(fd, PREPARER_GUARDED, answer, strlen(answer), false, NULL);
    (void)close(fd);
    return rc == 0;
}

static void tenant_serve(const struct storage_guard *g, struct tenant *tenant) {
    int sys = task_rules_set(g, tenant);
    if (sys == ESRCH) return;
    if (sys && !tenant->retry_ms)
        log_event(LOG_ERROR, "storage_unguarded", "task=%s cannot add nftables rules: %s; retrying",
                  tenant->task->key.task_id, strerror(sys));
    bool released = tenant->rules_version || preparer_release(g, tenant->task, sys);
    if (released && !sys)
        tenant->rules_version = g->version;
    else
        tenant->retry_ms = clock_mono_ms() + IDLE_MS;
}

/* Serves either the tasks that have no rules yet or the others, for one slice. Returns the time until the next pass,
 * at most `delay_ms`. */
static uint64_t tenants_serve(const struct storage_guard *g, bool new_ones, uint64_t delay_ms) {
    uint64_t now_ms = clock_mono_ms();
    for (struct tenant *t = NULL; (t = tenants_next(g->tenants, t));) {
        if (!t->guarded || t->rules_version == g->version || new_ones != !t->rules_version) continue;
        if (clock_mono_ms() >= now_ms + SLICE_MS) return BUSY_MS;
        if (now_ms >= t->retry_ms) tenant_serve(g, t);
        uint64_t wanted_ms = now_ms < t->retry_ms ? IDLE_MS : BUSY_MS;
        if (t->rules_version != g->version && wanted_ms < delay_ms) delay_ms = wanted_ms;
    }
    return delay_ms;
}

/* ---- tasks on the host network ---- */

static bool host_needs_rules(const struct storage_guard *g) {
    return storage_guard_has_servers(g) && g->servers->list->access_control && g->topology->marks;
}

static bool host_is_current(const struct storage_guard *g) {
    return g->host_version == g->version && (!host_needs_rules(g) || g->host_marks == g->topology->marks->version);
}

/* A reload of the host's firewall removes the table, or restores an old copy of it. */
static int host_rules_set(struct storage_guard *g, int fd) {
    const char *tag = g->topology->tag;
    if (!host_needs_rules(g)) return storage_rules_remove(fd, tag);
    role_marks_refresh(g->topology->marks);
    if (host_is_current(g) && !g->host_errno && g->host_handle == storage_rules_handle(fd, tag)) return 0;
    int sys = storage_rules_set_host(fd, tag, g->servers, g->topology->marks);
    g->host_marks = g->topology->marks->version;
    g->host_handle = storage_rules_handle(fd, tag);
    return sys;
}

static void host_serve(struct storage_guard *g) {
    bool check_due = host_needs_rules(g) && clock_mono_ms() >= g->host_checked_ms + IDLE_MS / 2;
    if (!g->servers || !g->topology->marks || (host_is_current(g) && !check_due)) return;
    int fd = netlink_open(NETLINK_NETFILTER), sys = fd < 0 ? errno : host_rules_set(g, fd);
    if (fd >= 0) (void)close(fd);
    if (sys && sys != g->host_errno && host_needs_rules(g))
        log_event(LOG_ERROR, "storage_unguarded", "cannot add nftables rules for the host network: %s; retrying",
                  strerror(sys));
    g->host_errno = sys;
    g->host_version = g->version;
    g->host_checked_ms = clock_mono_ms();
}

/* ---- life cycle ---- */

static void on_timer(uv_timer_t *timer) {
    struct storage_guard *g = timer->data;
    (void)lookup_start(g, NULL);
    host_serve(g);
    bool awaits_lookup = g->frames != g->frames_resolved && clock_mono_ms() < g->received_ms + LOOKUP_WAIT_MS;
    uint64_t delay_ms = storage_guard_has_servers(g) || awaits_lookup ? IDLE_MS : UINT64_MAX;
    if (!awaits_lookup) delay_ms = tenants_serve(g, true, delay_ms);
    delay_ms = tenants_serve(g, false, delay_ms);
    if (delay_ms != UINT64_MAX) pass_schedule(g, delay_ms);
}

void storage_guard_tenant_added(struct storage_guard *g, const struct tenant *tenant) {
    if (!host_is_current(g)) host_serve(g);
    if (tenant->guarded) pass_schedule(g, 0);
}

void storage_guard_tenant_restarts(struct storage_guard *g, struct tenant *tenant) {
    tenant->rules_version = tenant->retry_ms = 0;
    storage_guard_tenant_added(g, tenant);
}

void storage_guard_init(struct storage_guard *g, const struct fabric_options *options, const struct topology *topology,
                        struct tenants *tenants) {
    *g = (struct storage_guard){.options = options, .topology = topology, .tenants = tenants, .version = 1};
    buf_init(&g->frame, NETVIEW_FRAME_MAX);
    (void)uv_timer_init(options->loop, &g->timer);
    g->timer.data = g->lookup.data = g;
}

void storage_guard_close(struct storage_guard *g) {
    atomic_store(&g->closing, true);
    uv_close((uv_handle_t *)&g->timer, NULL);
}

void storage_guard_done(struct storage_guard *g) {
    CHECK(!g->resolving);
    storage_servers_free(g->servers);
    buf_done(&g->frame);
}
