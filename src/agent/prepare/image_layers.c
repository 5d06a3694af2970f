/* SPDX-License-Identifier: Apache-2.0
 * Unpacks the layers that the store lacks (image_stack.h). Each is applied to an overlay of those below it, so a link
 * or a parent directory of a lower layer means what it would in one tree. Its key therefore follows from all of them.
 *
 * The new entries are made in the pull's directory, synced together, and then renamed into the store. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sha2.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/sealed.h"
#include "agent/prepare/fetcher_program.h"
#include "agent/prepare/image_pull.h"
#include "agent/prepare/image_stack.h"
#include "agent/prepare/image_store.h"
#include "agent/prepare/tool.h"
#include "base/files/tree.h"

#define NEW           "new" /* the directory of the new entries */
#define UNPACKERS_MAX 2

struct plan {
    size_t count;
    struct layer {
        const char *key;
        json_t *blobs; /* their descriptors: one, but the last place of a full stack takes all the rest */
        bool is_new;
    } layers[STACK_LAYERS_MAX];
    struct stack ready; /* those that have been found or made so far */
};

static const char *digest_of(const json_t *descriptor) {
    return json_string_value(json_object_get(descriptor, "digest"));
}

/* An image without layers gets an empty one. */
static int plan_make(const struct pull *p, const json_t *blobs, struct plan *ret, struct err *err) {
    const char *key = pull_key(p, "layer");
    *ret = (struct plan){.count = 1, .layers[0] = {text_of("%c%s", STACK_OF_LAYER, key + 1), json_array(), false}};
    for (size_t i = 0; i < json_array_size(blobs); i++) {
        json_t *blob = json_array_get(blobs, i);
        if (i > 0 && ret->count < STACK_LAYERS_MAX) ret->layers[ret->count++].blobs = json_array();
        struct layer *top = &ret->layers[ret->count - 1];
        key = pull_key(p, text_of("layer %s %s", key, digest_of(blob)));
        top->key = text_of("%c%s", STACK_OF_LAYER, key + 1);
        if (json_array_append(top->blobs, blob) != 0) return err_set(err, ERR_NOMEM, "out of memory");
    }
    return 0;
}

/* The store gives a layer only to an image that has brought its blob. */
static int blobs_require(const json_t *blobs, struct err *err) {
    for (size_t i = 0; i < json_array_size(blobs); i++) {
        const json_t *blob = json_array_get(blobs, i);
        if (access(pull_blob_of(blob), F_OK) != 0) return err_sys(err, errno, "opening layer %s", digest_of(blob));
    }
    return 0;
}

void layers_find_stored(const struct pull *p, const json_t *blobs, struct stack *ret) {
    struct plan plan;
    *ret = (struct stack){0};
    if (plan_make(p, blobs, &plan, NULL) != 0) return;
    for (size_t i = 0; i < plan.count; i++) {
        if (json_array_size(plan.layers[i].blobs) != 1 || !stack_entry_use(&p->cache, plan.layers[i].key)) return;
        ret->layers[ret->count++] = plan.layers[i].key;
    }
}

/* ---- one layer ---- */

struct unpacker {
    const struct stack *below;
    const char *root, *digest;
};

/* The mount is in a namespace of its own, and so ends with this process. */
static int unpacker_start(void *ctx, struct err *err) {
    const struct unpacker *u = ctx;
    if (u->below->count > 0) {
        if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0)
            return err_sys(err, errno, "creating a mount namespace");
        int rc = stack_mount(u->below, u->root, "work", u->root, err);
        if (rc) return rc;
    }
    if (chdir(u->root) != 0) return err_sys(err, errno, "entering the directory");
    return fetcher_exec(ARGV(FETCHER_NAME, FETCHER_UNPACK, u->digest), err);
}

static int blob_unpack(struct pull *p, const struct stack *below, const char *root, const json_t *blob,
                       struct err *err) {
    struct unpacker u = {below, root, digest_of(blob)};
    int rc = tree_remove(AT_FDCWD, "work", err); /* overlayfs does not take that of a volatile mount again */
    int input = rc ? -1 : open(pull_blob_of(blob), O_RDONLY | O_CLOEXEC);
    if (rc == 0 && (input < 0 || mkdir("work", 0700) != 0)) rc = err_sys(err, errno, "opening layer %s", u.digest);
    const struct tool tool = {.argv = ARGV("the unpacker"), .run = unpacker_start, .ctx = &u, .input = input};
    if (rc == 0) rc = pull_tool(p, "Unpacking", "/dev/null", tool, err);
    if (input >= 0) (void)close(input);
    return rc && rc != ERR_LIMIT ? err_wrap(err, "layer %.19s", u.digest) : rc;
}

