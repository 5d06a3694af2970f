/* SPDX-License-Identifier: Apache-2.0 */
#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/replicas/kernel.h"
#include "agent/replicas/replicas_private.h"
#include "base/log.h"
#include "base/files/tree.h"

#define TICK_MS      200
#define IDLE_TICK_MS 3000 /* without sides */
#define STAMPS_MS    1000
#define LEVEL        3
#define ORDERS_MAX   (4 * (size_t)AGENT_REPLICAS_MAX)

/* ---- the set of sides ---- */

static struct replica *side_find(const struct replicas *r, const char *role, const char *name) {
    for (size_t i = 0; i < r->n; i++) {
        const struct replica_view *view = &r->sides[i]->report.view;
        if (strcmp(view->name, name) == 0 && strcmp(view->role, role) == 0) return r->sides[i];
    }
    return NULL;
}

static struct replica *side_add(struct replicas *r, const struct replica_view *view) {
    struct replica *s = r->n < AGENT_REPLICAS_MAX ? replica_new(r, view) : NULL;
    if (s) r->sides[r->n++] = s;
    r->changed |= s != NULL;
    return s;
}

static void side_drop(struct replicas *r, size_t at) {
    struct replica *s = r->sides[at];
    log_event(LOG_INFO, "replica_removed", "directory=%s", s->place.directory);
    if (!replica_number(s->place.run)) (void)tree_remove(AT_FDCWD, s->place.run, NULL);
    replica_free(s);
    memmove(r->sides + at, r->sides + at + 1, (--r->n - at) * sizeof *r->sides);
    r->probe_ms = 0; /* The report that drops the side must include the space that it has freed. */
    r->changed = true;
}

static void side_load(struct replicas *r, const char *key) {
    struct replica_place place;
    struct replica_metadata metadata;
    bool rebooted;
    replica_place_set(&place, r->options.store->work, key);
    int rc = replica_metadata_load(r->options.store, &place, &metadata, &rebooted);
    if (rc == ERR_NOT_FOUND) return;
    if (rc)
        log_event(LOG_ERROR, "replica_damaged",
                  "directory=%s cannot read the replica metadata; the data is kept, but must be verified against the "
                  "other replica before use",
                  place.directory);
    else if (!side_find(r, metadata.order.view.role, metadata.order.view.name))
        (void)side_add(r, &metadata.order.view);
}

static void sides_load(struct replicas *r) {
    int fd = openat(r->options.store->work_fd, REPLICAS_DIRECTORY, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir && fd >= 0) (void)close(fd);
    for (const struct dirent *e; dir && (e = readdir(dir)) != NULL;)
        if (e->d_name[0] != '.') side_load(r, e->d_name);
    if (dir) (void)closedir(dir);
}

/* ---- orders ---- */

static bool has_view(const struct replica *s) {
    return *s->side.wanted.order.view.name != '\0';
}

/* An order waits while the side of its name has another mark, or is being removed. */
static bool order_give(struct replicas *r, const struct replica_order *order) {
    const struct replica_view *view = &order->view;
    const uint8_t *self = r->options.store->uuid;
    bool makes = !order->removes && (uuid_same(view->primary, self) || uuid_same(view->secondary, self));
    struct replica *s = side_find(r, view->role, view->name);
    if (!s && !makes) return true;
    if (!s) s = side_add(r, view);
    if (!s || !replica_start(s) || s->removed || s->device.action == ACT_REMOVE) return false;
    if (has_view(s) ? !uuid_same(s->side.wanted.order.view.mark, view->mark) : !makes) return false;
    r->changed |= view->epoch != s->side.wanted.order.view.epoch || order->removes;
    replica_order(s, order);
    return true;
}

static void orders_give(struct replicas *r) {
    for (size_t i = 0; i < r->order_n; i++)
        if (!r->orders[i].given) r->orders[i].given = order_give(r, &r->orders[i].is);
}

static void orders_set(struct replicas *r, struct standing_order *orders, size_t n) {
    free(r->orders);
    r->orders = orders;
    r->order_n = n;
}

int replicas_orders_take(struct replicas *r, Conclave__Link__ReplicaOrder *const *orders, size_t n, struct err *err) {
    if (n == 0 && r->n == 0 && r->order_n == 0) return 0;
    if (n > ORDERS_MAX) return err_set(err, ERR_LIMIT, "too many replicated volume requests");
    struct standing_order *list = calloc(n + 1, sizeof *list);
    if (!list) return err_set(err, ERR_NOMEM, "cannot allocate memory for replicated volume requests");
    for (size_t i = 0; i < n; i++) {
        if (replica_order_read(orders[i], &list[i].is)) continue;
        free(list);
        return err_set(err, ERR_INVALID, "malformed replicated volume request");
    }
    orders_set(r, list, n);
    replicas_run(r);
    return 0;
}

void replicas_leader_lost(struct replicas *r) {
    orders_set(r, NULL, 0);
    for (size_t i = 0; i < r->n; i++)
        side_leader_lost(&r->sides[i]->side);
}

/* ---- the loop ---- */

static void on_timer(uv_timer_t *timer) {
    replicas_run(timer->data);
}

