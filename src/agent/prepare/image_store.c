/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/image_store.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/disk_room.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/prepare/image_pull.h"
#include "agent/prepare/paths.h"
#include "base/clock.h"
#include "wire/pushed_image.h"

/* Tasks that are launched together share a look-up. One that comes this much later may follow a push. */
#define LOOK_UP_SHARED_MS 2000

/* Whether the task looks the tag up for a version of a service (scheduler/state/services/builds.h). */
static bool is_scout(const struct job *job) {
    return job->order->image_digest && !*job->order->image_digest;
}

/* A pinned build that is cached does not need its source. The task must still be allowed to use the source's path,
 * which is part of the cache key. */
static int disk_source_find(struct pull *p, const char *path, struct err *err) {
    const char *image = p->job->request.image, *file = text_of("%.*s", (int)strcspn(path, ":"), path);
    int fd = host_path_open(p->job, file, err);
    if (fd < 0 && !p->pin) return fd;
    p->path = fd < 0 ? host_path_former(p->job, file) : path_of(fd);
    if (fd < 0 && !p->path) return fd;
    p->source = text_of("%.*s%s%s", (int)(path - image), image, p->path, path + strlen(file));
    if (fd >= 0) return 0;
    if (!pull_name_use(p, pull_build_key(p, p->pin), 0) || pull_lacks_original(p)) return fd;
    *err = (struct err){0};
    return 0;
}

static int source_find(struct pull *p, struct err *err) {
    const char *image = p->job->request.image, *path = image_disk_path(image), *pin = p->job->order->image_digest;
    if (is_scout(p->job)) pin = NULL;
    if (pin && !image_digest_valid(pin)) return err_set(err, ERR_INVALID, "invalid SHA-256 digest '%.80s'", pin);
    if (image_is_pushed(image)) {
        const char *digest = strchr(image, '@');
        p->pin = digest ? digest + 1 : pin;
        p->source = image;
        return 0;
    }
    if (!path) { /* skopeo refuses a tag beside a digest */
        const char *name = basename(image), *digest = strchr(name, '@');
        p->pin = digest ? digest + 1 : pin;
        p->repository = text_of("docker://%.*s", (int)((size_t)(name - image) + strcspn(name, ":@")), image);
        p->source = p->pin ? text_of("%s@%s", p->repository, p->pin) : text_of("docker://%s", image);
        return 0;
    }
    p->pin = pin;
    return disk_source_find(p, path, err);
}

/* A registry may limit an account, an address or one repository, and does not say which. So a pause holds for one role,
 * whose name the directory of volumes has, and apart for its own credentials and for the agent's. */
static const char *registry_key(const struct job *job) {
    return cache_key(text_of("registry %s\n%s\n%s", pull_registry(job), job->order->image_scope ? "role" : "agent",
                             job->order->volumes));
}

/* A scout does not move the tag's own name. A version from before feature level 2 has no digest and runs what that
 * name leads to, also after a rollback. */
static const char *key_of(const struct pull *p) {
    if (p->pin) return pull_build_key(p, p->pin);
    return pull_key(p, is_scout(p->job) ? text_of("scout %s", p->source) : p->source);
}

static int source_pull(struct pull *p, struct err *err) {
    if (p->repository) return p->saves ? registry_save(p, err) : registry_pull(p, err);
    return p->path ? disk_pull(p, err) : pushed_pull(p, err);
}

