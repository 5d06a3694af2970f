/* SPDX-License-Identifier: Apache-2.0
 * The agent's side of a copy's way onto its networks. The preparer makes the interface, but only after the file
 * PREPARER_JOINED has told it that the rules stand. So a copy's first packet is already judged, and arrives. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/network/hosts_file.h"
#include "agent/network/kernel/resolver.h"
#include "agent/network/names.h"
#include "agent/network/private.h"
#include "agent/network/proxy_directory.h"
#include "agent/store/container_dir.h"
#include "base/check.h"
#include "base/log.h"
#include "wire/protobuf.h"

#define HOSTS_REWRITE_BURST 32

static struct attached_copy *attached_of(struct queue *item) {
    return QUEUE_ENTRY(item, struct attached_copy, copy.in_topology);
}

static int file_write(const struct attached_copy *a, const char *name, const void *data, size_t len, struct err *err) {
    int fd = openat(a->fabric->options.store->work_fd, a->task->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_set(err, ERR_IO, "cannot open the task directory");
    int rc = file_replace(fd, name, data, len, false, err);
    (void)close(fd);
    return rc;
}

static void names_renew(struct attached_copy *a, uint64_t version) {
    const struct fabric *f = a->fabric;
    char sandbox[TASK_PATH_MAX], path[TASK_PATH_MAX + 16], answer[32];
    struct err err = {0};
    struct buf lines;
    buf_init(&lines, HOSTS_BYTES_MAX / 2);
    names_print(&f->topology, a->copy.attachment, &lines);
    task_dir_sandbox(a->task->path, a->task->key.task_id, sandbox);
    (void)snprintf(path, sizeof path, "%s/../hosts", sandbox);
    if (!a->answered) {
        int len = snprintf(answer, sizeof answer, "%s %u", f->topology.tag, (unsigned)f->tunnel.mtu);
        if (gateways_suffice(&f->gateways, &a->copy)) (void)file_write(a, PREPARER_GATEWAY_DNS, "", 0, NULL);
        a->answered = file_write(a, PREPARER_HOSTS, lines.data, lines.len, &err) == 0 &&
                      file_write(a, PREPARER_JOINED, answer, (size_t)len, &err) == 0;
        if (a->answered) a->names_version = version;
        if (!a->answered) log_event(LOG_WARN, "network_not_joined", "task=%s %s", a->task->key.task_id, err.text);
    } else if (hosts_file_update(f->options.store->work_fd, path, &lines) || a->task->workload.up_ms) {
        a->names_version = version; /* A copy that runs without the marks has removed them. */
    }
    buf_done(&lines);
}

void attachments_ruled(struct fabric *f) {
    for (struct queue *q = f->topology.copies.next; q != &f->topology.copies; q = q->next)
        attached_of(q)->ruled = attached_of(q)->copy.admitted;
}

/* Each copy that starts changes the hosts file of all the others. After a burst of rewrites, further ones wait for the
 * next tick, and DNS answers for the new names until then. */
void attachments_serve(struct fabric *f) {
    bool may_rewrite = f->hosts_rewrites < HOSTS_REWRITE_BURST;
    for (struct queue *q = f->topology.copies.next; q != &f->topology.copies; q = q->next) {
        struct attached_copy *a = attached_of(q);
        uint64_t version = names_version(&f->topology, a->copy.attachment);
        if (!a->ruled || (a->answered && (a->names_version == version || !may_rewrite))) continue;
        f->hosts_rewrites += a->answered;
        names_renew(a, version);
    }
}

void attachments_refuse(struct fabric *f, const char *why) {
    for (struct queue *q = f->topology.copies.next; q != &f->topology.copies; q = q->next) {
        struct attached_copy *a = attached_of(q);
        if (!a->answered) a->answered = file_write(a, PREPARER_JOINED, why, strlen(why), NULL) == 0;
    }
}

static Conclave__Networks__Attachment *attachment_copy(const Conclave__Networks__Attachment *from) {
    struct buf packed;
    buf_init(&packed, NETVIEW_FRAME_MAX * 2);
    CHECK(protobuf_print(&from->base, &packed) == 0);
    Conclave__Networks__Attachment *ret = conclave__networks__attachment__unpack(NULL, packed.len, packed.data);
    CHECK(ret);
    buf_done(&packed);
    return ret;
}

static void servers_take(struct local_copy *copy, const struct container_texts *given) {
    for (size_t i = 0; i < given->n && copy->server_count < COPY_SERVERS_MAX; i++)
        if (strcmp(given->items[i], RESOLVER_TEXT) != 0)
            copy->server_count +=
                ipv4_parse(given->items[i], strlen(given->items[i]), &copy->servers[copy->server_count]);
}

struct attached_copy *attachment_new(struct fabric *f, struct instance *task, const struct launch_task *launched) {
    struct attached_copy *a = calloc(1, sizeof *a);
    struct container_request request;
    (void)container_request_read(launched->info->container, &request, NULL);
    CHECK(a);
    a->fabric = f;
    a->task = task;
    a->answered = container_dir_has(f->options.store->work_fd, task->path, PREPARER_JOINED);
    a->copy.attachment = attachment_copy(launched->attachment);
    a->copy.all_networks = launched->all_networks;
    a->copy.is_proxy = task_gets_proxy_file(launched);
    a->check_port = a->copy.is_proxy ? proxy_check_port(launched) : 0;
    a->copy.mappings = calloc(request.port_n + 1, sizeof *a->copy.mappings);
    CHECK(a->copy.mappings);
    a->copy.port_count = request.port_n;
    memcpy(a->copy.mappings, request.mappings, request.port_n * sizeof *a->copy.mappings);
    servers_take(&a->copy, &request.dns);
    topology_copy_add(&f->topology, &a->copy, a->answered);
    return a;
}

void attachment_free(struct attached_copy *a) {
    topology_copy_remove(&a->fabric->topology, &a->copy);
    conclave__networks__attachment__free_unpacked(a->copy.attachment, NULL);
    free(a->copy.mappings);
    free(a);
}