static void timer_set(struct replicas *r, uint64_t ms) {
    if (!r->closing) (void)uv_timer_start(&r->timer, on_timer, ms, 0);
}

void replicas_run(struct replicas *r) {
    for (size_t i = r->n; i-- > 0;)
        if (r->sides[i]->removed && !r->sides[i]->files.worker && !r->sides[i]->heartbeat.worker) side_drop(r, i);
    capability_probe(r);
    orders_give(r);
    for (size_t i = 0; i < r->n; i++) {
        struct replica *s = r->sides[i];
        bool was_started = s->started;
        if (!replica_start(s)) continue;
        if (!was_started) orders_give(r);
        if (has_view(s))
            replica_step(s);
        else
            s->removed = true; /* An earlier agent's worker has removed it, or its order is gone. */
    }
    timer_set(r, r->n ? TICK_MS : IDLE_TICK_MS);
    uint64_t now_ms = uv_now(r->options.loop);
    if (!r->changed && !(r->stamps_changed && now_ms >= r->stamps_due_ms)) return;
    r->changed = r->stamps_changed = false;
    r->stamps_due_ms = now_ms + STAMPS_MS;
    r->options.on_changed(r->options.ctx);
}

void replicas_wake(struct replicas *r) {
    if (r->n) timer_set(r, 0);
}

void replicas_welcome(struct replicas *r, uint32_t level) {
    r->announced = level >= LEVEL;
    capability_probe(r);
    if (r->announced) timer_set(r, 0);
}

void replicas_halt(struct replicas *r) {
    r->halts = true;
    replicas_wake(r);
}

bool replicas_are_down(const struct replicas *r) {
    for (size_t i = 0; i < r->n; i++) {
        const struct replica *s = r->sides[i];
        /* The save after ACT_DOWN records the clean stop, which spares the next boot a verify. */
        if (replica_number(s->place.run) || s->device.action == ACT_DOWN || s->device.action == ACT_SAVE) return false;
    }
    return true;
}

bool replicas_may_hang(const struct replicas *r) {
    for (size_t i = 0; i < r->n; i++)
        if (r->sides[i]->needs_flushes) return true;
    return r->n > 0 && !kernel_syncs_loop_writes(r->options.store->work_fd);
}

struct replicas *replicas_open(const struct replicas_options *options) {
    struct replicas *r = calloc(1, sizeof *r);
    if (!r) return NULL;
    r->options = *options;
    (void)uv_timer_init(options->loop, &r->timer);
    r->timer.data = r;
    sides_load(r);
    replicas_wake(r);
    return r;
}

void replicas_close(struct replicas *r) {
    r->closing = true;
    uv_close((uv_handle_t *)&r->timer, NULL);
    worker_leave(r->loader);
    worker_leave(r->limiter);
    for (size_t i = 0; i < r->n; i++) {
        worker_leave(r->sides[i]->device.worker);
        worker_leave(r->sides[i]->files.worker);
        worker_leave(r->sides[i]->heartbeat.worker);
    }
}

void replicas_free(struct replicas *r) {
    if (!r) return;
    for (size_t i = 0; i < r->n; i++)
        replica_free(r->sides[i]);
    free(r->orders);
    free(r);
}

/* ---- for the leader, and for the volume's users ---- */

void replicas_describe(const struct replicas *r, struct replicas_list *room, Conclave__Link__Volumes *list) {
    if (!r->announced) return;
    list->capabilities = r->options.shares_kernel ? CONCLAVE__LINK__CAPABILITY__SHARES_KERNEL
                         : r->capable             ? CONCLAVE__LINK__CAPABILITY__REPLICATES
                                                  : 0;
    list->has_capabilities = 1;
    list->has_room = true;
    list->room = r->room;
    list->replicas = room->reports;
    for (size_t i = 0; i < r->n; i++)
        room->reports[list->n_replicas++] = replica_report_write(&r->sides[i]->report, &room->messages[i]);
}

/* No task may write while a copy into or out of the device still runs, whatever has been ordered since. */
static bool serves(const struct replica *s) {
    const struct replica_metadata *wanted = &s->side.wanted;
    return s->facts.open && s->facts.primary && s->device.action != ACT_DEMOTE && s->files.action != ACT_FILL &&
           s->files.action != ACT_EMPTY && wanted->order.view.stage == STAGE_READY && !wanted->order.removes &&
           side_is_primary(wanted, s->side.self) && side_admits_users(&s->side);
}

bool replicas_standing(const struct replicas *r, const char *role, const char *name, struct replica_standing *ret) {
    const struct replica *s = side_find(r, role, name);
    if (!s) return false;
    const struct replica_view *view = has_view(s) ? &s->side.wanted.order.view : &s->report.view;
    *ret = (struct replica_standing){.epoch = view->epoch,
                                     .stage = view->stage,
                                     .primary = uuid_same(view->primary, r->options.store->uuid),
                                     .filled = s->side.wanted.filled || view->stage != STAGE_FILLING,
                                     .removing = s->side.wanted.order.removes,
                                     .serves = serves(s),
                                     .conversion_failed = s->side.conversion_failed,
                                     .error = s->side.conversion_failed ? s->side.error : s->report.error,
                                     .run = s->place.run};
    memcpy(ret->mark, view->mark, sizeof ret->mark);
    return true;
}
