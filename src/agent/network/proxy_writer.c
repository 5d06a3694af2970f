/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/proxy_writer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/sealed.h"
#include "agent/network/proxy_directory.h"
#include "agent/network/rules.h"
#include "base/clock.h"
#include "base/log.h"
#include "wire/overlay/proxy_receipt.h"
#include "wire/protobuf.h"

/* Traefik parses all of its files again for each write, and skips none. Writes that come faster would keep it busy for
 * minutes, and make it follow the copies too late. The rate is about a third of what Traefik achieves. */
#define READ_BYTES_PER_MS 1000
#define BACKLOG_MS        3000

_Static_assert(PROXY_FILE_COPIES_MAX == NETVIEW_COPIES_MAX, "the proxy gets all copies of a view");

static const char *const part_files[PROXY_FILE_PARTS] = {PROXY_TEMPLATE_FILE, PROXY_CERTIFICATES_FILE};

static void secret_clear(struct buf *b) {
    if (b->len) explicit_bzero(b->data, b->len);
    buf_done(b);
    buf_init(b, PROXY_FILE_BYTES_MAX);
}

void proxy_writer_init(struct proxy_writer *w, const struct fabric_options *options) {
    *w = (struct proxy_writer){.options = options};
    proxy_writer_done(w);
}

void proxy_writer_done(struct proxy_writer *w) {
    for (size_t i = 0; i < PROXY_FILE_PARTS; i++) {
        secret_clear(&w->parts[i]);
        secret_clear(&w->incoming[i]);
        w->unsaved[i] = false;
    }
    w->written = w->unconfirmed = w->version = 0;
    w->is_behind = w->is_ambiguous = false;
}

static void report_send(struct proxy_writer *w) {
    Conclave__Networks__ProxyFileHeld held = CONCLAVE__NETWORKS__PROXY_FILE_HELD__INIT;
    uint64_t digests[PROXY_FILE_PARTS];
    for (size_t i = 0; i < PROXY_FILE_PARTS; i++)
        digests[i] = w->parts[i].len ? proxy_file_digest(&w->parts[i]) : 0;
    held.digests = digests;
    held.n_digests = w->active ? PROXY_FILE_PARTS : 0;
    w->owes_report = w->options->send(w->options->ctx, CONCLAVE__LINK__FRAME_TYPE__PROXY_FILE_HELD, &held.base) != 0;
}

static void receipt_send(struct proxy_writer *w) {
    Conclave__Networks__ProxyFileHeld held = CONCLAVE__NETWORKS__PROXY_FILE_HELD__INIT;
    uint64_t digests[PROXY_RECEIPT_DIGESTS] = {[PROXY_FILE_PARTS] = w->unconfirmed};
    held.digests = digests;
    held.n_digests = PROXY_RECEIPT_DIGESTS;
    if (w->options->send(w->options->ctx, CONCLAVE__LINK__FRAME_TYPE__PROXY_FILE_HELD, &held.base) == 0)
        w->unconfirmed = 0;
}

void proxy_writer_welcome(struct proxy_writer *w) {
    w->owes_report = false;
    if (w->active) report_send(w);
}

static int part_replace(struct proxy_writer *w, uint32_t part, struct err *err) {
    struct buf next = w->incoming[part];
    buf_init(&w->incoming[part], PROXY_FILE_BYTES_MAX);
    if (part == PROXY_FILE_CERTIFICATES) {
        struct buf received = next;
        buf_init(&next, PROXY_FILE_BYTES_MAX);
        const bool is_valid = proxy_file_keep_certificates(&received, &w->parts[part], &next);
        if (is_valid) w->unconfirmed = proxy_file_digest(&received);
        secret_clear(&received);
        if (!is_valid) {
            secret_clear(&next);
            return err_set(err, ERR_PARSE, "the proxy's certificates are malformed or too large");
        }
    }
    secret_clear(&w->parts[part]);
    w->parts[part] = next;
    w->unsaved[part] = true;
    return 0;
}

/* After a report, the leader begins each part again. Pieces that were already under way are ignored. */
int proxy_writer_take(struct proxy_writer *w, const uint8_t *payload, size_t len, struct err *err) {
    struct arena arena;
    arena_init(&arena, 2 * len + 65536);
    const Conclave__Networks__ProxyFilePiece *piece =
        protobuf_load(&conclave__networks__proxy_file_piece__descriptor, payload, len, &arena);
    int rc = piece && piece->size <= PROXY_FILE_BYTES_MAX ? 0 : err_set(err, ERR_PARSE, "invalid proxy configuration");
    if (rc == 0 && w->active && piece->part < PROXY_FILE_PARTS) {
        struct buf *incoming = &w->incoming[piece->part];
        if (piece->offset == 0) secret_clear(incoming);
        if (piece->offset == incoming->len && buf_append(incoming, piece->data.data, piece->data.len) != 0)
            rc = err_set(err, ERR_NOMEM, "out of memory for the proxy configuration");
        if (rc == 0 && incoming->len == piece->size) rc = part_replace(w, piece->part, err);
    }
    if (piece && piece->data.len) explicit_bzero(piece->data.data, piece->data.len);
    arena_done(&arena);
    return rc;
}