static int attempt(void *ctx, struct failure *ret_failure, struct err *err) {
    struct pull *p = ctx;
    uint64_t fresh_until_ms = clock_wall_ms() + LOOK_UP_SHARED_MS;
    *p->digest = '\0';
    p->repaired = false;
    int rc = source_pull(p, err);
    if (rc && disk_room_lacked(err)) return rc; /* The next task may find room. */
    if (rc) {
        ret_failure->kind = p->repaired ? FAILURE_PASSING : p->repository ? registry_failure(err) : FAILURE_LASTING;
        if (ret_failure->kind == FAILURE_THROTTLED) return err_wrap(err, "%s", pull_limit_text(p->job));
        return rc;
    }
    if (p->saves) return 0;
    uint64_t now_ms = clock_wall_ms();
    if (*p->digest && !p->pin) rc = pull_name_set(p, pull_build_key(p, p->digest), now_ms, err);
    if (rc == 0 && is_scout(p->job) && faccessat(p->cache.dir_fd, pull_key(p, p->source), F_OK, 0) != 0)
        rc = pull_name_set(p, pull_key(p, p->source), 0, err);
    return rc ? rc : pull_name_set(p, p->key, now_ms < fresh_until_ms ? now_ms : fresh_until_ms, err);
}

/* Another task may have pulled the image, or failed to, while this one waited for its turn. */
static int pull_once(struct pull *p, const char *store, bool fresh, struct err *err) {
    /* A confined task has fewer credentials, so its failure must not fail an unconfined task. */
    const char *failure_key = p->job->order->confined ? cache_key(text_of("confined %s", p->key)) : p->key;
    const struct attempts attempts = {.job = p->job,
                                      .key = failure_key,
                                      .server_key = p->repository ? registry_key(p->job) : NULL,
                                      .since_ms = clock_wall_ms(),
                                      .has_fallback = p->has_fallback,
                                      .attempt = attempt,
                                      .ctx = p};
    attempts_await_server(&attempts);
    job_progress(p->job, text_of("Waiting for another task to pull the image %s", p->job->request.image));
    int rc = cache_begin(&p->cache, p->key, err);
    if (rc) return rc;
    bool found = pull_name_use(p, p->key, fresh ? attempts.since_ms : 0) && !pull_lacks_original(p);
    if (!found)
        rc = chdir(text_of("%s/%s", store, p->tmp)) == 0 ? attempts_run(&attempts, err)
                                                         : err_sys(err, errno, "entering the store");
    if (fchdir(p->job->dir_fd) != 0 && rc == 0) rc = err_sys(err, errno, "leaving the store");
    cache_end(&p->cache, p->key);
    if (!found) cache_trim(&p->cache);
    return rc;
}

/* A name that was not looked up for this task may have had another digest by now, so that one is not told. */
static int digest_tell(const struct pull *p, bool fresh, struct err *err) {
    const char *digest = p->pin ? p->pin : fresh ? p->digest : "";
    return *digest ? file_replace(p->job->dir_fd, PREPARER_DIGEST, digest, strlen(digest), false, err) : 0;
}

/* A pushed image is its role's, whatever credentials the task has. No role's name has a space. */
static const struct job *job_scoped(const struct job *job) {
    static Conclave__Prepare__Order order;
    static struct job scoped;
    if (!image_is_pushed(job->request.image)) return job;
    order = *job->order;
    order.image_scope = text_of("pushed %s", job->order->volumes);
    scoped = *job;
    scoped.order = &order;
    return &scoped;
}

static const char *store_of(const struct job *job) {
    return text_of("%s/" CACHE_DIRECTORY "/images", job->order->work);
}

static int pull_open(struct pull *p, struct err *err) {
    int rc = cache_open("images", PREPARER_FD_LOCKS, p->job->order->image_store_bytes, &p->cache, err);
    if (rc == 0) rc = source_find(p, err);
    if (rc) return rc;
    p->key = p->saves ? pull_key(p, text_of("save %s", p->source)) : key_of(p);
    p->tmp = text_of("%s.tmp", p->key);
    return 0;
}

static int pull_with_room(struct pull *p, bool fresh, struct err *err) {
    int rc = pull_once(p, store_of(p->job), fresh, err);
    while (rc && !p->rejected_by_agent && job_room_made(p->job, p->cache.dir_fd, err))
        rc = pull_once(p, store_of(p->job), fresh, err);
    return rc;
}