/* A layer works without its count, so a failure is ignored. */
static void count_save(const struct pull *p, const char *entry) {
    unsigned long long count = cache_count_files(&p->cache, text_of("%s/%s/" STACK_ROOT, p->tmp, entry));
    int fd = open(text_of("%s/" STACK_COUNT, entry), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return;
    (void)dprintf(fd, "%llu\n", count);
    (void)close(fd);
}

static int layer_make(struct pull *p, const struct plan *plan, const struct layer *layer, struct err *err) {
    const char *entry = text_of(NEW "/%s", layer->key), *root = text_of("%s/" STACK_ROOT, entry);
    int rc = mkdir(entry, 0700) == 0 && mkdir(root, 0755) == 0 ? 0 : err_sys(err, errno, "creating the directory");
    for (size_t i = 0; rc == 0 && i < json_array_size(layer->blobs); i++)
        rc = blob_unpack(p, &plan->ready, root, json_array_get(layer->blobs, i), err);
    if (rc == 0) (void)blobs_keep(p, layer->blobs, entry);
    if (rc == 0) count_save(p, entry);
    return rc;
}

/* ---- all layers ---- */

/* Uses the next layer if the store has it. It may have come from a file, and so lack its blob. */
static bool layer_find(const struct pull *p, struct plan *plan) {
    const struct layer *layer = &plan->layers[plan->ready.count];
    const char *entry = text_of("../%s", layer->key);
    if (!stack_entry_use(&p->cache, layer->key)) return false;
    if (blobs_keep(p, layer->blobs, entry)) (void)cache_size_save(&p->cache, layer->key, true, NULL);
    plan->ready.layers[plan->ready.count++] = entry;
    return true;
}

/* Finds the lowest layers, and waits for other pulls that are making them. If one is missing, *ret_key is its key, and
 * others wait for this pull until cache_end. */
static int layers_await(const struct pull *p, struct plan *plan, const char **ret_key, struct err *err) {
    while (plan->ready.count < plan->count) {
        const char *key = plan->layers[plan->ready.count].key;
        if (layer_find(p, plan)) continue;
        int rc = cache_begin(&p->cache, key, err);
        if (rc || !layer_find(p, plan)) {
            *ret_key = key;
            return rc;
        }
        cache_end(&p->cache, key);
    }
    return 0;
}

static int layers_space_require(const struct pull *p, const struct plan *plan, struct err *err) {
    uint64_t bytes = 0;
    for (size_t i = plan->ready.count; i < plan->count; i++) {
        const json_t *blob = json_array_get(plan->layers[i].blobs, 0);
        struct stat st;
        if (blob && stat(pull_blob_of(blob), &st) == 0) bytes += (uint64_t)st.st_size;
    }
    return pull_space_require(p, UNPACKED_AT_LEAST(bytes), err);
}

static int layers_make(struct pull *p, struct plan *plan, struct err *err) {
    while (plan->ready.count < plan->count) {
        struct layer *layer = &plan->layers[plan->ready.count];
        if (layer_find(p, plan)) continue;
        int rc = layer_make(p, plan, layer, err);
        if (rc) return rc;
        layer->is_new = true;
        plan->ready.layers[plan->ready.count++] = text_of(NEW "/%s", layer->key);
    }
    return 0;
}

/* ---- the image ---- */

/* skopeo gives the keys of a configuration their usual spelling. It reads one only under a manifest of OCI. */
static int config_save(struct pull *p, const json_t *config, const char *entry, struct err *err) {
    char digest[IMAGE_DIGEST_TEXT];
    const json_t *own =
        json_pack("{si s{ss ss sI} s[]}", "schemaVersion", 2, "config", "mediaType", OCI_TYPE("config.v1+json"),
                  "digest", digest_of(config), "size", json_integer_value(json_object_get(config, "size")), "layers");
    if (!own || json_dump_file(own, "own", JSON_COMPACT) != 0) return err_sys(err, errno, "writing the image manifest");
    int rc = pull_digest_of("own", digest, err);
    if (rc == 0 && CRASH_POINT("image blob", rename("own", text_of(PULL_BLOBS "/%s", DIGEST_HEX(digest)))) != 0)
        rc = err_sys(err, errno, "writing the image manifest");
    if (rc == 0) rc = pull_layout_tag(PULL_LAYOUT, digest, OCI_TYPE("manifest.v1+json"), err);
    return rc ? rc
              : pull_step(p, "Unpacking", text_of("%s/config.json", entry),
                          ARGV("skopeo", "inspect", "--config", PULL_SOURCE), err);
}

static int stack_save(const struct plan *plan, const char *entry, struct err *err) {
    const char *text = "";
    for (size_t i = 0; i < plan->count; i++)
        text = text_of("%s%s\n", text, plan->layers[i].key);
    int fd = open(entry, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "opening the directory");
    int rc = file_replace(fd, STACK_FILE, text, strlen(text), false, err);
    (void)close(fd);
    return rc;
}

/* Without the layout, each blob counts fully in the entry that keeps it. The image comes last, after its layers. */
static int entries_commit(struct pull *p, const struct plan *plan, struct err *err) {
    const char *keys[STACK_LAYERS_MAX + 1];
    size_t count = 0;
    for (size_t i = 0; i < plan->count; i++)
        if (plan->layers[i].is_new) keys[count++] = plan->layers[i].key;
    keys[count++] = p->entry;
    int rc = tree_remove(AT_FDCWD, PULL_LAYOUT, err);
    if (rc == 0) rc = pull_size_check(p, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = cache_size_save(&p->cache, text_of("%s/" NEW "/%s", p->tmp, keys[i]), false, err);
    if (rc == 0 && CRASH_POINT("image files", syncfs(p->cache.dir_fd)) != 0)
        rc = err_sys(err, errno, "writing the image to disk");
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = cache_commit(&p->cache, text_of("%s/" NEW "/%s", p->tmp, keys[i]), keys[i], err);
    if (rc == 0) (void)stack_use(&p->cache, p->entry); /* for the order of their last uses */
    return rc;
}

/* An original configuration that is not kept is asked of the source when a task needs it. */
static int entries_make(struct pull *p, const json_t *config, bool converted, struct plan *plan, struct err *err) {
    const char *entry = text_of(NEW "/%s", p->entry);
    int rc = tree_remove(AT_FDCWD, NEW, err);
    if (rc == 0 && (mkdir(NEW, 0700) != 0 || mkdir(entry, 0700) != 0))
        rc = err_sys(err, errno, "creating the directory");
    if (rc == 0) rc = config_save(p, config, entry, err);
    if (rc == 0 && !converted && link(pull_blob_of(config), text_of("%s/" IMAGE_ORIGINAL, entry)) != 0 &&
        errno == ENOSPC)
        rc = err_sys(err, errno, "saving the image configuration");
    if (rc == 0) rc = stack_save(plan, entry, err);
    if (rc == 0) rc = layers_space_require(p, plan, err);
    if (rc == 0) rc = layers_make(p, plan, err);
    return rc ? rc : entries_commit(p, plan, err);
}

/* Unpacking takes processors and syncs the file system, which delays a master on the same host. Downloads do not wait
 * for turns, because one slow registry would then hold up all others. Who has a turn waits for no layer. */
static int image_make(struct pull *p, const json_t *manifest, bool converted, struct err *err) {
    const char *missing = NULL;
    struct plan plan;
    unsigned turn;
    job_progress(p->job, text_of("The image %s is queued for unpacking", p->job->request.image));
    const json_t *blobs = json_object_get(manifest, "layers");
    int rc = blobs_require(blobs, err);
    if (rc == 0) rc = plan_make(p, blobs, &plan, err);
    if (rc == 0) rc = layers_await(p, &plan, &missing, err);
    if (rc == 0 && (rc = cache_turn_take(&p->cache, UNPACKERS_MAX, &turn, err)) == 0) {
        rc = entries_make(p, json_object_get(manifest, "config"), converted, &plan, err);
        cache_turn_end(&p->cache, turn);
    }
    if (missing) cache_end(&p->cache, missing);
    return rc;
}

int layers_unpack(struct pull *p, const char *digest, struct err *err) {
    json_t *manifest = NULL;
    char hex[IMAGE_DIGEST_DIGITS + 1];
    int rc = pull_manifest_load(text_of(PULL_BLOBS "/%s", DIGEST_HEX(digest)), &manifest, err);
    if (rc) return rc;
    if (!manifest_is_image(manifest))
        return err_set(err, ERR_PARSE, "invalid manifest: expected an image with at most %d layers",
                       MANIFEST_LAYERS_MAX);
    const json_t *blobs = json_object_get(manifest, "layers");
    const char *scoped = p->job->order->image_scope ? pull_key(p, digest) : NULL;
    p->entry = text_of("%s", scoped ? SHA256Data((const uint8_t *)scoped, strlen(scoped), hex) : DIGEST_HEX(digest));
    if (stack_entry_use(&p->cache, p->entry)) /* without a stack */
        return blobs_keep(p, blobs, text_of("../%s", p->entry)) ? cache_size_save(&p->cache, p->entry, true, err) : 0;
    p->entry = text_of("%c%s", STACK_OF_IMAGE, p->entry);
    if (stack_use(&p->cache, p->entry)) return 0;
    if (p->repository) blobs_hold(blobs);
    rc = image_make(p, manifest, !p->verbatim && strcmp(digest, p->pin ? p->pin : p->digest) != 0, err);
    p->repaired = rc && rc != ERR_LIMIT && blobs_repair(p, blobs);
    return rc;
}
