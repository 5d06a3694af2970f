/* SPDX-License-Identifier: Apache-2.0
 * Images in mode l: agent/host/pull_process.h over a registry that can be down. The image N is called "imageN". */
#include <stdlib.h>
#include <string.h>

#include "agent/common/preparer.h"
#include "agent/host/pull_process.h"
#include "agent/store/container_dir.h"
#include "base/check.h"
#include "failover.h"

#define DIGEST "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

struct pull_process {
    struct machine *machine;
    int image;
    bool holds, freed;
    pull_done_fn *done;
    void *ctx;
};

int failover_image_number(const char *image) {
    const char *name = strstr(image, "image");
    CHECK(name != NULL);
    int number = name[strlen("image")] - '0';
    CHECK(number >= 0 && number < FAILOVER_IMAGES);
    return number;
}

static uint64_t pull_ms(struct cluster *c) {
    return rng_between(&c->rng, 100, cluster_chance(c, 100) ? 15000 : 2000);
}

enum start_verdict failover_image_prepare(struct machine *m, struct launched_task *task) {
    struct cluster *c = m->h->c;
    if (task->image == NO_IMAGE || disk_of(m)->has_image[task->image]) return START_NOW;
    if (c->failover->registry_down) return START_FAILS;
    if (task->pulled_ms == 0) task->pulled_ms = cluster_ms(c) + pull_ms(c);
    if (cluster_ms(c) < task->pulled_ms) return START_LATER;
    disk_of(m)->has_image[task->image] = true;
    return START_NOW;
}

static bool image_in_use(const struct machine *m, int image) {
    const struct failover_run *run = m->h->c->failover;
    for (const struct launched_task *t = run->launches; t < run->launches + run->launch_count; t++)
        if (t->machine == m && t->image == image && tasks_have(m, t->id)) return true;
    return false;
}

void failover_images_collect(struct cluster *c) {
    for (const struct machine *m = c->world->machines; m < c->world->machines + c->world->machine_count; m++)
        for (int image = 0; m->process != NULL && image < FAILOVER_IMAGES; image++)
            if (disk_of(m)->image_holds[image] == 0 && !image_in_use(m, image)) disk_of(m)->has_image[image] = false;
}

/* ---- pull_process.h ---- */

static void pull_end(void *ctx) {
    struct pull_process *p = ctx;
    struct machine_disk *disk = disk_of(p->machine);
    if (p->freed) return;
    if (!disk->has_image[p->image] && p->machine->h->c->failover->registry_down) {
        p->done(p->ctx, PULL_FAILED, "the registry is not responding");
        return;
    }
    disk->has_image[p->image] = p->holds = true;
    disk->image_holds[p->image]++;
    p->done(p->ctx, PULL_DONE, DIGEST);
}

int pull_process_start(const struct pull_host *host, const Conclave__Images__PullRequest *request, pull_done_fn *done,
                       void *ctx, struct pull_process **ret, struct err *err) {
    if (!request->image) return err_set(err, ERR_INVALID, "start checks of plain commands are not simulated");
    struct pull_process *p = malloc(sizeof *p); /* left to the end of the run, because its event may still come */
    (void)host;
    CHECK(p != NULL);
    *p = (struct pull_process){world_machine(shim_host), failover_image_number(request->image), .done = done,
                               .ctx = ctx};
    world_soon(shim_host, (disk_of(p->machine)->has_image[p->image] ? 20 : pull_ms(shim_host->c)) * MS, pull_end, p);
    *ret = p;
    return 0;
}

void pull_process_progress(const struct pull_process *p, char ret[PULL_MESSAGE_BYTES]) {
    (void)p;
    snprintf(ret, PULL_MESSAGE_BYTES, "Pulling");
}

void pull_process_free(struct pull_process *p) {
    if (p == NULL) return;
    p->freed = true;
    if (p->holds) disk_of(p->machine)->image_holds[p->image]--;
}

void pull_processes_clean(int work_fd) {
    (void)work_fd;
    memset(disk_of(world_machine(shim_host))->image_holds, 0, sizeof(unsigned[FAILOVER_IMAGES]));
}

/* ---- the preparer's file with the digest that a task has found ---- */

__typeof__(container_dir_text) __real_container_dir_text, __wrap_container_dir_text;

int __wrap_container_dir_text(int work_fd, const char *path, const char *file, char *ret, size_t size) {
    if (shim_host->c->failover == NULL || strcmp(file, PREPARER_DIGEST) != 0 || !container_dir_up(work_fd, path))
        return __real_container_dir_text(work_fd, path, file, ret, size);
    snprintf(ret, size, DIGEST);
    return 0;
}