static int entry_get(struct pull *p, const char **ret_path, struct err *err) {
    bool fresh = !p->pin && (p->job->request.force_pull || !p->repository);
    int rc = fresh || !pull_name_use(p, p->key, 0) || pull_lacks_original(p) ? pull_with_room(p, fresh, err) : 0;
    if (rc == 0) rc = digest_tell(p, fresh, err);
    if (rc == 0) *ret_path = text_of("%s/%s", store_of(p->job), p->entry);
    return rc;
}

/* The saved image is unpacked in the scope of the role's pushed images, even if the task has no credentials. In the
 * agent's scope, other roles could use what was saved with this role's credentials. */
static bool fallback_open(const struct pull *p, struct pull *ret) {
    static struct job job;
    const char *saved = p->job->order->saved_image, *digest = image_is_pushed(saved) ? strchr(saved, '@') : NULL;
    if (!p->repository || !digest || (p->pin && strcmp(p->pin, digest + 1) != 0)) return false;
    job = *p->job;
    job.request.image = saved;
    *ret = (struct pull){.job = job_scoped(&job)};
    return pull_open(ret, &(struct err){0}) == 0;
}

/* Once the saved image is unpacked, later tasks do not wait for an unreachable registry again. */
int image_store_get(const struct job *job, const char **ret_path, struct err *err) {
    struct pull p = {.job = job_scoped(job)}, saved;
    int rc = pull_open(&p, err);
    if (rc) return rc;
    p.has_fallback = fallback_open(&p, &saved);
    if (p.has_fallback && p.pin && pull_name_use(&saved, saved.key, 0)) return entry_get(&saved, ret_path, err);
    rc = entry_get(&p, ret_path, err);
    if (rc == 0 || !p.has_fallback || disk_room_lacked(err)) return rc;
    const struct err of_registry = *err;
    *err = (struct err){0};
    rc = entry_get(&saved, ret_path, err);
    return rc ? err_wrap(err, "%.120s; its saved copy has also failed", of_registry.text) : 0;
}

int image_store_save(const struct job *job, struct err *err) {
    struct pull p = {.job = job, .saves = true};
    int rc = pull_open(&p, err);
    if (rc == 0 && !p.repository) rc = err_set(err, ERR_INVALID, "only an image from a registry can be saved");
    if (rc == 0) rc = pull_with_room(&p, true, err);
    return rc ? rc : digest_tell(&p, true, err);
}

/* ---- pruning ---- */

static void name_keep(const struct cache *cache, const char *image) {
    const char *source = text_of("docker://%s", image);
    const char *const keys[] = {cache_key(source), cache_key(text_of("scout %s", source))};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        (void)pull_name_use(&(struct pull){.cache = *cache}, keys[i], 0);
}

static const char *without(const char *prefix, const char *text) {
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : text;
}

/* The store has names as tasks have spelt them, so this tries each spelling that means the same. */
static void spellings_keep(const struct cache *cache, const char *image) {
    static const char *const homes[] = {"", "docker.io/", "library/", "docker.io/library/"};
    const char *bare = without("library/", without("docker.io/", image)), *last = basename(bare);
    const char *repository = text_of("%.*s", (int)((size_t)(last - bare) + strcspn(last, ":@")), bare);
    const char *digest = strchr(last, '@'), *version = digest ? digest : bare + strlen(repository);
    bool latest = !*version || !strcmp(version, ":latest");
    for (size_t i = 0; i < sizeof homes / sizeof *homes; i++) {
        name_keep(cache, text_of("%s%s%s", homes[i], repository, latest ? ":latest" : version));
        if (latest) name_keep(cache, text_of("%s%s", homes[i], repository));
    }
}

/* An image is kept by using it, as a task does. */
int image_store_prune(char *const *kept, struct err *err) {
    struct cache cache;
    int locks = openat(PREPARER_FD_CACHE, CACHE_LOCKS, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    int rc =
        locks < 0 ? err_sys(err, errno, "opening the image cache locks") : cache_open("images", locks, 0, &cache, err);
    if (rc) return rc;
    for (; *kept; kept++)
        spellings_keep(&cache, *kept);
    cache_trim(&cache);
    cache_trim(&cache); /* for the names that lead nowhere now */
    return 0;
}