static void parts_load(struct proxy_writer *w) {
    int fd = proxy_directory_open(w->options->store->work_fd, NULL);
    if (fd < 0) return;
    for (size_t i = 0; i < PROXY_FILE_PARTS; i++)
        if (file_load(fd, part_files[i], &w->parts[i], NULL)) secret_clear(&w->parts[i]);
    (void)close(fd);
}

static int file_install(int fd, const char *name, const struct buf *text, struct err *err) {
    int rc = file_replace(fd, PROXY_NEXT_FILE, text->data, text->len, false, err);
    if (rc) return rc;
    if (fchmodat(fd, PROXY_NEXT_FILE, 0644, 0) != 0 ||
        CRASH_POINT("proxy_file", renameat(fd, PROXY_NEXT_FILE, fd, name)) != 0)
        return err_sys(err, errno, "replacing the proxy's %s", name);
    return 0;
}

/* The routes come last, because they contain the proxy's health check. */
static int files_write(struct proxy_writer *w, int fd, const struct buf *routes, struct err *err) {
    for (size_t i = 0; i < PROXY_FILE_PARTS; i++) {
        if (w->unsaved[i] && file_install(fd, part_files[i], &w->parts[i], err)) return err->code;
        w->unsaved[i] = false;
    }
    return routes ? file_install(fd, PROXY_ROUTES_FILE, routes, err) : 0;
}

static size_t copies_find(const void *topology, uint32_t address, uint32_t ret[PROXY_FILE_COPIES_MAX]) {
    return rules_backends(topology, address, ret);
}

/* A label may contain the same text, so the first match need not be the proxy's own router. */
static void version_insert(struct buf *file, uint64_t version) {
    char path[sizeof PROXY_VERSION_PATH_BLANK];
    const size_t len = (size_t)snprintf(path, sizeof path, PROXY_VERSION_PATH_FORMAT, version);
    uint8_t *at = file->data, *end = at + file->len;
    while ((at = memmem(at, (size_t)(end - at), PROXY_VERSION_PATH_BLANK, len)))
        at = mempcpy(at, path, len);
}

void proxy_writer_pin(struct proxy_writer *w, bool pins) {
    w->is_pinned = pins;
    if (!pins && w->is_ambiguous) w->written = 0;
}

static int file_update(struct proxy_writer *w, const struct topology *p, struct buf *file, struct err *err) {
    const struct buf *routes = &w->parts[PROXY_FILE_ROUTES];
    w->is_behind = true;
    if (!proxy_file_expand((const char *)routes->data, routes->len, copies_find, p, file))
        return err_set(err, ERR_LIMIT, "the proxy's routes are malformed or too large");
    uint64_t digest = proxy_file_digest(file);
    w->is_behind = digest != w->written;
    if (digest == w->written && !w->unsaved[PROXY_FILE_ROUTES] && !w->unsaved[PROXY_FILE_CERTIFICATES]) return 0;
    const uint64_t now_ms = clock_mono_ms();
    if (w->reads_end_ms > now_ms + BACKLOG_MS) return 0; /* The next tick tries again. */
    const uint64_t reads = (uint64_t)(digest != w->written) + w->unsaved[PROXY_FILE_CERTIFICATES];
    int fd = proxy_directory_open(w->options->store->work_fd, err);
    if (fd < 0) return fd;
    /* The clock keeps a restarted agent from repeating a version. */
    const uint64_t version = w->is_pinned ? w->version : MAX(now_ms, w->version + 1);
    version_insert(file, version);
    int rc = files_write(w, fd, w->is_behind ? file : NULL, err);
    (void)close(fd);
    if (rc) return rc;
    if (w->is_behind) {
        w->version = version;
        w->is_ambiguous = w->is_pinned;
    }
    w->is_behind = false;
    w->written = digest;
    w->reads_end_ms =
        MAX(w->reads_end_ms, now_ms) + reads * (file->len + w->parts[PROXY_FILE_CERTIFICATES].len) / READ_BYTES_PER_MS;
    return 0;
}

static bool runs_proxy(const struct topology *p) {
    for (const struct queue *q = p->copies.next; q != &p->copies; q = q->next)
        if (QUEUE_ENTRY(q, struct local_copy, in_topology)->is_proxy) return true;
    return false;
}

static void activity_set(struct proxy_writer *w, bool active) {
    w->owes_report |= active != w->active;
    if (active && !w->active) parts_load(w);
    if (!active && !w->cleared) {
        proxy_writer_done(w);
        proxy_directory_clear(w->options->store->work_fd);
        w->failure = (struct err){0};
    }
    w->active = active;
    w->cleared = !active;
}

void proxy_writer_follow(struct proxy_writer *w, const struct topology *p) {
    struct err err = {0};
    struct buf file;
    activity_set(w, runs_proxy(p));
    if (w->owes_report) report_send(w);
    if (!w->parts[PROXY_FILE_ROUTES].len || !w->parts[PROXY_FILE_CERTIFICATES].len) return;
    buf_init(&file, PROXY_FILE_BYTES_MAX);
    if (file_update(w, p, &file, &err) && !w->failure.code)
        log_event(LOG_ERROR, "proxy_file_not_written", "%s; the proxy keeps its previous configuration", err.text);
    w->failure = err;
    if (w->unconfirmed && !w->unsaved[PROXY_FILE_CERTIFICATES]) receipt_send(w);
    buf_done(&file);
}
